"""Measures the customer impact of a drill under version 2 of the scoring rules.

A batch is one run of the service's workload. It is affected if it ran after the incident started, and clean if it had
no violations and served enough requests.

The trainee has a target time to mitigate the incident (`Targets.recovery_s`). Batches that start after the target time
are called preventable, and their impact costs points. An unmitigated batch is an affected batch that ran without any of
the trainee's changes.
"""

from __future__ import annotations

from itertools import pairwise

from scenarios.drill.log import BatchResult, DrillLog, clean_streak_start_s
from scenarios.drill.targets import target_times

# Bounds on the impact of a batch that is not clean, relative to an unmitigated batch. The lower bound keeps a
# partial mitigation from counting as a fix: one double payment per batch is still an incident.
RELATIVE_IMPACT_MIN = 0.25
RELATIVE_IMPACT_MAX = 2.0
# The impact budget is this multiple of the target time. All impact points are lost once the preventable batches have
# run unmitigated for the whole budget.
IMPACT_BUDGET_FACTOR = 2


def response_start_s(log: DrillLog) -> float:
    """Return the time of the first page or, if no alert fired, the start of the incident."""
    if log.alerts:
        return log.alerts[0].at_s
    return next((batch.began_s for batch in log.batches if batch.affected), log.duration_s)


def relative_impact(log: DrillLog, batch: BatchResult) -> float:
    """Return a batch's impact as the larger of two ratios.

    One is its violation count relative to an unmitigated batch. The other is the share of its expected work that it did
    not complete.
    """
    return max(min(RELATIVE_IMPACT_MAX, batch.violations / max(1, log.unmitigated_violations)), batch.unserved)


def preventable_batches(log: DrillLog) -> list[BatchResult]:
    """Return the affected batches that started after the target time to mitigate."""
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
