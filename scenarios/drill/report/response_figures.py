"""The figures that a report needs and a saved drill does not store: its target times, late batches and mitigation time.

They must agree with the stored score, so they follow the version of the scoring rules that the drill's log names.
"""

from msgspec.structs import replace

from scenarios.drill.model.action_records import ActionOutcome
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.recovery import clean_streak_start_s, final_clean_streak
from scenarios.drill.scoring.rules import assessment, impact
from scenarios.drill.scoring.targets import target_times
from scenarios.spec.drill import DrillSpec

_RULES_1_RECOVERY_FACTOR = 4  # rules 1 gave full points for this multiple of the spec's target time to recover


def target_times_s(log: DrillLog, drill_spec: DrillSpec) -> tuple[float, float]:
    """Return the target times to acknowledge and to mitigate."""
    if log.rules_version == 1:
        recovery_s = _RULES_1_RECOVERY_FACTOR * drill_spec.target_recover_s
        return drill_spec.target_ack_s * log.target_multiplier, recovery_s * log.target_multiplier
    targets = target_times(log)
    return targets.ack_s, targets.recovery_s


def late_after_s(log: DrillLog, drill_spec: DrillSpec) -> float:
    """Return the time after the page from which customer impact costs points."""
    ack_s, recovery_s = target_times_s(log, drill_spec)
    return ack_s if log.rules_version == 1 else recovery_s


def list_late_batches(log: DrillLog, drill_spec: DrillSpec) -> list[BatchResult]:
    """Return the incident's batches that started at least `late_after_s` after the page."""
    if log.rules_version > 1:
        return impact.list_late_batches(log)
    from_s = impact.response_start_s(log) + late_after_s(log, drill_spec)
    return [batch for batch in log.valid_affected_batches if batch.began_s >= from_s]


def mitigation_time_s(log: DrillLog) -> float | None:
    """Return the time of the change that ended the incident, or None if the service has not recovered."""
    if log.rules_version == 1:
        return _find_last_change_before_recovery_s(log)
    if log.rules_version == 2:
        log = _omit_facts_added_by_rules_3(log)
    return assessment.mitigation_time_s(log)


def _find_last_change_before_recovery_s(log: DrillLog) -> float | None:
    if clean_streak_start_s(log.valid_affected_batches) is None:
        return None
    first_clean = final_clean_streak(log.valid_affected_batches)[0]
    changes_s = [record.at_s for record in log.actions if record.action.verb == Verb.MITIGATE]
    return max((at_s for at_s in changes_s if at_s <= first_clean.ended_s), default=first_clean.began_s)


def _omit_facts_added_by_rules_3(log: DrillLog) -> DrillLog:
    """Return the log as rules 2 saw it: a setting applies at once, and a side effect is an ordinary violation."""
    actions = []
    for record in log.actions:
        is_deferred = record.action.verb == Verb.MITIGATE and record.outcome == ActionOutcome.DEFERRED
        actions.append(replace(record, outcome=ActionOutcome.NONE) if is_deferred else record)
    batches = [replace(batch, truth=replace(batch.truth, side_effects=())) for batch in log.batches]
    return replace(log, actions=tuple(actions), batches=tuple(batches))
