"""Scores the trainee's diagnosis in an on-call drill.

Full points need the correct root cause, evidence that supports it, and the correct detail.
"""

from collections.abc import Iterator, Sequence

from scenarios.drill.model.action_records import (
    action_times_s,
    current_pins,
    last_action,
    last_action_index,
    last_diagnosis,
)
from scenarios.drill.model.actions import LineId, Verb
from scenarios.drill.model.ground_truth import matches_detail
from scenarios.drill.model.log import DrillLog
from scenarios.drill.scoring.rules.evidence import RELEVANT_LINES_COUNTED_MAX, supports_diagnosis
from scenarios.drill.scoring.score import DIAGNOSIS_PART, AssessedPin, Deduction, Reason
from scenarios.drill.scoring.server_detail import matches_server_detail

DETAIL_POINTS = 10  # the part of the diagnosis points that the detail is worth
# The share of the diagnosis points that is lost if no evidence supports the correct root cause.
UNSUPPORTED_DIAGNOSIS_LOST_SHARE = 1 / 2


def is_root_cause_correct(log: DrillLog) -> bool:
    return log.is_correct(last_diagnosis(log.actions))


def last_detail_answer(log: DrillLog) -> str:
    record = last_action(log.actions, Verb.DETAIL)
    return record.action.argument if record is not None else ""


def list_accepted_details(log: DrillLog) -> tuple[str, ...]:
    """Return the details that are accepted as correct; empty if the drill does not score a detail."""
    if not log.rubric.detail_question:
        return ()
    # The detail can differ between batches (runs of the service's workload). Accepting those of all batches would let
    # almost any guess pass. So only these batches count: the first one with a detail, the running and the last
    # completed one when the trainee answered, and those of the most recent pins.
    batches = [batch for batch in log.batches if batch.affected and batch.truth.details]
    answered_s = max(action_times_s(log.actions, Verb.DETAIL), default=0.0)
    latest = [batch for batch in batches if batch.ended_s <= answered_s][-1:]
    latest += [batch for batch in batches if batch.began_s <= answered_s < batch.ended_s]
    pinned = dict.fromkeys(line.batch for line in map(LineId.parse, reversed(current_pins(log.actions))) if line)
    numbers = {*(batch.number for batch in (*batches[:1], *latest)), *[*pinned][:RELEVANT_LINES_COUNTED_MAX]}
    return tuple(
        dict.fromkeys(detail for batch in batches if batch.number in numbers for detail in batch.truth.details)
    )


def is_detail_correct(log: DrillLog) -> bool | None:
    """Return whether the trainee gave a correct detail, or None if the drill does not score one."""
    details = list_accepted_details(log)
    return _answer_matches(log, details) if details else None


def _answer_matches(log: DrillLog, details: Sequence[str]) -> bool:
    answer, question = last_detail_answer(log), log.rubric.detail_question
    if log.servers is not None and log.servers.detail_candidates:
        return matches_server_detail(answer, details, question, log.servers.detail_candidates)
    return matches_detail(answer, details, question)


def diagnosis_deductions(log: DrillLog, max_points: float, pins: Sequence[AssessedPin]) -> Iterator[Deduction]:
    """Yield the deductions from `max_points`.

    A missing or wrong root cause gives a single deduction. Only a correct one has its detail and evidence scored.
    """
    if last_diagnosis(log.actions) is None:
        yield Deduction(Reason.NO_DIAGNOSIS, max_points, "no diagnosis", DIAGNOSIS_PART)
        return
    index = last_action_index(log.actions, Verb.DIAGNOSE)
    if not is_root_cause_correct(log):
        yield Deduction(Reason.WRONG_DIAGNOSIS, max_points, "wrong root cause", DIAGNOSIS_PART, index)
        return
    if is_detail_correct(log) is False:
        max_points -= DETAIL_POINTS
        yield _detail_deduction(log)
    if not supports_diagnosis(log, pins):
        is_buried = any(pin.relevant and LineId.parse(pin.target) for pin in pins)
        flaw = "too many irrelevant log lines are pinned" if is_buried else "no relevant log line is pinned"
        text = f"correct root cause, but {flaw}"
        yield Deduction(
            Reason.UNSUPPORTED_DIAGNOSIS, UNSUPPORTED_DIAGNOSIS_LOST_SHARE * max_points, text, DIAGNOSIS_PART, index
        )


def _detail_deduction(log: DrillLog) -> Deduction:
    answer = last_detail_answer(log)
    if not answer:
        return Deduction(Reason.NO_DETAIL, DETAIL_POINTS, "no answer to the detail question", DIAGNOSIS_PART)
    fitting = next((batch for batch in log.batches if _answer_matches(log, batch.truth.details)), None)
    text = f"wrong detail: {answer}"
    if fitting is not None:
        text = (
            f"detail not accepted: {answer} applies to batch {fitting.number}, but no line from that batch was "
            "recently pinned"
        )
    return Deduction(
        Reason.WRONG_DETAIL, DETAIL_POINTS, text, DIAGNOSIS_PART, last_action_index(log.actions, Verb.DETAIL)
    )
