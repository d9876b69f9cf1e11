"""Computes when a node was really paused, down or unreachable, as opposed to when its peers suspected it.

`ClusterView` keeps a bounded history of process changes and partitions. `peer_outages` turns that history into periods
for one pair of nodes. A chart can then show why one node (the observer) received no heartbeats from the other (the
peer).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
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
    return replace(view, process_changes=changes[-PROCESS_CHANGES_MAX:])


def with_connectivity(view: ClusterView, at_us: Micros) -> ClusterView:
    """Append the view's current connectivity to its history, unless it is unchanged."""
    blocked = {(link.source, link.target) for link in view.plan.links if link.cut}
    outgoing = Counter(source for source, _ in blocked)
    incoming = Counter(target for _, target in blocked)
    peers = max(1, len(view.nodes) - 1)
    current = Connectivity(
        at_us,
        view.sides,
        cannot_send=tuple(node for node in view.nodes if outgoing[node] >= peers),
        cannot_receive=tuple(node for node in view.nodes if incoming[node] >= peers),
    )
    if view.partitions and replace(view.partitions[-1], since_us=at_us) == current:
        return view
    return replace(view, partitions=(*view.partitions, current)[-PARTITIONS_MAX:])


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
        (partition.since_us, "partitioned" if _blocks_heartbeats(partition, observer, peer) else "")
        for partition in view.partitions
    ]
    return sorted([*process_outages(view, peer), *_to_periods(connectivity)], key=lambda outage: outage.began_us)


def _blocks_heartbeats(partition: Connectivity, observer: NodeId, peer: NodeId) -> bool:
    """Return whether no heartbeat of `peer` can reach `observer`, either directly or through other nodes."""
    if peer in partition.cannot_send or observer in partition.cannot_receive:
        return True
    sides = [side for side in partition.sides if observer in side or peer in side]
    return len(sides) > 1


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
