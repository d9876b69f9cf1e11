"""Reads the screens at sampled times of generated runs, and judges each statement.

To read the errors of seeds 100 to 199, run `python -m tests.audits.screens.audit 100 200`. Add `all` to list every
error and all text that was not judged, instead of a few examples. Add `places` for runs with zones and
settings of single nodes.
"""

import random
import re
import sys
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from functools import cache, lru_cache
from typing import NamedTuple

from tests.audits.runs import LASTING_LOSS, LONG, generate_run
from tests.audits.screens.patterns import compile_pattern, convert_values
from tests.audits.screens.reading import read_screens
from tests.audits.screens.rules import GENERAL, TABLES_BY_PANE
from tests.audits.screens.sample import Sample
from tests.audits.screens.truth import record_history

DISAGREEMENT = "disagreement"
_EXAMPLES = 2
_UNJUDGED_LISTED = 40
_WORD = re.compile(r"[A-Za-z]{4,}")  # text without one is a number, a name, a unit, or a word such as "but"


class Error(NamedTuple):
    """A false statement, or two that disagree. `claim` names the function that judged it."""

    seed: int
    at_us: int
    screen: str
    claim: str
    text: str

    def __str__(self):
        return f"seed {self.seed} at {self.at_us / 1e6:.3f} s: {self.text}"


@dataclass
class Findings:
    """`judged` counts statements by (screen, claim), and `unjudged` by (screen, text without its numbers)."""

    scripts: dict = field(default_factory=dict)  # by seed
    errors: list = field(default_factory=list)
    judged: Counter = field(default_factory=Counter)
    unjudged: Counter = field(default_factory=Counter)

    def unjudged_share(self, screen):
        judged = sum(number for (each, _), number in self.judged.items() if each == screen)
        unjudged = sum(number for (each, _), number in self.unjudged.items() if each == screen)
        return unjudged / (judged + unjudged)


@cache
def _list_rules(pane):
    return [(compile_pattern(pattern), claim) for table in TABLES_BY_PANE[pane] for pattern, claim in table.items()]


@lru_cache(maxsize=1_000)
def _recognize(pane, text):
    """Return the text's statements as (claim, match), and the phrases that no rule recognizes."""
    statements = []
    rest = list(text)
    for pattern, claim in _list_rules(pane):
        for match in pattern.finditer(text):
            rest[match.start() : match.end()] = "\n" * len(match[0])
            if claim is not GENERAL:
                statements.append((claim, match))
    phrases = re.split(r"\n|\.(?: |$)", "".join(rest))
    return statements, [_generalize(phrase) for phrase in phrases if _WORD.search(phrase)]


def _generalize(text):
    return re.sub(r"(?:#[ ,]*)+", "# ", re.sub(r"n?\d[\d.]*(?: ?m?s\b)?", "#", text)).strip(" ,:;")


def judge_sample(sample, texts, seed, findings):
    for source in texts:
        sample.texts.append(source)
        statements, unjudged = _recognize(source.pane, source.text)
        findings.unjudged.update((source.screen, phrase) for phrase in unjudged)
        for claim, match in statements:
            sample.source, sample.match = source, match
            is_true = claim(sample, **convert_values(match))
            if is_true is None:
                findings.unjudged[source.screen, f"(the run cannot decide {claim.__name__})"] += 1
                continue
            findings.judged[source.screen, claim.__name__] += 1
            if not is_true:
                pair = " {}→{}".format(*source.pair) if source.screen == "detector" else ""
                context = source.text if source.pane.endswith("narrator") else match[0]
                text = f"{source.pane}{pair}: {context}"
                findings.errors.append(Error(seed, sample.at_us, source.screen, claim.__name__, text))
    for fact, statements in sample.facts.items():
        if len(statements) > 1:
            claim = fact if isinstance(fact, str) else fact[0]
            findings.errors.append(Error(seed, sample.at_us, DISAGREEMENT, claim, " / ".join(statements.values())))


def judge_history(seed, history, findings):
    for at_us, view in history.views.items():
        judge_sample(Sample(history, at_us), read_screens(view, random.Random(at_us)), seed, findings)


def choose_run(seed, with_places=False):
    return generate_run(seed, LASTING_LOSS if seed % 10 == 9 else LONG, with_places=with_places)


def audit(seeds, with_places=False):
    findings = Findings()
    for seed in seeds:
        run = choose_run(seed, with_places)
        findings.scripts[seed] = (*run.branch.setup.zones.names, *run.branch.setup.script)
        judge_history(seed, record_history(run), findings)
    return findings


def format_report(findings, is_complete=False):
    """List the errors by class, the most common text that was not judged, and the figures of each screen."""
    by_class = defaultdict(list)
    for error in findings.errors:
        by_class[error.screen, error.claim].append(error)
    lines = []
    for (screen, claim), errors in sorted(by_class.items()):
        examples = list({error.seed: error for error in reversed(errors)}.values())[::-1]
        judged = f" of {findings.judged[screen, claim]}" if screen != DISAGREEMENT else ""
        lines.append(f"{screen}, {claim}: {len(errors)}{judged} false, in {len(examples)} runs")
        for error in errors if is_complete else examples[:_EXAMPLES]:
            lines += [f"  {error}", f"    {'; '.join(findings.scripts[error.seed][:-1])}"]
    lines.append("Not judged:")
    listed = findings.unjudged.most_common(None if is_complete else _UNJUDGED_LISTED)
    lines += [f"  {number} {screen}: {text}" for (screen, text), number in listed]
    for screen in dict.fromkeys(screen for screen, _ in findings.judged):
        errors = [error for error in findings.errors if error.screen == screen]
        judged = sum(number for (each, _), number in findings.judged.items() if each == screen)
        runs = len({error.seed for error in errors})
        share = findings.unjudged_share(screen)
        lines.append(f"{screen}: {len(errors)} of {judged:,} false, in {runs} runs; {share:.0%} not judged")
    false = sum(error.screen != DISAGREEMENT for error in findings.errors)
    judged = findings.judged.total()
    share = findings.unjudged.total() / (judged + findings.unjudged.total())
    runs = len({error.seed for error in findings.errors})
    lines.append(
        f"{runs} of {len(findings.scripts)} runs have an error: {false:,} of {judged:,} statements are false, and "
        f"{len(findings.errors) - false} pairs disagree; {share:.0%} not judged"
    )
    return "\n".join(lines)


if __name__ == "__main__":
    found = audit(range(int(sys.argv[1]), int(sys.argv[2])), with_places="places" in sys.argv[3:])
    sys.stdout.write(format_report(found, is_complete="all" in sys.argv[3:]) + "\n")
