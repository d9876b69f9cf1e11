"""What must not be, whatever befalls a run: one line for each thing that is.

Law 1: any verdict will do that has its evidence; none is expected here, and none forgiven for what was done.
Law 2: what was done from outside and ended a process is in the verdict, by the name of the process.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from scenarios.records import KILLED, Records
from scenarios.records.outcome import Outcome
from scenarios.verdict.judging import raw_line, verify
from tests.scenarios.chaos.playing import Ended

# What only a bug of ours says.
_NO_REASON = re.compile(r"Traceback|\b(Assertion|Attribute|Index|Key|Name|Runtime|Type|Value)Error\b")
_NO_LINE = ("cannot be read", "no such line")


def complaints(ended: Ended) -> list[str]:
    return [*_of_the_end(ended), *([] if ended.outcome is None else _of_the_verdict(ended, ended.outcome))]


def _of_the_end(ended: Ended) -> Iterator[str]:
    if ended.status is None:
        yield "it did not end"
    elif ended.status != 0:
        yield f"the runner ended with {ended.status}"
    if ended.said:
        yield f"the runner said: {ended.said}"
    if ended.outcome is None:
        yield "there is no verdict"
    yield from (f"it left the {what}" for what in ended.left)


def _of_the_verdict(ended: Ended, outcome: Outcome) -> Iterator[str]:
    run_dir = Path(outcome.run_dir)
    yield from _lacking(outcome, run_dir)
    if _NO_REASON.search(outcome.why):
        yield f"that is no reason: {outcome.why}"
    again = verify(run_dir)
    if (again.verdict, again.violations, again.coverage, again.why) != (
        outcome.verdict,
        outcome.violations,
        outcome.coverage,
        outcome.why,
    ):
        yield f"the verdict is {outcome.verdict} ({outcome.why}), and by the files {again.verdict} ({again.why})"
    named = outcome.verdict == "ERROR" and f"{ended.victim} was killed by SIGKILL" in outcome.why
    if ended.case.kind == "SIGKILL" and ended.victim and not named and _was_missed(run_dir, ended.victim):
        yield f"{ended.victim} was killed, and the verdict is {outcome.verdict} ({outcome.why})"
    if ended.victim and _stopped_untold(run_dir, ended.victim):
        yield f"{ended.victim} was stopped, and the log of faults does not say so"


def _lacking(outcome: Outcome, run_dir: Path) -> Iterator[str]:
    """Evidence that a verdict should have."""
    match outcome.verdict:
        case "PASS" if not outcome.coverage or not all(outcome.coverage.values()):
            yield f"it passes without {outcome.coverage}"
        case "VACUOUS" if outcome.coverage and all(outcome.coverage.values()):
            yield "it is vacuous, and nothing is missing"
        case "ERROR" if not outcome.why:
            yield "an error without a reason"
        case "FAIL":
            shown = [line for evidence in outcome.violations.evidence for line in evidence.records]
            if not outcome.violations.count or not shown:
                yield "it fails without evidence"
            yield from (f"{line} is no evidence" for line in shown if raw_line(run_dir, line).startswith(_NO_LINE))


def _was_missed(run_dir: Path, victim: str) -> bool:
    """Killed while the run went on. When all clients were done it may have been over before anybody heard of the death."""
    records = Records(run_dir)
    ends = [line for line in records.supervisor() if (line["process"], line["event"]) == (victim, "exited")]
    return not records.all_done() and any(
        line["status"] == KILLED and line["mono_ns"] < records.ended_ns() for line in ends
    )


def _stopped_untold(run_dir: Path, victim: str) -> bool:
    """More often by its parent's word than by the log of faults, which has the card's pauses, too."""
    records = Records(run_dir)
    stops = [pause for pause in records.pauses(victim) if pause.from_ns < records.ended_ns()]
    pauses = [line for line in records.faults() if (line["do"], line["phase"]) == ("pause", "landed")]
    return len(stops) > sum(victim in (line.get("who") or [line["target"]]) for line in pauses)
