"""Checks the result of a chaos run, and describes each problem in one line.

Invariants:
- Any verdict is acceptable if it has evidence. The injected fault neither requires nor excuses a particular one.
- If an external signal killed a process, the verdict names that process.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from scenarios.records import SIGKILL_STATUS, Records
from scenarios.records.outcome import Outcome
from scenarios.verdict.verdicts import raw_line, verify
from tests.scenarios.chaos.case_runner import ChaosResult

# Text that indicates a bug in faultline.
_INTERNAL_ERROR = re.compile(r"Traceback|\b(Assertion|Attribute|Index|Key|Name|Runtime|Type|Value)Error\b")
_NO_LINE = ("cannot read the file", "no such line")


def find_problems(ended: ChaosResult) -> list[str]:
    return [*_check_exit(ended), *([] if ended.outcome is None else _check_verdict(ended, ended.outcome))]


def _check_exit(ended: ChaosResult) -> Iterator[str]:
    if ended.status is None:
        yield "the run did not end"
    elif ended.status != 0:
        yield f"the runner ended with {ended.status}"
    if ended.said:
        yield f"the runner wrote to stderr: {ended.said}"
    if ended.outcome is None:
        yield "there is no verdict"
    yield from (f"leaked {what}" for what in ended.left)


def _check_verdict(ended: ChaosResult, outcome: Outcome) -> Iterator[str]:
    run_dir = Path(outcome.run_dir)
    yield from _check_evidence(outcome, run_dir)
    if _INTERNAL_ERROR.search(outcome.error):
        yield f"the reason is an internal error: {outcome.error}"
    again = verify(run_dir)
    if (again.verdict, again.violations, again.coverage, again.error) != (
        outcome.verdict,
        outcome.violations,
        outcome.coverage,
        outcome.error,
    ):
        yield f"the verdict is {outcome.verdict} ({outcome.error}), but the files give {again.verdict} ({again.error})"
    named = outcome.verdict == "ERROR" and f"{ended.victim} was killed by SIGKILL" in outcome.error
    if ended.case.kind == "SIGKILL" and ended.victim and not named and _was_killed_mid_run(run_dir, ended.victim):
        yield f"{ended.victim} was killed, and the verdict is {outcome.verdict} ({outcome.error})"
    if ended.victim and _has_unlogged_pause(run_dir, ended.victim):
        yield f"{ended.victim} was stopped, but the fault log has no such pause"


def _check_evidence(outcome: Outcome, run_dir: Path) -> Iterator[str]:
    """Yield a line for each piece of evidence that the verdict lacks."""
    match outcome.verdict:
        case "PASS" if not outcome.coverage or not all(outcome.coverage.values()):
            yield f"PASS with unmet coverage {outcome.coverage}"
        case "VACUOUS" if outcome.coverage and all(outcome.coverage.values()):
            yield "VACUOUS with full coverage"
        case "ERROR" if not outcome.error:
            yield "ERROR without a reason"
        case "FAIL":
            shown = [line for evidence in outcome.violations.evidence for line in evidence.records]
            if not outcome.violations.count or not shown:
                yield "FAIL without evidence"
            yield from (
                f"cannot read evidence {line}" for line in shown if raw_line(run_dir, line).startswith(_NO_LINE)
            )


def _was_killed_mid_run(run_dir: Path, victim: str) -> bool:
    """Check whether the victim was killed mid-run. If all clients finished, the run may have ended without noticing."""
    records = Records(run_dir)
    ends = [line for line in records.supervisor_log() if (line["process"], line["event"]) == (victim, "exited")]
    return not records.all_clients_finished() and any(
        line["status"] == SIGKILL_STATUS and line["mono_ns"] < records.ended_ns() for line in ends
    )


def _has_unlogged_pause(run_dir: Path, victim: str) -> bool:
    """Check whether the supervisor saw more pauses of the victim than the fault log has, scheduled ones included."""
    records = Records(run_dir)
    stops = [pause for pause in records.pauses(victim) if pause.from_ns < records.ended_ns()]
    pauses = [line for line in records.fault_log() if (line["do"], line["phase"]) == ("pause", "landed")]
    return len(stops) > sum(victim in (line.get("who") or [line["target"]]) for line in pauses)
