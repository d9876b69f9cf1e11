"""Scores the customer impact of a drill.

The trainee has a target time to mitigate, counted from the first page. A batch that starts after that deadline is
*late*. A batch's *relative impact* is 0 for a healthy service, and 1 if it is as bad as without any mitigation. The
late batches cost this share of the points:

    sum(relative impact * duration) / (IMPACT_BUDGET_FACTOR * target time)

Further points are lost if the service has not recovered when the drill ends.
"""

from collections.abc import Iterable, Iterator
from itertools import pairwise
from statistics import fmean

from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import weigh_violations
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.recovery import clean_streak_start_s
from scenarios.drill.scoring.score import IMPACT_PART, CustomerImpact, Deduction, Reason
from scenarios.drill.scoring.targets import target_times

# Bounds on the relative impact of a batch that had violations or served too few requests. The lower bound keeps a
# partial mitigation from counting as a fix: one double payment per batch is still an incident.
RELATIVE_IMPACT_MIN = 0.25
RELATIVE_IMPACT_MAX = 2.0
# With a target time of 180 s, all points are lost after 360 s at a relative impact of 1, or after 720 s at 0.5.
IMPACT_BUDGET_FACTOR = 2


def response_start_s(log: DrillLog) -> float:
    """Return the time of the first page or, if no alert fired, the start of the incident."""
    if log.alerts:
        return log.alerts[0].at_s
    return next((batch.began_s for batch in log.batches if batch.affected), log.duration_s)


def relative_impact(log: DrillLog, batch: BatchResult) -> float:
    """Return a batch's impact, where 1 is as bad as a batch without any mitigation.

    The result is the larger of two ratios:
    - The violations, relative to an unmitigated batch. For example, 5 violations instead of 10 give 0.5.
    - The share of the requests that were not served.

    Side effects weigh less than the incident's own violations.
    """
    if batch.truth.alert:  # a probe has no degrees
        return 1.0
    first = next((other for other in log.batches if other.affected), batch)
    harm = weigh_violations(batch.violations, batch.truth.side_effect_count)
    unmitigated = weigh_violations(log.unmitigated_violations, first.truth.side_effect_count)
    return max(min(RELATIVE_IMPACT_MAX, harm / max(1, unmitigated)), batch.unserved_share)


def list_late_batches(log: DrillLog) -> list[BatchResult]:
    """Return the incident's batches that started after the target time to mitigate."""
    start_s = response_start_s(log)
    allowed_s = target_times(log).recovery_s
    return [batch for batch in log.valid_affected_batches if log.elapsed_s(start_s, batch.began_s) >= allowed_s]


def impact_share(log: DrillLog, late_batches: Iterable[BatchResult]) -> float:
    """Return the share of the points that some late batches cost. It can exceed 1."""
    counted = [batch for batch in late_batches if not batch.clean]
    next_start_s = {batch.began_s: following.began_s for batch, following in pairwise(log.batches)}
    impact_s = sum(
        max(RELATIVE_IMPACT_MIN, relative_impact(log, batch))
        * log.elapsed_s(batch.began_s, next_start_s.get(batch.began_s, batch.ended_s))
        for batch in counted
    )
    return impact_s / (IMPACT_BUDGET_FACTOR * target_times(log).recovery_s)


def unrecovered_share(log: DrillLog) -> float:
    """Return the share of the points that is lost because the service has not recovered, or 0 if it has.

    The impact of the last batch is assumed to continue.
    """
    affected = log.valid_affected_batches
    if clean_streak_start_s(affected) is not None:
        return 0.0
    return max(RELATIVE_IMPACT_MIN, relative_impact(log, affected[-1])) if affected else 1.0


def measure_customer_impact(log: DrillLog) -> CustomerImpact:
    """Total the incident's violations, and average the relative impact of the late batches."""
    batches = list_late_batches(log)
    if not batches and clean_streak_start_s(log.valid_affected_batches) is None:
        # The drill ended unrecovered before the deadline. Assume that the impact of its last batch continues.
        batches = log.valid_affected_batches[-1:]
    shares = [relative_impact(log, batch) for batch in batches]
    violations = sum(batch.violations for batch in log.valid_affected_batches)
    return CustomerImpact(violations, log.unmitigated_violations, round(fmean(shares), 3) if shares else 0.0)


def late_impact_deduction(log: DrillLog, max_points: float, late_batches: Iterable[BatchResult]) -> Deduction:
    lost = round(max_points * min(1.0, impact_share(log, late_batches)), 1)
    subject = "the incident" if log.servers is not None and log.servers.alert else "customer impact"
    text = f"{subject} continued beyond the {target_times(log).recovery_s:.0f} s allowed for investigation"
    return Deduction(Reason.LATE_IMPACT, lost, text, IMPACT_PART)


def impact_deductions(log: DrillLog, max_points: float) -> Iterator[Deduction]:
    """Yield the deductions from the `max_points` that are available for customer impact."""
    late = late_impact_deduction(log, max_points, list_late_batches(log))
    yield late
    ongoing = min(max_points - late.points, max_points * unrecovered_share(log))
    yield Deduction(Reason.UNRECOVERED_IMPACT, ongoing, "the drill ended without a confirmed recovery", IMPACT_PART)
