"""Shows what the trainee's setting changes did during a drill, by comparing the batches before and after them.

A typical result reads:

    10 orders charged twice (batch 3) → clean (batch 4)
"""

from collections.abc import Collection
from typing import NamedTuple

from cluster.text.phrases import format_count
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import SERVED_MIN, BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.setting_change import SettingChange
from scenarios.drill.scoring.effects import SERVED_TOLERANCE
from scenarios.drill.scoring.impact_units import ImpactMeter


class ObservedEffect(NamedTuple):
    """The results of the batches before and after a group of setting changes.

    Attributes:
        violations_before, violations_after: The violation counts; None if there is no such batch.
        served_before, served_after: The share of the expected work that was completed, from 0 to 1.
    """

    settings: tuple[SettingChange, ...]
    violations_before: int | None
    violations_after: int | None
    served_before: float = 1.0
    served_after: float = 1.0

    @property
    def helped(self) -> bool | None:
        """Whether the changes helped, judging by the violation count and the served share.

        It is False if either got worse, True if one improved and neither got worse, and otherwise None.
        """
        if self.violations_before is None or self.violations_after is None:
            return None
        # A change in the served share counts only if the lower of the two shares is below `SERVED_MIN`.
        more_served = self.served_after - self.served_before
        if self.violations_after > self.violations_before or (
            more_served < -SERVED_TOLERANCE and self.served_after < SERVED_MIN
        ):
            return False
        return (
            True
            if self.violations_after < self.violations_before
            or (more_served > SERVED_TOLERANCE and self.served_before < SERVED_MIN)
            else None
        )


class ChangeGroup(NamedTuple):
    """The trainee's setting changes that first applied to the same batch, and the batches that show their effect.

    `unscored_runs` is the number of runs without a valid result that started after the changes.
    """

    records: tuple[ActionRecord, ...]
    batch_before: BatchResult | None
    batch_after: BatchResult | None
    unscored_runs: int = 0

    @property
    def effect(self) -> ObservedEffect:
        """The violation counts and served shares before and after the changes."""
        return ObservedEffect(
            tuple(record.action.argument for record in self.records),
            self.batch_before.violations if self.batch_before is not None else None,
            self.batch_after.violations if self.batch_after is not None else None,
            self.batch_before.served if self.batch_before is not None else 1.0,
            self.batch_after.served if self.batch_after is not None else 1.0,
        )

    def describe(self, meter: ImpactMeter) -> str:
        """Describe the effect: `10 orders charged twice (batch 3) → clean (batch 4)`."""
        if self.batch_after is None and self.unscored_runs:
            return f"effect unknown: {format_count(self.unscored_runs, 'run')} after the change had no valid result"
        if self.batch_after is None:
            return "effect unknown: no complete batch ran after the change"
        after = f"{meter.describe_batch(self.batch_after)} (batch {self.batch_after.number})"
        if self.batch_before is None:
            return after
        overlap = ", already running" if self.batch_before.ended_s > self.records[0].effective_s else ""
        return f"{meter.describe_batch(self.batch_before)} (batch {self.batch_before.number}{overlap}) → {after}"


def group_changes(log: DrillLog, verbs: Collection[str] = (Verb.MITIGATE,)) -> list[ChangeGroup]:
    """Group the trainee's setting changes, or the actions with `verbs`, by the first batch that ran with them."""
    affected = log.valid_affected_batches
    records: dict[int, list[ActionRecord]] = {}
    for record in log.actions:
        if record.action.verb in verbs:
            records.setdefault(sum(batch.began_s < record.effective_s for batch in affected), []).append(record)
    groups = []
    for index, group in sorted(records.items()):
        earlier = affected[:index]
        # A batch that was still running may show part of the effect. Prefer the one before it, unless that batch
        # lacks the previous group's changes, whose effect would then be attributed to this group.
        if len(earlier) > 1 and earlier[-1].ended_s > group[0].effective_s and index - 1 not in records:
            earlier.pop()
        after = affected[index] if index < len(affected) else None
        unscored_runs = sum(run.invalid and run.began_s >= group[0].effective_s for run in log.batches)
        groups.append(ChangeGroup(tuple(group), earlier[-1] if earlier else None, after, unscored_runs))
    return groups


def list_observed_effects(log: DrillLog) -> list[ObservedEffect]:
    """Return the observed effect of each group of setting changes (see `group_changes`)."""
    return [group.effect for group in group_changes(log)]
