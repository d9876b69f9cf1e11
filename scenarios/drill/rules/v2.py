"""Scores a drill under version 2 of the scoring rules, which rewards investigating before changing the service.

The 100 points are divided into the parts in `MAX_POINTS`. Each loss of points is a `Deduction` of one of two kinds. A
shortfall reduces one part: a late acknowledgement costs some of the 5 acknowledgement points, for example. A penalty,
such as the cost of a hint, reduces the total.

The trainee shows an understanding of the incident in three ways:

- By choosing the correct root cause.
- By giving the detail, a fact that only the logs show, such as the affected node.
- By pinning (marking as evidence) log lines that support the diagnosis.

`docs/drill-scoring.md` states the rules for trainees.

Invariant: the score depends only on the log. Once released, these rules do not change; a change needs a new version.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from statistics import fmean

from msgspec.structs import replace

from scenarios.drill.actions import LineId, Verb
from scenarios.drill.ground_truth import matches_detail
from scenarios.drill.log import (
    DrillLog,
    clean_streak_start_s,
    current_pins,
    last_action,
    last_diagnosis,
    unscored_reason,
)
from scenarios.drill.rules.assessment import assess_changes, mitigated_at
from scenarios.drill.rules.evidence import (
    RELEVANT_LINES_COUNTED_MAX,
    RELEVANT_LINES_REQUIRED,
    assess_pins,
    evidence_share,
    supports_diagnosis,
)
from scenarios.drill.rules.impact import (
    late_impact_loss,
    ongoing_impact_loss,
    preventable_batches,
    relative_impact,
    response_start_s,
)
from scenarios.drill.rules.penalties import list_penalties
from scenarios.drill.score import (
    ACK_PART,
    COMMUNICATION_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    IMPACT_PART,
    RECOVERY_PART,
    AssessedPin,
    CustomerImpact,
    Deduction,
    Reason,
    ResponseTimes,
    Score,
    score_for_time,
)
from scenarios.drill.targets import target_times

MAX_POINTS = {
    IMPACT_PART: 25,
    RECOVERY_PART: 20,
    DIAGNOSIS_PART: 30,
    EVIDENCE_PART: 15,
    ACK_PART: 5,
    COMMUNICATION_PART: 5,
}
# The parts for a drill run by a script with only the commands of version 1. Such a script sets no severity and posts no
# status updates, so the communication points move to the diagnosis.
BASIC_SCRIPT_MAX_POINTS = {IMPACT_PART: 25, RECOVERY_PART: 20, DIAGNOSIS_PART: 35, EVIDENCE_PART: 15, ACK_PART: 5}
DETAIL_POINTS = 10  # of the diagnosis points
# The share of the diagnosis points that is lost if no evidence supports the correct root cause.
UNSUPPORTED_DIAGNOSIS_LOSS = 1 / 2
SEVERITY_POINTS = 2  # of the communication points
UPDATE_POINTS = 3  # of the communication points
# The share of the impact and recovery points that is lost if the trainee fixed the incident without understanding it.
UNEXPLAINED_FIX_LOSS = 2 / 3


def score_drill(log: DrillLog) -> Score:
    """Grade a drill."""
    max_points = BASIC_SCRIPT_MAX_POINTS if log.is_basic_script else MAX_POINTS
    times = _response_times(log)
    pins = assess_pins(log)
    changes = assess_changes(log)
    shortfalls = _round_deductions(
        *_impact_shortfalls(log),
        *_recovery_shortfalls(log, times),
        *_diagnosis_shortfalls(log, max_points[DIAGNOSIS_PART], pins),
        *_evidence_shortfalls(log, pins),
        *_ack_shortfalls(log, times),
        *_communication_shortfalls(log, times),
    )
    parts = {
        part: round(max(0.0, points - sum(item.points for item in shortfalls if item.part == part)), 1)
        for part, points in max_points.items()
    }
    penalties = _round_deductions(*_unexplained_fix_penalty(log, parts, pins), *list_penalties(log, changes))
    diagnosis = last_diagnosis(log.actions)
    return Score(
        total=max(0, round(sum(parts.values()) - sum(penalty.points for penalty in penalties))),
        parts=parts,
        times=times,
        impact=_customer_impact(log),
        diagnosis=diagnosis.action.argument if diagnosis else "",
        is_diagnosis_correct=_is_root_cause_correct(log),
        recovered=clean_streak_start_s(log.valid_affected) is not None,
        unscored_reason=unscored_reason(log, log.valid_affected),
        hints=sum(penalty.code == Reason.HINT for penalty in penalties),
        diagnosis_id=diagnosis.action.root_cause_id if diagnosis else "",
        max_points=dict(max_points),
        deductions=(*shortfalls, *penalties),
        changes=changes,
        pins=pins,
        detail=_last_detail_answer(log),
        is_detail_correct=_is_detail_correct(log),
        correct_details=_correct_details(log),
        incomparable_reason=_incomparable_reason(log),
    )


def _round_deductions(*deductions: Deduction) -> list[Deduction]:
    """Round the points to one decimal place, and drop the deductions that cost nothing."""
    rounded = (replace(deduction, points=round(deduction.points, 1)) for deduction in deductions)
    return [deduction for deduction in rounded if deduction.points > 0]


def _incomparable_reason(log: DrillLog) -> str:
    if log.is_basic_script:
        return (
            "evidence lines, diagnosis detail, severity and status updates were not scored, because the script uses "
            "none of them"
        )
    return "an instructor injected a fault" if log.has_injected_fault else ""


# ---- response times


def _action_times(log: DrillLog, verb: Verb) -> list[float]:
    return [record.at_s for record in log.actions if record.action.verb == verb]


def _response_times(log: DrillLog) -> ResponseTimes:
    start_s = response_start_s(log)

    def elapsed(at_s: float | None, from_s: float = start_s) -> float | None:
        return None if at_s is None else round(log.elapsed_s(from_s, at_s), 1)

    acked_s = min(_action_times(log, Verb.ACKNOWLEDGE), default=None)
    diagnosed_s = max(_action_times(log, Verb.DIAGNOSE)) if _is_root_cause_correct(log) else None
    return ResponseTimes(
        page_s=round(start_s, 1) if log.alerts else None,
        acknowledge_s=elapsed(acked_s),
        diagnose_s=elapsed(diagnosed_s, start_s if acked_s is None else acked_s),
        recover_s=elapsed(mitigated_at(log)),
        severity_s=elapsed(min(_action_times(log, Verb.SEVERITY), default=None)),
        update_s=elapsed(min(_action_times(log, Verb.UPDATE), default=None)),
    )


def _late_deduction(
    code: Reason, part: str, max_points: float, event: str, elapsed_s: float, target_s: float
) -> Deduction:
    lost = max_points * (1 - score_for_time(elapsed_s, target_s))
    return Deduction(code, lost, f"{event} {elapsed_s:.0f} s (target {target_s:.0f} s)", part)


# ---- impact and recovery


def _customer_impact(log: DrillLog) -> CustomerImpact:
    batches = preventable_batches(log)
    if not batches and clean_streak_start_s(log.valid_affected) is None:
        batches = log.valid_affected[-1:]  # its impact is assumed to continue
    shares = [relative_impact(log, batch) for batch in batches]
    violations = sum(batch.violations for batch in log.valid_affected)
    return CustomerImpact(violations, log.unmitigated_violations, round(fmean(shares), 3) if shares else 0.0)


def _impact_shortfalls(log: DrillLog) -> Iterator[Deduction]:
    points = MAX_POINTS[IMPACT_PART]
    late = round(points * min(1.0, late_impact_loss(log)), 1)
    text = f"customer impact continued beyond the {target_times(log).recovery_s:.0f} s allowed for investigation"
    yield Deduction(Reason.CONTINUED_IMPACT, late, text, IMPACT_PART)
    ongoing = min(points - late, points * ongoing_impact_loss(log))
    yield Deduction(Reason.ONGOING_IMPACT, ongoing, "the incident was still open when the drill ended", IMPACT_PART)


def _recovery_shortfalls(log: DrillLog, times: ResponseTimes) -> Iterator[Deduction]:
    points = MAX_POINTS[RECOVERY_PART]
    if times.recover_s is None:
        yield Deduction(Reason.NOT_RECOVERED, points, "the service did not recover", RECOVERY_PART)
    else:
        target_s = target_times(log).recovery_s
        yield _late_deduction(Reason.LATE_RECOVERY, RECOVERY_PART, points, "mitigated after", times.recover_s, target_s)


def _unexplained_fix_penalty(
    log: DrillLog, points_by_part: dict[str, float], pins: Sequence[AssessedPin]
) -> Iterator[Deduction]:
    """Yield a penalty if the trainee missed the root cause, or both missed the detail and lacks supporting pins."""
    if not _is_root_cause_correct(log):
        missing = "the correct root cause"
    elif _is_detail_correct(log) is False and not supports_diagnosis(log, pins):
        missing = "the correct detail or supporting evidence"
    else:
        return
    lost = UNEXPLAINED_FIX_LOSS * (points_by_part[IMPACT_PART] + points_by_part[RECOVERY_PART])
    yield Deduction(
        Reason.UNEXPLAINED_FIX, lost, f"impact and recovery points reduced by two thirds: the diagnosis lacks {missing}"
    )


# ---- diagnosis and evidence


def _is_root_cause_correct(log: DrillLog) -> bool:
    return log.is_correct(last_diagnosis(log.actions))


def _last_detail_answer(log: DrillLog) -> str:
    record = last_action(log.actions, Verb.DETAIL)
    return record.action.argument if record is not None else ""


def _correct_details(log: DrillLog) -> tuple[str, ...]:
    """Return the details that are accepted as correct; empty if the drill does not score a detail."""
    if log.is_basic_script or not log.rubric.detail_question:
        return ()
    # The detail can differ between batches (runs of the service's workload). Accepting those of all batches would let
    # almost any guess pass. So only these batches count: the first one with a detail, the running and the last
    # completed one when the trainee answered, and those of the most recent pins.
    batches = [batch for batch in log.batches if batch.affected and batch.truth.details]
    answered_s = max(_action_times(log, Verb.DETAIL), default=0.0)
    latest = [batch for batch in batches if batch.ended_s <= answered_s][-1:]
    latest += [batch for batch in batches if batch.began_s <= answered_s < batch.ended_s]
    pinned = dict.fromkeys(line.batch for line in map(LineId.parse, reversed(current_pins(log.actions))) if line)
    numbers = {*(batch.number for batch in (*batches[:1], *latest)), *[*pinned][:RELEVANT_LINES_COUNTED_MAX]}
    return tuple(
        dict.fromkeys(detail for batch in batches if batch.number in numbers for detail in batch.truth.details)
    )


def _is_detail_correct(log: DrillLog) -> bool | None:
    """Return whether the trainee gave a correct detail, or None if the drill does not score one."""
    details = _correct_details(log)
    return matches_detail(_last_detail_answer(log), details, log.rubric.detail_question) if details else None


def _diagnosis_shortfalls(log: DrillLog, max_points: float, pins: Sequence[AssessedPin]) -> Iterator[Deduction]:
    """Yield the loss for a missing or wrong root cause, or else the losses for its detail and its evidence."""
    if last_diagnosis(log.actions) is None:
        yield Deduction(Reason.NO_DIAGNOSIS, max_points, "no diagnosis", DIAGNOSIS_PART)
        return
    index = _last_action_index(log, Verb.DIAGNOSE)
    if not _is_root_cause_correct(log):
        yield Deduction(Reason.WRONG_DIAGNOSIS, max_points, "wrong root cause", DIAGNOSIS_PART, index)
        return
    if _is_detail_correct(log) is False:
        max_points -= DETAIL_POINTS
        yield _detail_shortfall(log)
    if not supports_diagnosis(log, pins):
        is_buried = any(pin.relevant and (log.is_basic_script or LineId.parse(pin.target)) for pin in pins)
        flaw = "too many irrelevant log lines are pinned" if is_buried else "no relevant log line is pinned"
        text = f"correct root cause, but {flaw}"
        yield Deduction(
            Reason.UNSUPPORTED_DIAGNOSIS, UNSUPPORTED_DIAGNOSIS_LOSS * max_points, text, DIAGNOSIS_PART, index
        )


def _detail_shortfall(log: DrillLog) -> Deduction:
    answer = _last_detail_answer(log)
    if not answer:
        return Deduction(Reason.NO_DETAIL, DETAIL_POINTS, "no answer to the detail question", DIAGNOSIS_PART)
    question = log.rubric.detail_question
    fitting = next((batch for batch in log.batches if matches_detail(answer, batch.truth.details, question)), None)
    text = f"wrong detail: {answer}"
    if fitting is not None:
        text = (
            f"detail not accepted: {answer} applies to batch {fitting.number}, but no line from that batch was "
            "recently pinned"
        )
    return Deduction(Reason.WRONG_DETAIL, DETAIL_POINTS, text, DIAGNOSIS_PART, _last_action_index(log, Verb.DETAIL))


def _last_action_index(log: DrillLog, verb: Verb) -> int:
    return max(index for index, record in enumerate(log.actions) if record.action.verb == verb)


def _evidence_shortfalls(log: DrillLog, pins: Sequence[AssessedPin]) -> Iterator[Deduction]:
    lost = MAX_POINTS[EVIDENCE_PART] * (1 - evidence_share(log, pins))
    if not pins:
        yield Deduction(Reason.NO_EVIDENCE, lost, "no evidence pinned", EVIDENCE_PART)
        return
    text = f"relevant pins: {sum(pin.relevant for pin in pins)} of {len(pins)}"
    target = (
        f"at most {RELEVANT_LINES_COUNTED_MAX} files"
        if log.is_basic_script
        else f"{RELEVANT_LINES_REQUIRED} to {RELEVANT_LINES_COUNTED_MAX} log lines"
    )
    text += f" (target: {target}, all relevant)"
    yield Deduction(Reason.WEAK_EVIDENCE, lost, text, EVIDENCE_PART)


# ---- acknowledgement and communication


def _ack_shortfalls(log: DrillLog, times: ResponseTimes) -> Iterator[Deduction]:
    if not log.alerts:  # the console accepts neither an acknowledgement nor communication before the page
        return
    points = MAX_POINTS[ACK_PART]
    if times.acknowledge_s is None:
        yield Deduction(Reason.NO_ACK, points, "no page was acknowledged", ACK_PART)
    else:
        target_s = target_times(log).ack_s
        yield _late_deduction(Reason.LATE_ACK, ACK_PART, points, "acknowledged after", times.acknowledge_s, target_s)


def _communication_shortfalls(log: DrillLog, times: ResponseTimes) -> Iterator[Deduction]:
    if log.is_basic_script or not log.alerts:
        return
    targets = target_times(log)
    part = COMMUNICATION_PART
    if times.severity_s is None:
        yield Deduction(Reason.NO_SEVERITY, SEVERITY_POINTS, "no severity set", part)
    else:
        yield _late_deduction(
            Reason.LATE_SEVERITY, part, SEVERITY_POINTS, "severity set after", times.severity_s, targets.severity_s
        )
    if times.update_s is None:
        yield Deduction(Reason.NO_UPDATE, UPDATE_POINTS, "no status update", part)
    else:
        gap_s = _longest_update_gap_s(log)
        yield _late_deduction(
            Reason.LATE_UPDATE, part, UPDATE_POINTS, "no status update for", gap_s, targets.update_interval_s
        )


def _longest_update_gap_s(log: DrillLog) -> float:
    """Return the longest time without a status update between the page and the mitigation."""
    updates = _action_times(log, Verb.UPDATE)
    recovered_s = mitigated_at(log)
    # If the first update came after the mitigation, the gap lasts until that update.
    end_s = max(updates[0], log.duration_s if recovered_s is None else recovered_s)
    moments = [response_start_s(log), *(at_s for at_s in updates if at_s < end_s), end_s]
    return max(log.elapsed_s(before, after) for before, after in pairwise(moments))
