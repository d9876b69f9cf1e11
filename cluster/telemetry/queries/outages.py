"""Computes when a node was really paused, down or unreachable, as opposed to when its peers suspected it.

`ClusterView` keeps a bounded history of process changes and partitions. `peer_outages` turns that history into periods
for one pair of nodes. A chart can then show why one node (the observer) received no heartbeats from the other (the
peer).
"""

from collections.abc import Iterable
from itertools import takewhile

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry.queries.reachability import find_blocked_peers, find_unreachable, list_blocked_links
from cluster.telemetry.view import PARTITIONS_MAX, PROCESS_CHANGES_MAX, ClusterView, Connectivity, ProcessChange


class Outage(msgspec.Struct, frozen=True):
    """A period in which a node was "paused", "down" or "partitioned" (`kind`).

    Times are on the host's monotonic clock. `ended_us` is 0 until the outage ends.
    """

    kind: str
    began_us: Micros
    ended_us: Micros


def with_process_change(view: ClusterView, at_us: Micros, node: NodeId, state: str) -> ClusterView:
    changes = (*view.process_changes, ProcessChange(at_us, node, state))
    return with_connectivity(replace(view, process_changes=changes[-PROCESS_CHANGES_MAX:]), at_us)  # it may be a relay


def with_connectivity(view: ClusterView, at_us: Micros) -> ClusterView:
    """Append the view's current connectivity to its history, unless it is unchanged."""
    blocked = find_blocked_peers(list_blocked_links(view))
    cuts = [blocked] if blocked else []
    stopped = {name for name, node in view.nodes.items() if node.process in ("paused", "down")}
    groups: dict[frozenset[NodeId], tuple[NodeId, ...]] = {}
    for node in view.nodes if cuts else ():
        if peers := find_unreachable(view, node, cuts, stopped):
            groups[peers] = (*groups.get(peers, ()), node)
    separated = tuple((groups[peers], peers) for peers in sorted(groups, key=lambda peers: -len(groups[peers])))
    if separated == (view.connectivity[-1].separated if view.connectivity else ()):
        return view
    return replace(view, connectivity=(*view.connectivity, Connectivity(at_us, separated))[-PARTITIONS_MAX:])


def partitioned_since(view: ClusterView, observer: NodeId, peer: NodeId) -> Micros | None:
    """Return since when `peer` has been unable to reach `observer`, or None if it can."""
    periods = takewhile(lambda each: each.separates(observer, peer), reversed(view.connectivity))
    return min((each.since_us for each in periods), default=None)


def process_outages(view: ClusterView, node: NodeId) -> list[Outage]:
    """Return the periods in which the node was paused or down, oldest first. A restarting node counts as down."""
    states = [
        (change.at_us, "" if change.state == "up" else change.state)
        for change in view.process_changes
        if change.node == node and change.state != "starting"
    ]
    known = view.nodes.get(node)
    if not states and known is not None and known.process in ("paused", "down"):  # older than the history
        states.append((known.since_us, known.process))
    return _to_periods(states)


def peer_outages(view: ClusterView, observer: NodeId, peer: NodeId) -> list[Outage]:
    """Return the periods in which `peer` was paused, down or unable to reach `observer`, ordered by their start."""
    connectivity = [
        (each.since_us, "partitioned" if each.separates(observer, peer) else "") for each in view.connectivity
    ]
    return sorted([*process_outages(view, peer), *_to_periods(connectivity)], key=lambda outage: outage.began_us)


def _to_periods(states: Iterable[tuple[Micros, str]]) -> list[Outage]:
    """Turn (time, kind) changes into periods. The kind "" means healthy."""
    periods: list[Outage] = []
    current = ""
    for at_us, kind in states:
        if kind == current:
            continue
        if current:
            periods[-1] = replace(periods[-1], ended_us=at_us)
        if kind:
            periods.append(Outage(kind, at_us, 0))
        current = kind
    return periods
