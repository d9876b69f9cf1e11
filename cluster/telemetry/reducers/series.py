"""Samples cluster metrics, such as operations and commits per second, twice a second for the dashboard's sparklines.

A rate is the difference between two totals divided by the interval. It is clamped at zero, because a restarted process
resets its counters.
"""

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.telemetry.impact.builder import with_interval
from cluster.telemetry.view import SAMPLE_INTERVAL_US, SAMPLES_MAX, ClusterView, Sample, Totals


def with_new_sample(view: ClusterView, now_us: int) -> ClusterView:
    """Add a sample to the view if one is due and the lab is not frozen."""
    last = view.series[-1].at_us if view.series else (view.lab.at_us if view.lab else 0)
    if view.frozen or now_us - last < SAMPLE_INTERVAL_US:
        return view
    totals = _sum_counters(view)
    sample = _build_sample(view, view.totals, totals, now_us, now_us - last)
    view = replace(view, series=(*view.series, sample)[-SAMPLES_MAX:], totals=totals)
    if view.ops is None:  # otherwise, each report of the workload ends an interval
        return with_interval(view, now_us)
    return view


def compute_commit_rate(view: ClusterView, window_us: Micros) -> float:
    """Return the commits per second in the `window_us` before the newest sample, or in as much as is sampled."""
    covered_us = 0
    weighted_sum = 0.0
    for sample in reversed(view.series):
        part_us = min(sample.interval_us, window_us - covered_us)
        covered_us += part_us
        weighted_sum += sample.commit_per_s * part_us
        if covered_us == window_us:
            break
    return weighted_sum / covered_us if covered_us else 0.0


def _sum_counters(view: ClusterView) -> Totals:
    """Return the cluster's cumulative counters, from which the rates are computed."""
    states = [node.state for node in view.nodes.values() if node.state is not None]
    # A restarted node learns its commit index anew. The entries that its log has kept are not committed a second time.
    kept = min(view.totals.commit, max((s.last_index for s in states), default=view.totals.commit))
    return Totals(
        ops=view.ops.ok if view.ops else 0,
        commit=max([kept, *(s.commit for s in states)]),
        gossip=sum(s.gossip_rounds for s in states),
        dropped=sum(count for s in states for _, count in s.dropped),
    )


def _build_sample(
    view: ClusterView, old_totals: Totals, new_totals: Totals, now_us: int, interval_us: Micros
) -> Sample:
    interval_s = interval_us / SECOND
    live = [n.state for n in view.nodes.values() if n.process == "up" and n.state is not None]
    phi_values = [belief.phi_tenths for state in live for belief in state.peer_statuses]
    return Sample(
        at_us=now_us,
        ops_per_s=max(0, new_totals.ops - old_totals.ops) / interval_s,
        commit_per_s=max(0, new_totals.commit - old_totals.commit) / interval_s,
        phi_max_tenths=max(phi_values, default=0),
        gossip_per_s=max(0, new_totals.gossip - old_totals.gossip) / interval_s,
        dropped_per_s=max(0, new_totals.dropped - old_totals.dropped) / interval_s,
        has_leader=any(not leader_term.ended_us for leader_term in view.leader_terms),
        interval_us=interval_us,
    )
