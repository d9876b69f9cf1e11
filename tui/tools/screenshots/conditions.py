"""Conditions that select the moment in a recording at which a screenshot is taken.

A *condition* is a predicate on the cluster view. The `catalog` module assigns a condition to each screenshot of a
running cluster. Fixed times would not work, because election timing differs between runs. If a run never meets the
condition, no screenshot is taken.
"""

from collections.abc import Callable, Iterable

from cluster.core.types import Micros
from cluster.telemetry.events import Event, NodeState
from cluster.telemetry.fold import fold
from cluster.telemetry.queries.quorum import current_leader
from cluster.telemetry.queries.reach import measure_reach
from cluster.telemetry.view import EMPTY, ClusterView
from tui.modes.lab.panes.suspicion import current_reports
from tui.widgets.drawing.node_glyphs import display_states

Condition = Callable[[ClusterView], bool]

_WRITES_MIN = 5  # a leader's first entries can commit while most clients still wait for its predecessor


def view_when(events: Iterable[Event], condition: Condition, delay_us: Micros = 0) -> ClusterView | None:
    """Return the view `delay_us` after `condition` first holds, or None if it never holds.

    If the recording ends during the delay, return its last view.
    """
    view = EMPTY
    until_us = -1
    for event in events:
        if until_us >= 0 and event.at_us > until_us:
            return view
        view = fold(view, event)
        if until_us < 0 and condition(view):
            until_us = view.now_us + delay_us
    return view if until_us >= 0 else None


def is_healthy(view: ClusterView) -> bool:
    """Check that all nodes are up, there is a leader, and the charts have enough samples."""
    states = set(display_states(view).values())
    return "leader" in states and states <= {"leader", "follower", "observer"} and len(view.series) >= 16


def has_detected_partition(view: ClusterView) -> bool:
    """Check for a partition with a leader, in which no node still sees a node on another side as alive."""
    if len(view.sides) < 2 or "leader" not in display_states(view).values():
        return False
    return not any(
        peer.alive and view.nodes[peer.node].side != view.nodes[state.node].side
        for state in current_reports(view)
        for peer in state.peer_statuses
    )


def has_failed_over(view: ClusterView) -> bool:
    """Check for a detected partition in which the clients write to a new leader."""
    return _find_new_leader(view) is not None and has_detected_partition(view)


def has_conflicting_entries(view: ClusterView) -> bool:
    """Check for a partition in which a new leader has committed an entry where another node has an older one."""
    leader = _find_new_leader(view)
    if len(view.sides) < 2 or leader is None:
        return False
    states = (node.state for node in view.nodes.values() if node.state and node.state.log)
    return any(state.log[-1].term < leader.term and state.last_index >= leader.log[-1].first_index for state in states)


def _find_new_leader(view: ClusterView) -> NodeState | None:
    """Return the state of a successor of the first leader, once it has committed the clients' writes."""
    leader = current_leader(view)
    if leader is None or leader.term == 1 or not leader.log or leader.log[-1].term != leader.term:
        return None
    return leader if leader.commit - leader.log[-1].first_index >= _WRITES_MIN else None


def rumour_stopped_by_partition(view: ClusterView) -> bool:
    """Check that the latest rumour reached every running node on one side of a detected partition, and no others."""
    if not view.rumours or not has_detected_partition(view):
        return False
    informed = set(measure_reach(view, view.rumours[-1]).holders)
    up = {name for name, node in view.nodes.items() if node.process == "up"}
    return any(informed == set(side) & up for side in view.sides)


def has_many_faults(view: ClusterView) -> bool:
    """Check for at least four active faults and two past faults."""
    return len(view.faults) >= 4 and len(view.past_faults) >= 2


def fault_has_ended(view: ClusterView) -> bool:
    return bool(view.past_faults)
