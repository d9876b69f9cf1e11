"""Selects the pair of nodes that the φ (failure detector) chart shows: an observer and the peer that it monitors.

Until the user selects a pair, the chart follows the latest *episode*: an outage or a false suspicion (a suspicion of a
node that is running and reachable).
"""

from collections import Counter
from typing import NamedTuple

from cluster.core.types import SECOND, Micros, NodeId, sorted_by_number
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.outages import partitioned_since
from cluster.telemetry.view import ClusterView, Connectivity, SuspicionOutcome
from tui.modes.lab.state import LabState
from tui.state import UiState

# For this long after an outage, false suspicions do not replace it on the chart.
FOLLOW_AFTER_END_US: Micros = 15 * SECOND
# False suspicions can arrive many times a second. The chart follows only the first one in each period of this length.
SWITCH_PERIOD_US: Micros = 5 * SECOND
# An outage that has ended stays for this long before an older one that lasts replaces it, so that it can be read.
_READING_TIME_US: Micros = 10 * SECOND
_FALSE_SUSPICION_US: Micros = 2 * SECOND  # how long the episode of a false suspicion lasts


class NodePair(NamedTuple):
    """A node that runs a failure detector, and the peer that it monitors."""

    observer: NodeId
    peer: NodeId


class Episode(NamedTuple):
    """An outage or a false suspicion, and the pair of nodes to chart for it. `ended_us` is 0 while it lasts."""

    began_us: Micros
    ended_us: Micros
    pair: NodePair


def selected_pair(view: ClusterView, ui: UiState) -> NodePair | None:
    """Return the pair that the chart shows, or None if the cluster has fewer than two nodes."""
    if len(view.nodes) < 2:
        return None
    state = ui.mode_state(LabState)
    if state.pinned_pair is not None and view.nodes.keys() >= set(state.pinned_pair):
        return NodePair(*state.pinned_pair)
    if not state.observer_node and (pair := most_notable_pair(view)) is not None:
        return pair
    peer = state.selected_node if state.selected_node in view.nodes else next(iter(view.nodes))
    if state.observer_node in view.nodes and state.observer_node != peer:
        return NodePair(state.observer_node, peer)
    return NodePair(default_observer(view, peer), peer)


def most_notable_pair(view: ClusterView) -> NodePair | None:
    """Return the pair of the latest episode, if there was one."""
    episode = latest_episode(view)
    return None if episode is None else episode.pair


@memoize_last
def latest_episode(view: ClusterView) -> Episode | None:
    """Return the newest outage that lasts or has just ended, or else the last outage or a later false suspicion."""
    outages = (*_latest_process_outages(view), *_latest_partition_outage(view))
    # Following every pause of a stuttering node would switch away from a lasting outage and back, twice a second.
    stuttering = _find_stuttering_nodes(view)
    current = [each for each in outages if _is_current(view, each) and each.pair.peer not in stuttering]
    if any(not each.ended_us for each in current):
        outage: Episode | None = max(current, key=lambda each: each.began_us)
    else:
        outage = max(outages, key=lambda each: (not each.ended_us, each.ended_us or each.began_us), default=None)
    since_us = 0 if outage is None else outage.ended_us + FOLLOW_AFTER_END_US
    false_suspicions = [
        verdict
        for verdict in (view.verdicts if outage is None or outage.ended_us else ())
        if verdict.outcome == SuspicionOutcome.FALSE_POSITIVE
        and verdict.at_us >= since_us
        and {verdict.observer, verdict.subject} <= view.nodes.keys()
    ]
    if first := max(false_suspicions, key=lambda verdict: verdict.at_us // SWITCH_PERIOD_US, default=None):
        pair = NodePair(first.observer, first.subject)
        return Episode(first.at_us - first.silence_us, first.at_us + _FALSE_SUSPICION_US, pair)
    if outage is None or len(view.nodes) < 2:
        return None
    observer, peer = outage.pair
    return outage._replace(pair=NodePair(observer or default_observer(view, peer), peer))


def _is_current(view: ClusterView, outage: Episode) -> bool:
    return not outage.ended_us or view.now_us - outage.ended_us < _READING_TIME_US


def default_observer(view: ClusterView, peer: NodeId) -> NodeId:
    """Return the first node other than `peer`. Prefer one that runs, does not stutter, and can reach the peer.

    Behind a partition, an observer would suspect the peer anyway, and show nothing about the peer's pause or crash.
    """
    others = sorted_by_number(node for node in view.nodes if node != peer)
    stuttering = _find_stuttering_nodes(view)

    def list_drawbacks(node: NodeId) -> tuple[bool, bool, bool]:
        is_separated = partitioned_since(view, node, peer) is not None
        return view.nodes[node].process != "up", node in stuttering, is_separated

    return min(others, key=list_drawbacks)


def _find_stuttering_nodes(view: ClusterView) -> set[NodeId]:
    """Return the nodes that were paused more than once in the last `SWITCH_PERIOD_US`."""
    pauses: Counter[NodeId] = Counter()
    for change in reversed(view.process_changes):
        if change.at_us < view.now_us - SWITCH_PERIOD_US:
            break
        if change.state == "paused":
            pauses[change.node] += 1
    return {node for node, count in pauses.items() if count > 1}


def _latest_process_outages(view: ClusterView) -> list[Episode]:
    """Return the latest pause or crash of each node. The observer is "", because any other node will do."""
    latest: dict[NodeId, tuple[Micros, Micros]] = {}
    for change in view.process_changes:
        if change.state in ("paused", "down"):
            latest[change.node] = (change.at_us, 0)
        elif change.state == "up" and change.node in latest and not latest[change.node][1]:
            latest[change.node] = (latest[change.node][0], change.at_us)
    return [Episode(*period, NodePair("", node)) for node, period in latest.items() if node in view.nodes]


def _latest_partition_outage(view: ClusterView) -> list[Episode]:
    """Return the latest partition that blocked a node's heartbeats, as a list of at most one outage."""
    ended_us = 0
    for partition in reversed(view.connectivity):
        if (pair := _find_separated_pair(view, partition)) is not None:
            return [Episode(partition.since_us, ended_us, pair)]
        ended_us = partition.since_us
    return []


def _find_separated_pair(view: ClusterView, partition: Connectivity) -> NodePair | None:
    """Return a pair in which the peer's heartbeats cannot reach the observer. Prefer observers on the largest side."""
    for observers, peers in partition.separated:
        known = [node for node in observers if node in view.nodes]
        if known and (missed := sorted_by_number(peers & view.nodes.keys())):
            running = [node for node in known if view.nodes[node].process == "up"]
            return NodePair((running or known)[0], missed[0])
    return None
