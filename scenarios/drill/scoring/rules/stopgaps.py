"""Finds and credits partial mitigations.

A *stopgap* is a change after which the impact is clearly lower, although the batches are not clean. It earns part of
the impact and recovery points. Its *cost* is what it makes worse: side effects, or requests that are not served.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile
from statistics import fmean
from typing import NamedTuple

from cluster.text.phrases import format_count
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import MITIGATION_SERVED_RATIO_MIN
from scenarios.drill.model.log import DrillLog
from scenarios.drill.scoring.effects import SERVED_TOLERANCE
from scenarios.drill.scoring.rules import impact, timeliness
from scenarios.drill.scoring.rules.assessment import IMPROVED_IMPACT_RATIO_MAX, assess_changes, is_idle_restart
from scenarios.drill.scoring.rules.impact import RELATIVE_IMPACT_MIN, relative_impact, response_start_s
from scenarios.drill.scoring.score import (
    IMPACT_PART,
    RECOVERY_PART,
    AssessedChange,
    Assessment,
    Deduction,
    Reason,
    ResponseTimes,
    score_for_time,
)
from scenarios.drill.scoring.targets import target_times

RECOVERY_SHARE_MAX = 1 / 2  # the share of the recovery points that a stopgap can earn


class Relief(NamedTuple):
    """The batches at the end of a drill in which the trainee had reduced the impact.

    Attributes:
        after_s: The time from the page until the first change that reduced it took effect.
        remaining: The mean relative impact that was left.
    """

    batches: Sequence[BatchResult]
    after_s: float
    remaining: float


def assess_with_stopgaps(log: DrillLog) -> tuple[AssessedChange, ...]:
    """Assess the changes, and then reassess the stopgaps among them."""
    changes = {change.action: change for change in assess_changes(log)}
    groups: dict[int, list[AssessedChange]] = {}  # by the position of the first batch that ran with them
    batches = log.valid_affected_batches
    for change in changes.values():
        record = log.actions[change.action]
        is_new_value = change.assessment != Assessment.REPEATED or record.previous
        if record.action.verb == Verb.MITIGATE and is_new_value and not record.delayed_until_s:
            groups.setdefault(sum(batch.began_s < log.effective_s(record) for batch in batches), []).append(change)
    for position, group in groups.items():
        if not 0 < position < len(batches):
            continue
        changed_s = min(log.effective_s(log.actions[change.action]) for change in group)
        before = next((batch for batch in reversed(batches) if batch.ended_s <= changed_s), batches[0])
        after = batches[position]
        # A fix can take a batch to work fully.
        is_settling = position + 1 not in groups and any(batch.clean for batch in batches[position + 1 : position + 2])
        if not after.clean and not is_settling and _is_reduced(log, after, before):
            for change in _pick_stopgaps(log, group):
                changes[change.action] = AssessedChange(change.action, Assessment.PARTIAL, _name_cost(before, after))
    for index, record in enumerate(log.actions):
        if is_idle_restart(record):
            changes[index] = AssessedChange(index, Assessment.NEEDLESS)
    return tuple(changes[index] for index in sorted(changes))


def _is_reduced(log: DrillLog, batch: BatchResult, before: BatchResult) -> bool:
    """Return whether a batch has clearly less impact than both `before` and an unmitigated batch."""
    return (
        relative_impact(log, batch) <= IMPROVED_IMPACT_RATIO_MAX * min(1.0, relative_impact(log, before))
        and batch.served >= MITIGATION_SERVED_RATIO_MIN * before.served
    )


def _pick_stopgaps(log: DrillLog, group: Sequence[AssessedChange]) -> Sequence[AssessedChange]:
    """Return the changes, of several made together, that best explain a reduction of the impact."""
    settings = {change: log.actions[change.action].action.argument for change in group}
    measured = [change for change in group if settings[change] in log.rubric.stopgaps]
    possible = [change for change in group if settings[change] not in log.rubric.neutral]
    # A fix has no cost, and a rollback restores a value with which the service was healthy.
    untried = [
        change
        for change in possible
        if settings[change] not in log.rubric.helpful and change.assessment != Assessment.ROLLBACK
    ]
    return measured or untried or possible or group


def _name_cost(before: BatchResult, after: BatchResult) -> str:
    """Name what became worse: "3 unconfirmed refunds", "33% of requests not served", or ""."""
    costs = []
    if after.truth.side_effect_count > before.truth.side_effect_count:
        costs += [format_count(effect.count, effect.one, effect.many) for effect in after.truth.side_effects]
    if after.unserved_share > before.unserved_share + SERVED_TOLERANCE:
        costs.append(f"{after.unserved_share:.0%} of requests not served")
    return ", ".join(costs)


def find_relief(log: DrillLog, changes: Sequence[AssessedChange]) -> Relief | None:
    """Return the relief that a stopgap gave, or that of a fix which the drill ended too soon to confirm."""
    batches = log.valid_affected_batches
    streak = [*takewhile(lambda batch: relative_impact(log, batch) <= IMPROVED_IMPACT_RATIO_MAX, reversed(batches))]
    earlier = batches[: len(batches) - len(streak)]
    if not streak:
        return None
    credited = {Assessment.PARTIAL}
    if len(streak) == 1 and streak[0].clean:
        credited |= {Assessment.HELPFUL, Assessment.ROLLBACK, Assessment.REPEATED}
    from_s = earlier[-1].began_s if earlier else 0.0
    times_s = [log.effective_s(log.actions[change.action]) for change in changes if change.assessment in credited]
    since_s = min((at_s for at_s in times_s if from_s < at_s <= streak[0].ended_s), default=None)
    if since_s is None:
        return None
    impacts = [max(RELATIVE_IMPACT_MIN, relative_impact(log, batch)) for batch in streak if not batch.clean]
    return Relief(streak, log.elapsed_s(response_start_s(log), since_s), fmean(impacts or [RELATIVE_IMPACT_MIN]))


def impact_deductions(log: DrillLog, max_points: float, relief: Relief | None) -> Iterator[Deduction]:
    """Yield the deductions for customer impact. However long a relief lasts, it costs only the share that it left."""
    if relief is None:
        yield from impact.impact_deductions(log, max_points)
        return
    late = impact.list_late_batches(log)
    unrelieved = impact.late_impact_deduction(log, max_points, [batch for batch in late if batch not in relief.batches])
    yield unrelieved
    share = impact.impact_share(log, [batch for batch in late if batch in relief.batches])
    lost = max_points * min(relief.remaining, share + impact.unrecovered_share(log))
    text = f"a partial mitigation left {relief.remaining:.0%} of the impact"
    if all(batch.clean for batch in relief.batches):
        text = "the drill ended before a second clean batch"
    yield Deduction(Reason.REMAINING_IMPACT, min(lost, max_points - unrelieved.points), text, IMPACT_PART)


def recovery_deduction(log: DrillLog, max_points: float, times: ResponseTimes, relief: Relief | None) -> Deduction:
    """Return the deduction for a late or missing recovery, or that for the relief if it is smaller."""
    (deduction,) = timeliness.recovery_deductions(log, max_points, times)
    if relief is None:
        return deduction
    target_s = target_times(log).recovery_s
    earned = max_points * min(RECOVERY_SHARE_MAX, 1 - relief.remaining) * score_for_time(relief.after_s, target_s)
    if max_points - earned >= deduction.points:
        return deduction
    outcome = "no recovery was confirmed" if times.recover_s is None else f"the recovery took {times.recover_s:.0f} s"
    text = f"impact reduced after {relief.after_s:.0f} s (target {target_s:.0f} s), but {outcome}"
    return Deduction(Reason.PARTIAL_RECOVERY, max_points - earned, text, RECOVERY_PART)
