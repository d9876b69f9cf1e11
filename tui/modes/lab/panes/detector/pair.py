"""Selects the pair of nodes that the φ (failure detector) chart shows: an observer and the peer that it monitors.

Until the user selects a pair, the chart follows the newest outage (a pause, crash or partition) or false suspicion (a
suspicion of a node that is running and reachable).
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.types import SECOND, Micros, NodeId, sorted_by_number
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.memoize import memoize_last
from cluster.telemetry.view import ClusterView, Connectivity, SuspicionOutcome
from tui.modes.lab.state import LabState
from tui.state import UiState

# How long the chart stays on an outage or a false suspicion after it has ended.
FOLLOW_AFTER_END_US: Micros = 15 * SECOND
# False suspicions can arrive many times a second. The chart follows only the first one in each period of this length.
SWITCH_PERIOD_US: Micros = 5 * SECOND


class NodePair(NamedTuple):
    """A node that runs a failure detector, and the peer that it monitors."""

    observer: NodeId
    peer: NodeId


def selected_pair(view: ClusterView, ui: UiState) -> NodePair | None:
    """Return the pair that the chart shows, or None if the cluster has fewer than two nodes."""
    if len(view.nodes) < 2:
        return None
    state = ui.mode_state(LabState)
    if not state.observer_node and (pair := most_notable_pair(view)) is not None:
        return pair
    peer = state.selected_node if state.selected_node in view.nodes else next(iter(view.nodes))
    if state.observer_node in view.nodes and state.observer_node != peer:
        return NodePair(state.observer_node, peer)
    return NodePair(default_observer(view, peer), peer)


@memoize_last
def most_notable_pair(view: ClusterView) -> NodePair | None:
    """Return the pair for the newest outage or, without one, for a recent false suspicion. Otherwise return None."""
    since_us = lab_us(view, view.now_us) - FOLLOW_AFTER_END_US
    outages = [
        (not ended_us, began_us, pair)
        for began_us, ended_us, pair in (*_latest_process_outages(view), *_latest_partition_outage(view))
        if not ended_us or lab_us(view, ended_us) >= since_us
    ]
    if outages:
        _, _, (observer, peer) = max(outages, key=lambda outage: outage[:2])
        return NodePair(observer or default_observer(view, peer), peer)
    false_suspicions = [
        verdict
        for verdict in view.verdicts
        if verdict.outcome == SuspicionOutcome.FALSE_POSITIVE
        and lab_us(view, verdict.at_us) >= since_us
        and {verdict.observer, verdict.subject} <= view.nodes.keys()
    ]
    first = max(false_suspicions, key=lambda verdict: verdict.at_us // SWITCH_PERIOD_US, default=None)
    return None if first is None else NodePair(first.observer, first.subject)


def default_observer(view: ClusterView, peer: NodeId) -> NodeId:
    """Return the first running node other than `peer`, or the first other node if none is running."""
    others = sorted_by_number(node for node in view.nodes if node != peer)
    return next((node for node in others if view.nodes[node].process == "up"), others[0])


class _Outage(NamedTuple):
    """An outage, and the pair of nodes to chart for it.

    `ended_us` is 0 while the outage lasts. `pair.observer` is "" if any node other than the peer can be the observer.
    """

    began_us: Micros
    ended_us: Micros
    pair: NodePair


def _latest_process_outages(view: ClusterView) -> list[_Outage]:
    """Return the latest pause or crash of each node."""
    latest: dict[NodeId, tuple[Micros, Micros]] = {}
    for change in view.process_changes:
        if change.state in ("paused", "down"):
            latest[change.node] = (change.at_us, 0)
        elif change.state == "up" and change.node in latest and not latest[change.node][1]:
            latest[change.node] = (latest[change.node][0], change.at_us)
    return [_Outage(*period, NodePair("", node)) for node, period in latest.items() if node in view.nodes]


def _latest_partition_outage(view: ClusterView) -> list[_Outage]:
    """Return the latest partition that blocked a node's heartbeats, as a list of at most one outage."""
    ended_us = 0
    for partition in reversed(view.partitions):
        if (pair := _find_separated_pair(view, partition)) is not None:
            return [_Outage(partition.since_us, ended_us, pair)]
        ended_us = partition.since_us
    return []


def _find_separated_pair(view: ClusterView, partition: Connectivity) -> NodePair | None:
    """Return a pair in which the peer's heartbeats cannot reach the observer. Prefer observers on the largest side."""
    sides = [known for side in partition.sides if (known := [node for node in side if node in view.nodes])]
    if len(sides) > 1:
        running = [node for node in sides[0] if view.nodes[node].process == "up"]
        return NodePair((running or sides[0])[0], sides[-1][0])
    if senders := [node for node in partition.cannot_send if node in view.nodes]:
        return NodePair("", senders[0])
    if receivers := [node for node in partition.cannot_receive if node in view.nodes]:
        return NodePair(receivers[0], default_observer(view, receivers[0]))
    return None
