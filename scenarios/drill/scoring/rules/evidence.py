"""Scores the evidence that the trainee collected in a drill.

A pin is relevant if it shows the incident's root cause or impact. The score is based on precision, the share of the
pins that are relevant. For example, three relevant lines and one irrelevant line earn 75% of the evidence points.
"""

from collections.abc import Iterator, Sequence

from scenarios.drill.model.action_records import current_pins
from scenarios.drill.model.actions import LineId
from scenarios.drill.model.log import DrillLog
from scenarios.drill.scoring.score import EVIDENCE_PART, AssessedPin, Deduction, Reason

RELEVANT_LINES_REQUIRED = 2  # for full points
# At most this many pins count as relevant. Each further pin lowers the precision, as if it were irrelevant.
RELEVANT_LINES_COUNTED_MAX = 5
FILE_PIN_WEIGHT = 0.25  # the weight of a relevant file pin; a relevant line pin has the weight 1


def assess_pins(log: DrillLog) -> tuple[AssessedPin, ...]:
    """Decide for each current pin whether it is relevant."""
    # Skip pinned lines of a batch (one run of the service's workload) that has no result.
    with_result = {batch.number for batch in log.batches if batch.verdict != "ERROR"}
    return tuple(
        AssessedPin(target, record.result, _is_relevant(log, target))
        for target, record in current_pins(log.actions).items()
        if (line := LineId.parse(target)) is None or line.batch in with_result
    )


def evidence_share(log: DrillLog, pins: Sequence[AssessedPin]) -> float:
    """Return the share of the evidence points: the precision of the pins, reduced if too few are relevant."""
    if not pins:
        return 0.0
    relevant = sum(1.0 if LineId.parse(pin.target) else FILE_PIN_WEIGHT for pin in pins if pin.relevant)
    needed = min(RELEVANT_LINES_REQUIRED, _relevant_line_count(log) or RELEVANT_LINES_REQUIRED)
    return min(relevant, RELEVANT_LINES_COUNTED_MAX) / len(pins) * min(1.0, relevant / needed)


def supports_diagnosis(log: DrillLog, pins: Sequence[AssessedPin]) -> bool:
    """Return whether a relevant line is pinned, and fewer than `RELEVANT_LINES_COUNTED_MAX` pins are irrelevant.

    Limiting the irrelevant pins discourages guessing.
    """
    has_relevant_line = any(pin.relevant and LineId.parse(pin.target) for pin in pins)
    return has_relevant_line and sum(not pin.relevant for pin in pins) < RELEVANT_LINES_COUNTED_MAX


def _relevant_line_count(log: DrillLog) -> int:
    return sum(len(numbers) for batch in log.batches if batch.affected for numbers in batch.truth.evidence.values())


def _is_relevant(log: DrillLog, pin: str) -> bool:
    """Return whether a pinned line or file shows the incident's root cause or impact."""
    line = LineId.parse(pin)
    batches = [batch for batch in log.batches if batch.affected and (line is None or batch.number == line.batch)]
    if line is not None and _relevant_line_count(log):
        return any(line.number in batch.truth.evidence.get(line.file, ()) for batch in batches)
    # If the drill recorded no individual lines as evidence, every line of a relevant file is relevant.
    file = pin if line is None else line.file
    return any(file.startswith(batch.evidence_files) or file in batch.truth.evidence for batch in batches)


def evidence_deductions(log: DrillLog, points: float, pins: Sequence[AssessedPin]) -> Iterator[Deduction]:
    """Yield the points lost for missing or weak evidence. `points` is the maximum that evidence can earn."""
    lost = points * (1 - evidence_share(log, pins))
    if not pins:
        yield Deduction(Reason.NO_EVIDENCE, lost, "no evidence pinned", EVIDENCE_PART)
        return
    text = f"relevant pins: {sum(pin.relevant for pin in pins)} of {len(pins)}"
    text += f" (target: {RELEVANT_LINES_REQUIRED} to {RELEVANT_LINES_COUNTED_MAX} log lines, all relevant)"
    yield Deduction(Reason.WEAK_EVIDENCE, lost, text, EVIDENCE_PART)
    if _lacks_cause_evidence(log, pins):
        text = "the pins show only symptoms, and none shows the cause"
        yield Deduction(Reason.SYMPTOMS_ONLY, (points - lost) / 2, text, EVIDENCE_PART)


def _lacks_cause_evidence(log: DrillLog, pins: Sequence[AssessedPin]) -> bool:
    """Return whether the drill recorded lines that show the cause, as a server drill does, and none is pinned."""
    lines = {
        str(LineId(batch.number, file, number))
        for batch in log.batches
        for file, numbers in batch.truth.cause_evidence.items()
        for number in numbers
    }
    return bool(lines) and lines.isdisjoint(pin.target for pin in pins)
