"""Scores a drill under version 2 of the scoring rules, which rewards investigating before changing the service.

The 100 points are divided into the parts in `MAX_POINTS`, and a sibling module computes each part's deductions.
Penalties, such as the cost of a hint, are then subtracted from the total. `docs/reference/scoring.md` states the rules
for trainees.

Invariant: the score depends only on the `DrillLog`. Once released, these rules do not change; a change needs a new
version.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence

from msgspec.structs import replace

from scenarios.drill.engine.action_records import last_diagnosis
from scenarios.drill.engine.log import DrillLog, unscored_reason
from scenarios.drill.engine.recovery import clean_streak_start_s
from scenarios.drill.scoring.rules.assessment import assess_changes
from scenarios.drill.scoring.rules.diagnosis import (
    diagnosis_deductions,
    is_detail_correct,
    is_root_cause_correct,
    last_detail_answer,
    list_accepted_details,
)
from scenarios.drill.scoring.rules.evidence import (
    assess_pins,
    evidence_deductions,
    supports_diagnosis,
)
from scenarios.drill.scoring.rules.impact import (
    impact_deductions,
    measure_customer_impact,
)
from scenarios.drill.scoring.rules.penalties import list_penalties
from scenarios.drill.scoring.rules.timeliness import (
    ack_deductions,
    communication_deductions,
    measure_response_times,
    recovery_deductions,
)
from scenarios.drill.scoring.score import (
    ACK_PART,
    COMMUNICATION_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    IMPACT_PART,
    RECOVERY_PART,
    AssessedChange,
    AssessedPin,
    Deduction,
    Reason,
    ResponseTimes,
    Score,
)

MAX_POINTS = {
    IMPACT_PART: 25,
    RECOVERY_PART: 20,
    DIAGNOSIS_PART: 30,
    EVIDENCE_PART: 15,
    ACK_PART: 5,
    COMMUNICATION_PART: 5,
}
# Replaces `MAX_POINTS` if a script plays the trainee and uses only the commands of version 1. Such a script sets no
# severity and posts no status updates, so the communication points move to the diagnosis.
V1_SCRIPT_MAX_POINTS = {IMPACT_PART: 25, RECOVERY_PART: 20, DIAGNOSIS_PART: 35, EVIDENCE_PART: 15, ACK_PART: 5}
# The share of the impact and recovery points that is lost if the trainee fixed the incident without understanding it.
UNEXPLAINED_FIX_LOST_SHARE = 2 / 3


def score_drill(log: DrillLog) -> Score:
    max_points = V1_SCRIPT_MAX_POINTS if log.is_v1_script else MAX_POINTS
    times = measure_response_times(log)
    pins = assess_pins(log)
    deductions = [
        *impact_deductions(log, max_points[IMPACT_PART]),
        *recovery_deductions(log, max_points[RECOVERY_PART], times),
        *diagnosis_deductions(log, max_points[DIAGNOSIS_PART], pins),
        *evidence_deductions(log, max_points[EVIDENCE_PART], pins),
        *ack_deductions(log, max_points[ACK_PART], times),
        *communication_deductions(log, times),
    ]

    def reduce_parts(parts: dict[str, float]) -> Iterator[Deduction]:
        if missing := find_missing_explanation(log, pins):
            lost = UNEXPLAINED_FIX_LOST_SHARE * (parts[IMPACT_PART] + parts[RECOVERY_PART])
            text = f"impact and recovery points reduced by two thirds: the diagnosis lacks {missing}"
            yield Deduction(Reason.UNEXPLAINED_FIX, lost, text)

    return build_score(log, max_points, deductions, reduce_parts, times, pins, assess_changes(log))


def build_score(
    log: DrillLog,
    max_points: dict[str, int],
    deductions: Iterable[Deduction],
    reduce_parts: Callable[[dict[str, float]], Iterable[Deduction]],
    times: ResponseTimes,
    pins: tuple[AssessedPin, ...],
    changes: tuple[AssessedChange, ...],
) -> Score:
    """Total a score. `reduce_parts` returns the penalties that depend on the points earned in each part."""
    part_deductions = _round_deductions(*deductions)
    parts = {
        part: round(max(0.0, points - sum(item.points for item in part_deductions if item.part == part)), 1)
        for part, points in max_points.items()
    }
    penalties = _round_deductions(*reduce_parts(parts), *list_penalties(log, changes))
    diagnosis = last_diagnosis(log.actions)
    return Score(
        total=max(0, round(sum(parts.values()) - sum(penalty.points for penalty in penalties))),
        parts=parts,
        times=times,
        impact=measure_customer_impact(log),
        diagnosis=diagnosis.action.argument if diagnosis else "",
        is_diagnosis_correct=is_root_cause_correct(log),
        recovered=clean_streak_start_s(log.valid_affected_batches) is not None,
        unscored_reason=unscored_reason(log, log.valid_affected_batches),
        hints=sum(penalty.code == Reason.HINT for penalty in penalties),
        diagnosis_id=diagnosis.action.root_cause_id if diagnosis else "",
        max_points=dict(max_points),
        deductions=(*part_deductions, *penalties),
        changes=changes,
        pins=pins,
        detail=last_detail_answer(log),
        is_detail_correct=is_detail_correct(log),
        correct_details=list_accepted_details(log),
        incomparable_reason=_explain_incomparability(log),
    )


def _round_deductions(*deductions: Deduction) -> list[Deduction]:
    """Round the points to one decimal place, and drop the deductions that cost nothing."""
    rounded = (replace(deduction, points=round(deduction.points, 1)) for deduction in deductions)
    return [deduction for deduction in rounded if deduction.points > 0]


def _explain_incomparability(log: DrillLog) -> str:
    """Return why the score cannot be compared with those of other trainees, or "" if it can."""
    if log.is_v1_script:
        return (
            "evidence lines, diagnosis detail, severity and status updates were not scored, because the script uses "
            "none of them"
        )
    if log.has_injected_fault:
        return "an instructor injected a fault"
    return ""


def find_missing_explanation(log: DrillLog, pins: Sequence[AssessedPin]) -> str:
    """Return what the diagnosis lacks to show an understanding of the incident, or "" if it shows one."""
    if not is_root_cause_correct(log):
        return "the correct root cause"
    if is_detail_correct(log) is False and not supports_diagnosis(log, pins):
        return "the correct detail or supporting evidence"
    return ""
