"""Audits `why` on recordings of live labs, which cannot be rerun. Only the clauses and the omissions are judged.

To record and judge the runs of seeds 100 to 109, run `python -m tests.audits.why.live 100 110`.
"""

import sys
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory

from msgspec.structs import replace

from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debugger import NotReached
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.telemetry.events import FaultBegan
from tests.audits.runs import generate_run
from tests.audits.why.audit import Judgement, ask, format_report, judge_run
from tests.audits.why.clauses import find_false_clauses
from tests.audits.why.events import Event
from tests.e2e.cli_process import faultline


@dataclass
class LiveRun:
    """A recording, with the attributes of a `GeneratedRun`. `end_us` is the last moment before the lab's shutdown."""

    seed: int
    branch: RecordedRun
    records: list
    faults: dict
    end_us: int
    findings: dict = field(default_factory=dict)
    is_live = True
    settings = ()

    def rerun(self, kept):
        assert set(kept) == set(self.faults), "only the run itself is known"
        return self.records


def load_run(path, seed=0):
    with closing(Recording(str(path))) as recording:
        recorded = load_recorded_run(recording)
    trace = recorded.trace
    records = sorted([*trace.turns, *trace.events, *trace.losses], key=lambda record: record.step)
    faults = {record.event.id: record for record in trace.events if isinstance(record.event, FaultBegan)}
    shutdown = next(record for record in trace.events if "the lab ended" in getattr(record.event, "reason", ""))
    return LiveRun(seed, recorded, records, faults, shutdown.event.at_us - 1)


def record_run(seed):
    """Run the faults of a generated run in a live lab."""
    generated = generate_run(seed)
    setup = generated.branch.setup
    script = "".join(f"{line}\n" for line in setup.script if " expect " not in line)
    with TemporaryDirectory(dir="/tmp") as directory:  # a short path, for Unix sockets
        path = Path(directory) / "run.flt"
        options = ("-n", str(setup.nodes), "--seed", str(seed), "--for", f"{generated.end_us // 1_000}ms")
        recording = ("--record", str(path), "--messages")
        faultline(Path(directory), "live", "--headless", "--script", "-", *options, *recording, stdin=script.encode())
        return load_run(path, seed)


def judge_end(run, ask=ask):
    """Judge the answers about outages at the last step, which must not be about the shutdown."""
    for topic in ("no leader", "no writes"):
        event = Event(topic, run.end_us, topic, step=run.branch.steps_available)
        try:
            answer = ask(run, event)
        except NotReached:
            continue
        before_shutdown = replace(answer, step=run.branch.step_at(run.end_us), at_us=run.end_us)
        yield Judgement(run.seed, (), event, answer.conclusion, tuple(find_false_clauses(run, before_shutdown)))


def audit(runs):
    return [judgement for run in runs if run.faults for judgement in (*judge_run(run), *judge_end(run))]


if __name__ == "__main__":
    found = audit(map(record_run, range(int(sys.argv[1]), int(sys.argv[2]))))
    sys.stdout.write(format_report(found) + "\n")
