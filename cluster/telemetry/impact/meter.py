"""Measures the harm between two readings of the request counters."""

from math import sqrt

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.event_types.service_report import Periods, ServiceReport
from cluster.telemetry.impact.model import Baseline, Harm, Meter, Reading, Source
from cluster.telemetry.queries.zones import is_unserved, list_zone_services
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import ClusterView

# Without a workload, silence is only an outage if the last intervals before the fault each had several requests.
_STEADY_INTERVALS = 3
_STEADY_REQUESTS = 3
_BASELINE_INTERVALS = 10  # the baseline forgets the cluster's start within seconds
_NOISE_DEVIATIONS = 3  # some workloads always have failures, such as conflicts, and their number varies
_SLOW_MAX_US: Micros = SECOND  # clients commonly give up by then, so a longer wait is an outage
# For `_estimate_outage`:
_GAP_LATENCY_MIN_US: Micros = 50 * MS  # from this median on, some responses take the 100 ms that count as unavailable
_HICCUP_US: Micros = 150 * MS  # a busy machine causes shorter gaps without any fault


def take_reading(view: ClusterView, at_us: Micros) -> Reading:
    """Read the best source that the lab has."""
    ops = view.ops
    if ops is None and not view.has_user_nodes:
        # A paused leader stays in office until the others have elected a new one.
        leaders = [view.nodes.get(term.node) for term in view.leader_terms[-1:] if not term.ended_us]
        has_leader = any(leader and leader.process != "paused" for leader in leaders)
        pending_us = view.commit_progress.since_us
        is_stalled = bool(pending_us) and lab_duration_us(view, pending_us, at_us) >= _SLOW_MAX_US
        is_blocked = is_stalled or not (has_leader and view.story.has_quorum)
        return Reading(at_us, Source.COMMITS, ok=view.totals.commit, is_blocked=is_blocked)
    if ops is None or (view.is_application and not ops.invoked):
        groups = view.traffic.requests.groups.values()
        ended = sum(group.count for group in groups)
        failed = sum(min(group.count, group.errors + group.losses) for group in groups)
        return Reading(at_us, Source.APPLICATION, ok=ended - failed, failed=failed)
    failed = ops.failed + ops.unknown
    has_clients = ops.rate > 0 or view.has_user_nodes  # only the built-in workload reports its rate
    services = list_zone_services(view)
    unserved_us = {each.zone: each.unserved_us for each in services if is_unserved(view, each)}
    if ops.service is not None and ops.service.is_down:  # the outage covers the zones that it has newly reached
        known = view.impact.newest_reading.unserved_us
        unserved_us = {zone: each_us for zone, each_us in unserved_us.items() if zone in known}
    return Reading(
        at_us,
        ok=ops.ok,
        failed=failed,
        unavailable_us=ops.unavailable_us,
        pending=ops.invoked - ops.ok - failed if has_clients else 0,
        latency_us=ops.p50_us or view.impact.newest_reading.latency_us,
        writes_us={each.zone: each.write_us for each in services if each.write_us is not None},
        unserved_us=unserved_us,
    )


def with_totals(reading: Reading, last: Reading, report: ServiceReport, until_us: Micros) -> Reading:
    """Return the reading with the report's totals as they stood at `until_us`, on the report's clock."""
    outage_us = report.outage_us - _sum_after(report.outages, until_us)
    slow_us = report.slow_us - _sum_after(report.slow_periods, until_us)
    return replace(reading, outage_us=max(outage_us, last.outage_us or 0), slow_us=max(slow_us, last.slow_us))


def _sum_after(periods: Periods, after_us: Micros) -> Micros:
    return sum(end_us - max(begin_us, after_us) for begin_us, end_us in periods if end_us > after_us)


def measure(meter: Meter, reading: Reading, length_us: Micros, *, has_faults: bool) -> tuple[Meter, Harm]:
    """Return the meter after `reading`, and the harm in the interval before it."""
    ok = max(0, reading.ok - meter.reading.ok)
    failed = max(0, reading.failed - meter.reading.failed)
    baseline = meter.baseline
    if not has_faults:
        baseline = _update_baseline(baseline, ok, failed, reading.latency_us)
        baseline = replace(baseline, writes_us=reading.writes_us)

    outage_us = advance_us = 0
    if reading.outage_us is not None:
        outage_us = reading.outage_us - (meter.reading.outage_us or 0)
    elif reading.source is Source.WORKLOAD:
        outage_us, advance_us = _estimate_outage(meter, reading, length_us)
    elif not ok and (reading.is_blocked or baseline.busy_streak >= _STEADY_INTERVALS):
        outage_us = length_us
    harm = Harm(outage_us, unserved_us=_measure_unserved(meter.reading, reading))
    if baseline.is_fast or reading.writes_us:  # the slow periods of a lab with zones allow for the distances
        harm = replace(harm, slow_us=reading.slow_us - meter.reading.slow_us)

    expected = baseline.failed_share * (ok + failed)
    if failed > expected + _NOISE_DEVIATIONS * sqrt(expected * (1 - baseline.failed_share)):
        failing_us = length_us * failed // (ok + failed)
        harm = replace(harm, failed=failed, failing_us=max(0, failing_us - outage_us))
    # The requests that waited through an outage raise the median, but that harm has been counted.
    if reading.writes_us:  # the median of all zones depends on which of them are served
        if not outage_us and ok and (write_us := baseline.find_slower_write_us(reading.writes_us)):
            harm = replace(harm, slower_us=length_us, latency_us=write_us)
    elif not outage_us and (ok or reading.pending) and reading.latency_us > baseline.slower_from_us:
        harm = replace(harm, slower_us=length_us, latency_us=reading.latency_us)
    return Meter(reading, baseline, advance_us, was_serving=ok > 0), harm


def _measure_unserved(last: Reading, reading: Reading) -> dict[str, Micros]:
    """Return the growth of each zone's time without service. The first reading of such a time has all of it."""
    grown_us = {}
    for zone, unserved_us in reading.unserved_us.items():
        last_us = last.unserved_us.get(zone, 0)
        grown_us[zone] = unserved_us - last_us if unserved_us >= last_us else unserved_us
    return grown_us


def _estimate_outage(meter: Meter, reading: Reading, length_us: Micros) -> tuple[Micros, Micros]:
    """Return the outage in an interval of a recording that has no `ServiceReport`, and the new advance.

    If the leader is paused for a second, all clients wait, and `unavailable_us` grows only when the first of them gives
    up. So an interval in which they all wait counts at once, as an *advance*, which is deducted from the later report.
    """
    last = meter.reading
    reported_us = max(0, reading.unavailable_us - last.unavailable_us)
    outage_us = max(0, reported_us - meter.advance_us)
    advance_us = max(0, meter.advance_us - reported_us)
    is_serving = reading.ok > last.ok
    # A few clients that each wait 400 ms leave gaps between their successes, which they report as unavailability.
    latency_us = max(last.latency_us, reading.latency_us)
    has_slow_responses = _GAP_LATENCY_MIN_US <= latency_us < _SLOW_MAX_US
    if has_slow_responses and (is_serving or meter.was_serving) and outage_us <= length_us + latency_us:
        return 0, advance_us
    if not is_serving and last.pending > 0 and reading.pending > 0 and outage_us < length_us:
        return length_us, advance_us + length_us - outage_us
    if is_serving and meter.was_serving:
        advance_us = 0  # the report of an outage is at most one interval late
        if outage_us < _HICCUP_US and reading.failed == last.failed:
            outage_us = 0
    return outage_us, advance_us


def _update_baseline(old: Baseline, ok: int, failed: int, latency_us: Micros) -> Baseline:
    if not ok:
        return replace(old, busy_streak=0)
    intervals = min(old.intervals + 1, _BASELINE_INTERVALS)
    return Baseline(
        latency_us=old.latency_us + (latency_us - old.latency_us) // intervals,
        failed_share=old.failed_share + (failed / (ok + failed) - old.failed_share) / intervals,
        busy_streak=old.busy_streak + 1 if ok >= _STEADY_REQUESTS else 0,
        intervals=intervals,
    )
