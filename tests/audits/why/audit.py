"""Asks `why` about the events of generated runs, and judges the conclusions.

To read the misses of seeds 100 to 199, run `python -m tests.audits.why.audit 100 200`. Add `places` for runs
with zones and settings of single nodes.
"""

import random
import sys
from collections import Counter
from dataclasses import dataclass

from cluster.debugger.debugger import NotReached, ReadOnlyDebugger
from tests.audits.runs import generate_run
from tests.audits.why.clauses import find_false_clauses
from tests.audits.why.events import KINDS, Event, list_events
from tests.audits.why.experiments import Experiments
from tests.audits.why.omissions import find_omissions, list_justified_faults


@dataclass(frozen=True)
class Judgement:
    """A conclusion, and its errors."""

    seed: int
    faults: tuple[str, ...]
    event: Event
    conclusion: str
    errors: tuple[str, ...]

    def __str__(self):
        heading = f"seed {self.seed}, {self.event.kind} at {self.event.at_us / 1e6:.3f} s: why {self.event.topic}"
        return "\n  ".join([heading, *self.faults, self.conclusion, *(f"ERROR: {error}" for error in self.errors)])


def ask(run, event):
    """Return the debugger's answer about an event."""
    debugger = ReadOnlyDebugger(run.branch, None)
    debugger.step = event.step or run.branch.step_at(event.at_us)
    return debugger.execute(f"why {event.topic}")


def judge_run(run, ask=ask):
    """Judge the answers about one random event of each kind that the run has after its first fault."""
    seed = run.seed
    rng = random.Random(seed)
    faults = tuple(
        f"#{number} at {start.event.at_us / 1e6:.3f} s: {start.event.text} ({len(run.branch.nodes)} nodes)"
        for number, start in run.faults.items()
    )
    faults += run.settings
    for kind in KINDS:
        events = list_events(run, run.rerun(run.faults), kind)
        events = [event for event in events if event.at_us >= run.faults[1].event.at_us]
        if not events:
            continue
        event = rng.choice(events)
        try:
            answer = ask(run, event)
        except NotReached as error:
            yield Judgement(seed, faults, event, "", (f"no answer: {error}",))
            continue
        errors = find_false_clauses(run, answer) + find_omissions(run, event, answer)
        if not run.is_live:  # a live run cannot be repeated
            justified = list_justified_faults(run, event, answer)
            errors += Experiments(run, event, answer.step).find_errors(set(answer.faults), justified)
        yield Judgement(seed, faults, event, answer.conclusion, tuple(errors))


def audit(seeds, ask=ask, *, with_places=False):
    """Return the judgements about the runs of these seeds."""
    return [judgement for seed in seeds for judgement in judge_run(generate_run(seed, with_places=with_places), ask)]


def format_report(judgements):
    """List the wrong conclusions, then the share of right ones for each kind of event."""
    wrong = [judgement for judgement in judgements if judgement.errors]
    totals = Counter(judgement.event.kind for judgement in judgements)
    misses = Counter(judgement.event.kind for judgement in wrong)
    lines = [str(judgement) for judgement in wrong]
    lines += [f"{kind}: {totals[kind] - misses[kind]} of {totals[kind]}" for kind in KINDS]
    runs = len({judgement.seed for judgement in judgements})
    right = len(judgements) - len(wrong)
    share = right / len(judgements)
    false = sum(any(error.startswith(("false", "unchecked")) for error in each.errors) for each in wrong)
    lines.append(f"{false} conclusions have a false or unchecked clause")
    lines.append(f"{right} of {len(judgements)} conclusions ({share:.1%}) about {runs} runs are right")
    return "\n".join(lines)


if __name__ == "__main__":
    found = audit(range(int(sys.argv[1]), int(sys.argv[2])), with_places="places" in sys.argv)
    sys.stdout.write(format_report(found) + "\n")
