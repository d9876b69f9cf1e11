"""Scores a drill. The rules reward stopping the impact first, and then understanding it.

The 100 points are divided into the parts in `MAX_POINTS`, and a module of `rules` computes each part's deductions.
Penalties, such as the cost of a hint, are then subtracted from the total. `docs/reference/scoring.md` states the rules
for trainees.

Invariants:
- The score is a pure function of the log.
- A batch without a valid result is not scored. If more than a third of the batches have no valid result, the drill has
  no score.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from scenarios.drill.model.action_records import last_diagnosis
from scenarios.drill.model.log import DrillLog, unscored_reason
from scenarios.drill.model.recovery import clean_streak_start_s
from scenarios.drill.scoring.rules import servers, stopgaps
from scenarios.drill.scoring.rules.communication import communication_deductions
from scenarios.drill.scoring.rules.diagnosis import (
    diagnosis_deductions,
    is_detail_correct,
    is_root_cause_correct,
    last_detail_answer,
    list_accepted_details,
)
from scenarios.drill.scoring.rules.evidence import assess_pins, evidence_deductions, supports_diagnosis
from scenarios.drill.scoring.rules.impact import measure_customer_impact
from scenarios.drill.scoring.rules.penalties import list_penalties
from scenarios.drill.scoring.rules.timeliness import ack_deductions, measure_response_times
from scenarios.drill.scoring.score import (
    ACK_PART,
    COMMUNICATION_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    IMPACT_PART,
    RECOVERY_PART,
    AssessedPin,
    Deduction,
    Reason,
    ResponseTimes,
    Score,
)

# Raise this when a change to the rules changes a score. A drill that names a lower version keeps its stored score.
CURRENT_RULES_VERSION = 3
MAX_POINTS = {
    IMPACT_PART: 30,
    RECOVERY_PART: 20,
    DIAGNOSIS_PART: 25,
    EVIDENCE_PART: 10,
    ACK_PART: 5,
    COMMUNICATION_PART: 10,
}


def score_drill(log: DrillLog) -> Score:
    """Score a drill under the current rules."""
    times = measure_response_times(log)
    pins = assess_pins(log)
    changes = stopgaps.assess_with_stopgaps(log)
    relief = stopgaps.find_relief(log, changes)
    deductions = _round_deductions(*_list_part_deductions(log, times, pins, relief))
    parts = {part: _count_earned_points(part, deductions) for part in MAX_POINTS}
    is_mitigated = times.recover_s is not None or relief is not None
    halvings = _halve_incomplete_response(log, parts, pins, is_mitigated=is_mitigated)
    penalties = _round_deductions(*halvings, *list_penalties(log, changes))
    diagnosis = last_diagnosis(log.actions)
    score = Score(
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
        max_points=dict(MAX_POINTS),
        deductions=(*deductions, *penalties),
        changes=changes,
        pins=pins,
        detail=last_detail_answer(log),
        is_detail_correct=is_detail_correct(log),
        correct_details=list_accepted_details(log),
        incomparable_reason="an instructor injected a fault" if log.has_injected_fault else "",
    )
    return score if log.servers is None else servers.apply_outcome(score, log.servers)


def _list_part_deductions(
    log: DrillLog, times: ResponseTimes, pins: Sequence[AssessedPin], relief: stopgaps.Relief | None
) -> list[Deduction]:
    deductions = [
        *stopgaps.impact_deductions(log, MAX_POINTS[IMPACT_PART], relief),
        stopgaps.recovery_deduction(log, MAX_POINTS[RECOVERY_PART], times, relief),
        *diagnosis_deductions(log, MAX_POINTS[DIAGNOSIS_PART], pins),
        *evidence_deductions(log, MAX_POINTS[EVIDENCE_PART], pins),
        *ack_deductions(log, MAX_POINTS[ACK_PART], times),
        *communication_deductions(log, MAX_POINTS[COMMUNICATION_PART], times),
    ]
    if log.servers is not None:
        left = MAX_POINTS[IMPACT_PART] - sum(each.points for each in deductions if each.part == IMPACT_PART)
        deductions.append(servers.added_impact_deduction(log.servers, MAX_POINTS[IMPACT_PART], left))
    return deductions


def _count_earned_points(part: str, deductions: Sequence[Deduction]) -> float:
    lost = sum(deduction.points for deduction in deductions if deduction.part == part)
    return round(max(0.0, MAX_POINTS[part] - lost), 1)


def _halve_incomplete_response(
    log: DrillLog, parts: dict[str, float], pins: Sequence[AssessedPin], *, is_mitigated: bool
) -> Iterator[Deduction]:
    """Yield the penalty for a mitigation without a diagnosis, or for a diagnosis without a mitigation."""
    if missing := _find_missing_explanation(log, pins):
        lost = (parts[IMPACT_PART] + parts[RECOVERY_PART] + parts[EVIDENCE_PART]) / 2
        text = f"impact, recovery and evidence points halved: the diagnosis lacks {missing}"
        yield Deduction(Reason.UNEXPLAINED_FIX, lost, text)
    elif not is_mitigated:
        lost = (parts[DIAGNOSIS_PART] + parts[EVIDENCE_PART]) / 2
        yield Deduction(Reason.UNMITIGATED, lost, "diagnosis and evidence points halved: the impact was not reduced")


def _find_missing_explanation(log: DrillLog, pins: Sequence[AssessedPin]) -> str:
    """Return what the diagnosis lacks to show an understanding of the incident, or "" if it shows one."""
    if not is_root_cause_correct(log):
        return "the correct root cause"
    if is_detail_correct(log) is False and not supports_diagnosis(log, pins):
        return "the correct detail or supporting evidence"
    return ""


def _round_deductions(*deductions: Deduction) -> list[Deduction]:
    """Round the points to one decimal place, and drop the deductions that cost nothing."""
    rounded = (replace(deduction, points=round(deduction.points, 1)) for deduction in deductions)
    return [deduction for deduction in rounded if deduction.points > 0]
