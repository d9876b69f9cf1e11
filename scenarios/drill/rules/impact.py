"""Measures how much customer impact the trainee could have prevented, under version 2 of the scoring rules.

A drill runs the service's workload repeatedly, and each run is a batch. A batch's impact is measured against an
unmitigated batch, one that ran during the incident without any of the trainee's changes. For example, 5 violations
instead of 10 are a relative impact of 0.5.

The trainee has a target time to mitigate the incident. Batches that start later are called preventable, and their
impact costs points. More points are lost if the service has not recovered when the drill ends.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from statistics import fmean

from scenarios.drill.batch_result import BatchResult
from scenarios.drill.log import DrillLog
from scenarios.drill.recovery import clean_streak_start_s
from scenarios.drill.score import IMPACT_PART, CustomerImpact, Deduction, Reason
from scenarios.drill.targets import target_times

# Bounds on the relative impact of a batch that had violations or served too few requests. The lower bound keeps a
# partial mitigation from counting as a fix: one double payment per batch is still an incident.
RELATIVE_IMPACT_MIN = 0.25
RELATIVE_IMPACT_MAX = 2.0
# All impact points are lost once preventable batches have run unmitigated for this multiple of the target time.
IMPACT_BUDGET_FACTOR = 2


def response_start_s(log: DrillLog) -> float:
    """Return the time of the first page or, if no alert fired, the start of the incident."""
    if log.alerts:
        return log.alerts[0].at_s
    return next((batch.began_s for batch in log.batches if batch.affected), log.duration_s)


def relative_impact(log: DrillLog, batch: BatchResult) -> float:
    """Return a batch's violations relative to an unmitigated batch, or its share of unserved work if that is larger."""
    return max(min(RELATIVE_IMPACT_MAX, batch.violations / max(1, log.unmitigated_violations)), batch.unserved)


def preventable_batches(log: DrillLog) -> list[BatchResult]:
    """Return the incident's batches that started after the target time to mitigate."""
    start_s = response_start_s(log)
    allowed_s = target_times(log).recovery_s
    return [batch for batch in log.valid_affected if log.elapsed_s(start_s, batch.began_s) >= allowed_s]


def late_impact_loss(log: DrillLog) -> float:
    """Return the share of the impact points that the preventable batches cost. It can exceed 1."""
    counted = [batch for batch in preventable_batches(log) if not batch.clean]
    next_start_s = {batch.began_s: following.began_s for batch, following in pairwise(log.batches)}
    impact_s = sum(
        max(RELATIVE_IMPACT_MIN, relative_impact(log, batch))
        * log.elapsed_s(batch.began_s, next_start_s.get(batch.began_s, batch.ended_s))
        for batch in counted
    )
    return impact_s / (IMPACT_BUDGET_FACTOR * target_times(log).recovery_s)


def ongoing_impact_loss(log: DrillLog) -> float:
    """Return the share of the impact points that is lost because the service has not recovered, or 0 if it has.

    The impact of the last batch is assumed to continue.
    """
    affected = log.valid_affected
    if clean_streak_start_s(affected) is not None:
        return 0.0
    return max(RELATIVE_IMPACT_MIN, relative_impact(log, affected[-1])) if affected else 1.0


def measure_customer_impact(log: DrillLog) -> CustomerImpact:
    batches = preventable_batches(log)
    if not batches and clean_streak_start_s(log.valid_affected) is None:
        batches = log.valid_affected[-1:]  # its impact is assumed to continue
    shares = [relative_impact(log, batch) for batch in batches]
    violations = sum(batch.violations for batch in log.valid_affected)
    return CustomerImpact(violations, log.unmitigated_violations, round(fmean(shares), 3) if shares else 0.0)


def impact_deductions(log: DrillLog, points: float) -> Iterator[Deduction]:
    late = round(points * min(1.0, late_impact_loss(log)), 1)
    text = f"customer impact continued beyond the {target_times(log).recovery_s:.0f} s allowed for investigation"
    yield Deduction(Reason.CONTINUED_IMPACT, late, text, IMPACT_PART)
    ongoing = min(points - late, points * ongoing_impact_loss(log))
    yield Deduction(Reason.ONGOING_IMPACT, ongoing, "the incident was still open when the drill ended", IMPACT_PART)
