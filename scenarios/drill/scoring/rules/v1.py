"""Version 1 of the drill scoring rules, which applies to drills saved by earlier releases of faultline.

The score has five parts: customer impact, recovery, diagnosis, evidence and acknowledgement of the page.

Impact costs points only late in the incident: a batch is *late* if it starts after the deadline for acknowledging the
page.

Do not change these rules: saved drills must keep their scores.
"""

from collections.abc import Sequence

from scenarios.drill.engine.action_records import current_pins, last_diagnosis
from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.log import DrillLog, unscored_reason
from scenarios.drill.engine.recovery import clean_streak_start_s, final_clean_streak
from scenarios.drill.scoring.score import (
    ACK_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    HINT_COST,
    IMPACT_PART,
    MAX_POINTS,
    RECOVERY_PART,
    CustomerImpact,
    ResponseTimes,
    Score,
    score_for_time,
)
from scenarios.drill.trainee.actions import LineId, Verb
from scenarios.spec.drill import DrillSpec

RELATIVE_IMPACT_MAX = 2.0  # the cap on (violations in a batch) / (violations in a batch without any mitigation)
# A recovery earns full points if it takes at most this multiple of the spec's target time to recover.
RECOVERY_TARGET_FACTOR = 4


def score_drill(log: DrillLog, drill: DrillSpec) -> Score:
    """Grade a drill against the target times of its incident spec."""
    valid = [batch for batch in log.batches if not batch.invalid]
    affected = [batch for batch in valid if batch.affected]
    page_s = log.alerts[0].at_s if log.alerts else None
    since_s = clean_streak_start_s(affected)
    diagnosis = last_diagnosis(log.actions)
    correct = diagnosis is not None and diagnosis.action.root_cause_id == log.plan.root_cause_id
    times = _response_times(log, page_s, mitigation_time_s(log), diagnosis.at_s if diagnosis and correct else None)
    late_batches = list_late_batches(log, drill)
    impact = _customer_impact(log, affected, late_batches)
    evidence_files = tuple({file for batch in affected for file in batch.evidence_files})
    shares = {
        # No points if the drill ended unrecovered before any batch was late.
        IMPACT_PART: 1 - min(1.0, impact.late_relative_impact) if late_batches or since_s is not None else 0.0,
        RECOVERY_PART: score_for_time(
            times.recover_s, RECOVERY_TARGET_FACTOR * drill.target_recover_s * log.target_multiplier
        ),
        DIAGNOSIS_PART: float(correct),
        EVIDENCE_PART: float(any(file.startswith(evidence_files) for file in _pinned_files(log))),
        ACK_PART: score_for_time(times.acknowledge_s, drill.target_ack_s * log.target_multiplier),
    }
    parts = {name: MAX_POINTS[name] * share for name, share in shares.items()}
    hints = sum(record.action.verb == Verb.HINT for record in log.actions)
    return Score(
        total=max(0, round(sum(parts.values())) - HINT_COST * hints),
        parts={name: round(part, 1) for name, part in parts.items()},
        times=times,
        impact=impact,
        diagnosis=diagnosis.action.argument if diagnosis else "",
        is_diagnosis_correct=correct,
        recovered=since_s is not None,
        unscored_reason=unscored_reason(log, affected),
        hints=hints,
        diagnosis_id=diagnosis.action.root_cause_id if diagnosis else "",
    )


def _pinned_files(log: DrillLog) -> list[str]:
    """Return the log files that the trainee pinned."""
    # A drill that began under these rules and was resumed later can also have pins of single lines.
    return [line.file if (line := LineId.parse(target)) else target for target in current_pins(log.actions)]


def _response_times(
    log: DrillLog, paged_at_s: float | None, mitigated_at_s: float | None, diagnosed_at_s: float | None
) -> ResponseTimes:
    """Convert moments, in seconds since the drill started, to the durations that are scored."""
    if paged_at_s is None:
        return ResponseTimes()
    acked_at_s = next((record.at_s for record in log.actions if record.action.verb == Verb.ACKNOWLEDGE), None)
    return ResponseTimes(
        page_s=round(paged_at_s, 1),
        acknowledge_s=_seconds_since(acked_at_s, paged_at_s),
        diagnose_s=_seconds_since(diagnosed_at_s, paged_at_s if acked_at_s is None else acked_at_s),
        recover_s=_seconds_since(mitigated_at_s, paged_at_s),
    )


def _seconds_since(at_s: float | None, since_s: float) -> float | None:
    return None if at_s is None else round(max(0.0, at_s - since_s), 1)


def list_late_batches(log: DrillLog, drill: DrillSpec) -> list[BatchResult]:
    """Return the late batches that have a usable result. If no alert fired, every batch of the incident is late."""
    from_s = log.alerts[0].at_s + drill.target_ack_s * log.target_multiplier if log.alerts else 0.0
    return [batch for batch in log.batches if batch.affected and not batch.invalid and batch.began_s >= from_s]


def _customer_impact(
    log: DrillLog, affected_batches: Sequence[BatchResult], late_batches: Sequence[BatchResult]
) -> CustomerImpact:
    """Return the number of violations in the whole incident (`affected_batches`) and the mean impact of `late_batches`.

    A batch's impact is the larger of two ratios:
    - Its violations, divided by the violations of a batch without any mitigation.
    - The work that it did not complete, divided by its expected work.
    """
    shares = [
        max(min(RELATIVE_IMPACT_MAX, batch.violations / max(1, log.unmitigated_violations)), batch.unserved_share)
        for batch in late_batches
    ]
    count = sum(batch.violations for batch in affected_batches)
    return CustomerImpact(count, log.unmitigated_violations, round(sum(shares) / len(shares), 3) if shares else 0.0)


def mitigation_time_s(log: DrillLog) -> float | None:
    """Return when the trainee made the setting change that led to recovery; None if the service has not recovered."""
    if clean_streak_start_s(log.valid_affected_batches) is None:
        return None
    first = final_clean_streak(log.valid_affected_batches)[0]
    # Use the last change before the first clean batch ended. Without any change, use the start of that batch.
    return max(
        (record.at_s for record in log.actions if record.action.verb == Verb.MITIGATE and record.at_s <= first.ended_s),
        default=first.began_s,
    )
