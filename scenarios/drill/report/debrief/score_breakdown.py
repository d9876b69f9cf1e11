"""Explains a drill's score in words.

The score is the sum of several parts, such as diagnosis and recovery, minus penalties, such as those for hints.
"""

from typing import NamedTuple

from cluster.text.phrases import format_count
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.recovery import RECOVERY_BATCHES
from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.report.debrief.repairs import describe_failover, describe_trial
from scenarios.drill.report.response_figures import late_after_s, list_late_batches, target_times_s
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.impact_units import ImpactMeter, list_unclean_batches
from scenarios.drill.scoring.score import (
    ACK_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    HINT_COST,
    IMPACT_PART,
    PART_NAMES,
    RECOVERY_PART,
    Deduction,
    Reason,
    Score,
)
from scenarios.spec.drill import DrillSpec
from scenarios.spec.model import IncidentSpec


class PartExplanation(NamedTuple):
    """One part of a score, with the reason for its points."""

    name: str
    points: float
    maximum: int
    reason: str


def explain_parts(saved: SavedDrill, spec: IncidentSpec) -> list[PartExplanation]:
    """Explain why each part of the score lost points. For a part without deductions, describe what the trainee did."""
    score = saved.score
    explanations = []
    for part, maximum in score.max_points.items():
        deductions = [deduction for deduction in score.deductions if deduction.part == part]
        reason = "; ".join(
            f"{deduction.text} (−{deduction.points:g})" if len(deductions) > 1 else deduction.text
            for deduction in deductions
        )
        reason = reason or _describe_score_part(part, saved, spec.drill)
        explanations.append(PartExplanation(PART_NAMES[part], score.parts[part], maximum, reason))
    return explanations


def explain_penalties(saved: SavedDrill) -> list[tuple[float, str]]:
    """Return the points and the reason of each penalty."""
    score = saved.score
    if saved.log.rules_version == 1 and score.hints:
        return [(HINT_COST * score.hints, format_count(score.hints, "hint"))]
    return [(penalty.points, _explain_penalty(penalty, saved.log.servers)) for penalty in score.penalties]


def _explain_penalty(penalty: Deduction, outcome: ServerOutcome | None) -> str:
    """Name what a final check found. A cause's check also fails a repair that did damage, which is no mitigation."""
    if outcome is None:
        return penalty.text
    if penalty.code == Reason.CAUSE_REMAINS:
        finding = describe_trial(outcome.trial) if outcome.trial else outcome.cause_finding
        if finding:
            return f"impact and recovery points halved, because the repair failed its check: {finding}"
    if penalty.code == Reason.CLUSTER_DAMAGED and outcome.inspection is not None:
        problems = [damage.problem for damage in outcome.inspection.damage]
        failover = outcome.inspection.failover
        if failover is not None and failover.has_failed:
            problems.append(f"failover test: {describe_failover(failover)}")
        if problems:
            return f"{penalty.text} ({'; '.join(problems)})"
    return penalty.text


def explain_incomparability(saved: SavedDrill) -> str:
    """Return why a score cannot be compared with others under the same scoring rules, or "" if it can."""
    if not saved.ended:
        return f"the drill was {saved.stop_label}"
    if saved.log.has_injected_fault:
        return "an instructor injected a fault"
    return saved.score.incomparable_reason


def _describe_score_part(part: str, saved: SavedDrill, drill_spec: DrillSpec) -> str:
    log = saved.log
    score = saved.score
    times = score.times
    ack_target_s, recovery_target_s = target_times_s(log, drill_spec)
    if part == IMPACT_PART:
        return describe_impact(log, score, drill_spec)
    if part == RECOVERY_PART:
        if not score.recovered:
            return f"not recovered: needs {RECOVERY_BATCHES} consecutive clean batches"
        if not log.alerts:
            return "the service was healthy at the end, and no alert fired"
        return _format_time_and_target("mitigated", times.recover_s, recovery_target_s)
    if part == DIAGNOSIS_PART:
        if not score.is_diagnosis_correct:
            return "wrong root cause" if score.diagnosis else "no diagnosis"
        return "correct root cause and detail" if score.is_detail_correct else "correct root cause"
    if part == EVIDENCE_PART:
        if score.pins:
            return f"relevant pins: {sum(pin.relevant for pin in score.pins)} of {len(score.pins)}"
        return "relevant log pinned" if score.parts[part] else "no relevant log line pinned"
    if not log.alerts:
        return "no alert fired"
    if part == ACK_PART:
        return _format_time_and_target("acknowledged", times.acknowledge_s, ack_target_s)
    if log.rules_version >= 3:
        return f"severity{', updates and answers' if log.questions else ' and updates'} accepted, and on time"
    return "severity and status updates on time"


def _format_time_and_target(event: str, elapsed_s: float | None, target_s: float) -> str:
    return f"never {event}" if elapsed_s is None else f"{event} after {elapsed_s:.0f} s (target {target_s:.0f} s)"


def describe_impact(log: DrillLog, score: Score, drill_spec: DrillSpec) -> str:
    """Describe the customer impact, and how much of it came from batches that started after the target time."""
    if not log.valid_affected_batches:
        if any(batch.affected for batch in log.batches):
            return "no request batch could be scored during the incident"
        return "not measured: the drill ended before the incident's first batch of requests did"
    impacted = list_unclean_batches(log)
    meter = ImpactMeter.for_drill(log, drill_spec)
    text = meter.describe(impacted) if impacted else "none"
    if not impacted or any(run.affected and run.invalid for run in log.batches):
        text += " in the scored batches"
    # From rules 2 on, an unrecovered drill is also charged for its ongoing impact, which this does not explain.
    if impacted and log.alerts and (score.recovered or log.rules_version == 1):
        target = f"{late_after_s(log, drill_spec):.0f} s after the page"
        late = [batch for batch in list_late_batches(log, drill_spec) if not batch.clean]
        if not late:
            text += f"; no batch with impact started more than {target}"
        elif len(late) == len(impacted):
            text += f"; every batch with impact started more than {target}"
        else:
            text += f"; batches that started more than {target} account for {meter.describe(late)}"
    return text if score.recovered else f"{text}; no recovery was confirmed"
