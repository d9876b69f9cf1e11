"""Counts and describes the customer impact of a drill, for example as "10 orders charged twice".

An incident can define an *impact unit*, such as "orders charged twice". Otherwise, the impact is reported as a number
of violations. Some units count an effect that is not a violation, such as delayed orders, so even a clean batch can
have impact.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from enum import Enum, auto

import msgspec

from cluster.text.phrases import format_count
from scenarios.drill.model.batch_result import SERVED_MIN, BatchResult, format_low_share
from scenarios.drill.model.ground_truth import total_impact
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LAB
from scenarios.spec.drill import DrillSpec
from scenarios.verdict.metrics import expression_sources

_DEFAULT_WORK_NOUN = "requests served"


def format_duration(seconds: float) -> str:
    """Format a duration to the second: `45 s`, `2 min 5 s`."""
    minutes, rest = divmod(round(seconds), 60)
    if not minutes:
        return f"{rest} s"
    return f"{minutes} min {rest} s" if rest else f"{minutes} min"


def list_unclean_batches(log: DrillLog) -> list[BatchResult]:
    """Return the batches that the incident affected and that are not clean. Skip those without a valid result."""
    return [batch for batch in log.valid_affected_batches if not batch.clean]


class ImpactSource(Enum):
    """Where an `ImpactMeter` gets its counts."""

    VIOLATIONS = auto()  # the number of violations itself
    DERIVED = auto()  # in the impact unit, computed from the violations
    MEASURED = auto()  # in the impact unit, read from a metric that is independent of the violations


class ImpactMeter(msgspec.Struct, frozen=True):
    """Counts and describes customer impact in one unit.

    Attributes:
        singular, plural: The name of the unit, such as "order charged twice".
        work_noun: What descriptions call the service's completed work, such as "requests served".
        is_distinct: Whether the unit is an item, such as a key, that several batches can affect.
    """

    singular: str = "violation"
    plural: str = "violations"
    source: ImpactSource = ImpactSource.VIOLATIONS
    work_noun: str = _DEFAULT_WORK_NOUN
    is_distinct: bool = False

    @classmethod
    def for_drill(cls, log: DrillLog, drill: DrillSpec) -> ImpactMeter:
        """Return the meter for all valid batches since the start of the incident. See `for_batches`."""
        return cls.for_batches(log.valid_affected_batches, log.plan.slug, drill)

    @classmethod
    def for_batches(cls, batches: Iterable[BatchResult], slug: str, drill: DrillSpec) -> ImpactMeter:
        """Choose the unit in which to count the impact of `batches`, and return a meter for it.

        Use the incident's impact unit only if every batch with violations has a count in that unit.
        """
        unit = drill.impact
        sources = expression_sources(drill.served.expression) if drill.served is not None else []
        work = (
            _DEFAULT_WORK_NOUN
            if all(source.folder == "history" for source in sources)
            else "the expected output produced"
        )
        if unit is not None and all(batch.truth.impact is not None for batch in batches if batch.violations):
            source = ImpactSource.MEASURED if unit.expression or unit.oracle_metric else ImpactSource.DERIVED
            return cls(unit.one, unit.many, source, work, bool(unit.distinct) and not unit.per_batch)
        if slug == LAB:
            return cls("second with an alert firing", "seconds with an alert firing")
        return cls(work_noun=work)

    def count(self, batches: Iterable[BatchResult]) -> int:
        """Return the total impact. An item that several batches affected counts once."""
        if self.source is ImpactSource.VIOLATIONS:
            return sum(batch.violations for batch in batches)
        truths = [batch.truth for batch in batches]
        if self.is_distinct and self.source is ImpactSource.MEASURED:
            return max((truth.impact or 0 for truth in truths), default=0)
        return total_impact(truths)

    def format_total(self, batches: Sequence[BatchResult]) -> str:
        """Format `count` with its unit. If the batches may have affected different items, it is a lower bound."""
        count = self.count(batches)
        has_unnamed_items = any(len(batch.truth.impact_items) < (batch.truth.impact or 0) for batch in batches)
        may_differ = has_unnamed_items and count < sum(self.count([batch]) for batch in batches)
        return f"{'at least ' if may_differ else ''}{self.format(count)}"

    def format(self, count: int) -> str:
        return format_count(count, self.singular, self.plural)

    def describe(self, batches: Sequence[BatchResult]) -> str:
        """Describe the total impact of batches, such as "10 orders charged twice, only 40% of requests served"."""
        count = self.count(batches)
        # The violations of a batch whose count is 0 are reported separately.
        other = sum(batch.violations - batch.truth.side_effect_count for batch in batches if not self.count([batch]))
        side_effects = Counter[tuple[str, str]]()
        for batch in batches if self.source is not ImpactSource.VIOLATIONS else ():
            side_effects.update({(effect.one, effect.many): effect.count for effect in batch.truth.side_effects})
        shares = [batch.served for batch in batches if batch.served < SERVED_MIN]
        parts = [self.format_total(batches)] if count or not (other or side_effects or shares) else []
        parts += [format_count(number, *names) for names, number in side_effects.items()]
        if other:
            parts.append(format_count(other, "other correctness failure" if count else "correctness failure"))
        if shares:
            period = "" if len(batches) == 1 else " in the worst batch"
            parts.append(f"{format_low_share(min(shares))} of {self.work_noun}{period}")
        parts += dict.fromkeys(f"{batch.truth.alert} firing" for batch in batches if batch.truth.alert)
        return ", ".join(parts)

    def describe_batch(self, batch: BatchResult) -> str:
        """Describe the result of one batch in a few words."""
        if batch.invalid:
            return f"not scored ({'host overloaded' if batch.host_overloaded else 'no valid result'})"
        if not batch.clean:
            return self.describe([batch]) + (", still part of the outage" if batch.is_outage_edge else "")
        return self.describe_clean([batch]) if self.count([batch]) else "clean"

    def describe_clean(self, batches: Sequence[BatchResult]) -> str:
        """Describe clean batches: "no impact", or "passed the correctness checks, with 3 delayed orders"."""
        if self.count(batches):
            return f"passed the correctness checks, with {self.format_total(batches)}"
        # If the count comes from a metric, do not claim "no impact": 0 may mean that the drill was saved by an earlier
        # version of faultline, which did not measure the impact.
        return "passed the correctness checks" if self.source is ImpactSource.MEASURED else "no impact"


def describe_batch_for_console(slug: str, drill: DrillSpec, batch: BatchResult) -> str:
    """Describe a batch while the drill is running. A clean batch is described only as "clean"."""
    meter = ImpactMeter.for_batches([batch], slug, drill)
    return "clean" if batch.clean and not batch.invalid else meter.describe_batch(batch)
