"""The supervisor's ground truth about a peer: what really keeps its heartbeats from an observer.

Every screen, log line and report takes from here whether a suspicion is right. Several outages can hold at once, and
the most serious one decides. For example, the suspicion of a node that is isolated and then paused is right, because
the node would be unreachable without the pause too.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.telemetry.queries.outages import Outage, partitioned_since, peer_outages, process_outages
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import ClusterView, SuspicionCause

# By `Outage.kind`, the most serious first.
CAUSE_BY_OUTAGE = {
    "down": SuspicionCause.CRASHED,
    "partitioned": SuspicionCause.PARTITIONED,
    "paused": SuspicionCause.PAUSED,
}


class Truth(NamedTuple):
    """The outages behind one silence. There are none if the peer was running and reachable."""

    outages: tuple[Outage, ...] = ()

    @property
    def causes(self) -> list[SuspicionCause]:
        """Each kind of outage once, the most serious first."""
        kinds = {outage.kind for outage in self.outages}
        return [cause for kind, cause in CAUSE_BY_OUTAGE.items() if kind in kinds]

    @property
    def cause(self) -> SuspicionCause:
        return next(iter(self.causes), SuspicionCause.FALSE)

    @property
    def began_us(self) -> Micros:
        """The host time at which the first outage began."""
        return min(outage.began_us for outage in self.outages)


def find_present_truth(view: ClusterView, observer: NodeId, peer: NodeId) -> Truth:
    """Return the outages that last now. A node that is starting counts as down since its crash."""
    outages = []
    if (unreachable_us := partitioned_since(view, observer, peer)) is not None:
        outages.append(Outage("partitioned", unreachable_us, 0))
    node = view.nodes.get(peer)
    if node is None or node.process == "up":
        return Truth(tuple(outages))
    if node.process != "starting":
        return Truth((*outages, Outage(node.process, node.since_us, 0)))
    earlier = process_outages(view, peer)
    down_us = earlier[-1].began_us if earlier else node.since_us
    return Truth((*outages, Outage("down", down_us, 0)))


def find_truth_during(view: ClusterView, observer: NodeId, peer: NodeId, start_us: Micros, end_us: Micros) -> Truth:
    """Return the outages in a silence between two lab times, if together they cover most of it.

    A silence outlasts its outage until the next heartbeat arrives. But if the peer was running and reachable for half
    of the silence, its outages are not the explanation.
    """
    outages = []
    periods = []
    for outage in peer_outages(view, observer, peer):
        began_us = max(start_us, lab_us(view, outage.began_us))
        ended_us = min(end_us, lab_us(view, outage.ended_us)) if outage.ended_us else end_us
        if began_us < ended_us:
            outages.append(outage)
            periods.append((began_us, ended_us))
    if 2 * _measure_union_us(periods) <= end_us - start_us:
        return Truth()
    return Truth(tuple(outages))


def find_truth_since(view: ClusterView, observer: NodeId, peer: NodeId, since_us: Micros) -> Truth:
    """Return the outages that have ended since a host time."""
    outages = peer_outages(view, observer, peer)
    return Truth(tuple(outage for outage in outages if outage.ended_us >= since_us))


def _measure_union_us(periods: Sequence[tuple[Micros, Micros]]) -> Micros:
    """Return the time that the periods cover. They are ordered by their start, and may overlap."""
    total_us = 0
    covered_until_us = periods[0][0] if periods else 0
    for began_us, ended_us in periods:
        total_us += max(0, ended_us - max(began_us, covered_until_us))
        covered_until_us = max(covered_until_us, ended_us)
    return total_us
