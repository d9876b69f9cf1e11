"""Classifies each change that the trainee made to the service.

`Assessment` lists the classes, such as helpful and needless. The decision draws on two sources:

- The drill's `Rubric`, which lists the known fixes and the changes that are known to be helpful, harmful or neutral.
- The *impact* (violations or unserved requests) in the batches before and after the change.

Invariant: a change that may have contributed to the recovery is never assessed as needless.
"""

from collections.abc import Sequence

from scenarios.drill.model.action_records import ActionOutcome, ActionRecord
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.recovery import clean_streak_start_s
from scenarios.drill.model.setting_change import SettingChange, setting_name
from scenarios.drill.scoring.rules.impact import relative_impact
from scenarios.drill.scoring.score import AssessedChange, Assessment

# Thresholds for the impact after a change, divided by the impact before it. The margin for an increase is wider,
# because violation counts vary.
IMPROVED_IMPACT_RATIO_MAX = 0.8
WORSENED_IMPACT_RATIO_MIN = 1.5
_ASSESSMENT_BY_OUTCOME = {
    ActionOutcome.RESTARTED_DOWN_PROCESS: Assessment.HELPFUL,
    ActionOutcome.REPAIRED: Assessment.HELPFUL,
    ActionOutcome.WRONG_REPAIR: Assessment.WRONG_REPAIR,
}
# The assessments of a change that may have ended the incident. REPEATED is one, because the trainee may have applied
# the fix, undone it and applied it again.
_ASSESSMENTS_OF_POSSIBLE_FIXES = (Assessment.HELPFUL, Assessment.ROLLBACK, Assessment.REPEATED)


def is_change(record: ActionRecord) -> bool:
    """Return whether an action changed a setting or restarted a process, and took effect before the drill ended."""
    return record.action.verb in (Verb.MITIGATE, Verb.RESTART) and not (record.is_unfinished or is_idle_restart(record))


def is_idle_restart(record: ActionRecord) -> bool:
    """Return whether an action restarted a process between two batches, which would have started it anyway."""
    return record.action.verb == Verb.RESTART and record.outcome == ActionOutcome.DEFERRED


def assess_changes(log: DrillLog) -> tuple[AssessedChange, ...]:
    """Assess every action that changed the service, in order."""
    return tuple(
        AssessedChange(index, _assess_change(log, record, log.actions[:index]))
        for index, record in enumerate(log.actions)
        if is_change(record)
    )


def mitigation_time_s(log: DrillLog) -> float | None:
    """Return when the change that ended the incident took effect, in seconds since the drill started.

    Return None if the service did not recover.
    """
    since_s = clean_streak_start_s(log.valid_affected_batches)
    if since_s is None:
        return None
    if log.servers is not None:  # whichever command it was, it took effect when requests or probes stopped failing
        since_s = log.servers.first_recovery_s or since_s
        periods = log.servers.incident_periods
        return max((period.ended_s for period in periods if period.began_s <= since_s), default=since_s)
    last_impact_s = max((batch.began_s for batch in log.valid_affected_batches if batch.began_s < since_s), default=0.0)
    useful = [
        log.effective_s(record)
        for change in assess_changes(log)
        if change.assessment in _ASSESSMENTS_OF_POSSIBLE_FIXES
        and (record := log.actions[change.action]).effective_s >= last_impact_s
    ]
    before = [at_s for at_s in useful if at_s <= since_s]
    during = [at_s for at_s in useful if since_s < at_s <= _batch_end_s(log, since_s)]
    # Prefer the last useful change since the start of the last batch with impact. Next, try the first one during the
    # first clean batch, because some settings apply immediately. Otherwise use the start of that clean batch.
    return max(before) if before else min(during, default=since_s)


def _batch_end_s(log: DrillLog, batch_start_s: float) -> float:
    """Return the end time of the batch that started at `batch_start_s`. The incident must have affected it."""
    return next(batch.ended_s for batch in log.valid_affected_batches if batch.began_s == batch_start_s)


def _assess_change(log: DrillLog, record: ActionRecord, earlier_actions: Sequence[ActionRecord]) -> Assessment:
    if record.outcome in _ASSESSMENT_BY_OUTCOME:
        return _ASSESSMENT_BY_OUTCOME[record.outcome]
    if record.action.verb == Verb.MITIGATE and (
        assessment := _assess_previously_used_value(log, record, earlier_actions)
    ):
        return assessment
    if not any(batch.affected and batch.began_s <= record.at_s for batch in log.batches):
        return Assessment.NEEDLESS  # nothing was wrong yet
    change = _format_change(record)
    if change in log.rubric.harmful and not any(
        batch.clean and change in _changes_in_force(log, batch.began_s) for batch in log.valid_affected_batches
    ):
        return Assessment.HARMFUL
    if change in log.rubric.helpful or _did_reduce_impact(log, record) or _may_belong_to_fix(log, change):
        return Assessment.HELPFUL
    if change not in log.rubric.neutral and _did_increase_impact(log, record):
        return Assessment.HARMFUL
    return Assessment.NEEDLESS


def _assess_previously_used_value(
    log: DrillLog, record: ActionRecord, earlier_actions: Sequence[ActionRecord]
) -> Assessment | None:
    """Assess a value that the setting has had before. Return None for a new value.

    Undoing an earlier change, made by the trainee or by a simulated deployment, is a rollback. Entering the same change
    again, or the current value, is a repeat.
    """
    name, _, value = record.action.argument.partition("=")
    own = [
        other.action.argument
        for other in earlier_actions
        if other.action.verb == Verb.MITIGATE and other.action.argument.startswith(f"{name}=")
    ]
    if record.action.argument in own:
        return Assessment.REPEATED
    if not any(batch.settings.get(name) == value for batch in log.batches if batch.ended_s <= record.at_s):
        return None
    latest = [batch for batch in log.batches if batch.began_s <= record.at_s][-1:]
    was_released = any(batch.settings.get(name) != value for batch in latest)
    return Assessment.ROLLBACK if own or was_released else Assessment.REPEATED


def _format_change(record: ActionRecord) -> SettingChange:
    argument = record.action.argument
    return f"restart={argument}" if record.action.verb == Verb.RESTART else argument


def _changes_between(log: DrillLog, from_s: float, to_s: float) -> list[ActionRecord]:
    """Return the changes that took effect in a period."""
    # A repair that followed a wrong diagnosis changed nothing.
    return [
        record
        for record in log.actions
        if is_change(record) and from_s <= record.effective_s <= to_s and record.outcome != ActionOutcome.WRONG_REPAIR
    ]


def _changes_in_force(log: DrillLog, at_s: float) -> set[SettingChange]:
    """Return the trainee's restarts so far, and the latest change of each setting."""
    latest: dict[str, str] = {}
    for record in _changes_between(log, 0.0, at_s):
        change = _format_change(record)
        latest[change if record.action.verb == Verb.RESTART else setting_name(change)] = change
    return {*latest.values()}


def _has_known_fix(log: DrillLog, at_s: float) -> bool:
    """Return whether the changes in force at `at_s` include all changes of some known fix."""
    in_force = _changes_in_force(log, at_s)
    return any(in_force.issuperset(fix) for fix in log.rubric.fixes)


def _surrounding_batches(log: DrillLog, record: ActionRecord) -> tuple[BatchResult, BatchResult] | None:
    """Return the last batch before a change and the first batch after it, or None if either is missing.

    Only batches that the incident affected are considered.
    """
    affected = log.valid_affected_batches
    # If the change was made during the incident's first batch, that batch counts as the one before the change.
    before = [batch for batch in affected if batch.ended_s <= record.at_s] or affected[:1]
    after = [batch for batch in affected if batch.began_s >= record.effective_s]
    return (before[-1], after[0]) if before and after else None


def _did_reduce_impact(log: DrillLog, record: ActionRecord) -> bool:
    """Return whether the impact fell after a change, and no change that is known to help explains the fall."""
    batches = _surrounding_batches(log, record)
    if batches is None:
        return False
    before, after = batches
    if before.clean or relative_impact(log, after) > IMPROVED_IMPACT_RATIO_MAX * relative_impact(log, before):
        return False
    if after.clean:  # a live fix made during that batch is a better explanation than a change measured to do nothing
        return not _has_known_fix(log, after.ended_s if _format_change(record) in log.rubric.neutral else after.began_s)
    others = _changes_between(log, before.began_s, after.began_s)
    return not any(_format_change(other) in log.rubric.helpful for other in others)


def _did_increase_impact(log: DrillLog, record: ActionRecord) -> bool:
    """Return whether the impact rose sharply after a change, with no other change around that time."""
    batches = _surrounding_batches(log, record)
    if batches is None:
        return False
    before, after = batches
    if _changes_between(log, before.began_s, after.ended_s) != [record]:
        return False
    more_violations = after.violations >= WORSENED_IMPACT_RATIO_MIN * max(
        1, before.violations, log.unmitigated_violations
    )
    return more_violations or after.served * WORSENED_IMPACT_RATIO_MIN < before.served


def _may_belong_to_fix(log: DrillLog, change: SettingChange) -> bool:
    """Return whether a setting change may be part of a fix that the rubric does not list."""
    since_s = clean_streak_start_s(log.valid_affected_batches)
    if since_s is None or change.startswith("restart="):
        return False
    confirmed_s = _batch_end_s(log, since_s)
    # The change must have been in force at the end of the first clean batch, and no known fix may explain that batch.
    if change not in _changes_in_force(log, confirmed_s) or _has_known_fix(log, confirmed_s):
        return False
    fix_names = {setting_name(other) for fix in log.rubric.fixes for other in fix}
    # A neutral change may help in combination with others. So may another value of a setting that a known fix changes.
    return change in log.rubric.neutral or setting_name(change) in fix_names
