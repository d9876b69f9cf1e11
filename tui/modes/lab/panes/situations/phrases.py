"""The type of a rule, and the lookups and sentences that several rules share."""

from collections.abc import Callable

from cluster.core.types import NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.quorum import (
    cluster_status,
    count_reachable_voters,
    count_voters,
    current_leader,
    running_voters,
)
from cluster.telemetry.view import ClusterView
from tui.state import Span
from tui.widgets.drawing.node_glyphs import display_states
from tui.widgets.drawing.spans import count, join_names

Rule = Callable[[ClusterView], Span | None]
DISK_STALLED_US = 300_000  # a disk write that is pending for longer counts as stalled


def list_nodes(view: ClusterView, process: str) -> list[NodeId]:
    return [name for name, node in view.nodes.items() if node.process == process]


def list_stale_leaders(view: ClusterView) -> list[NodeId]:
    return [node for node, state in display_states(view).items() if state == "stale"]


def require_leader(view: ClusterView) -> NodeState:
    leader = current_leader(view)
    assert leader is not None, "an earlier rule matches when there is no leader"
    return leader


def describe_leader(view: ClusterView) -> str:
    """Describe the current leader and any stale leaders."""
    leader = current_leader(view)
    if leader is None:
        candidates = [node for node, state in display_states(view).items() if state == "candidate"]
        return f"No leader{f': {join_names(candidates)} is requesting votes' if len(candidates) == 1 else ''}."
    node = leader.node
    term = leader.term
    if view.nodes[node].process == "paused":
        return f"Leader {node} (term {term}) is paused."
    stale = list_stale_leaders(view)
    if stale:
        unaware = f"{join_names(stale)} {'has' if len(stale) == 1 else 'have'} not seen term {term} and cannot commit"
        return f"{join_names([node, *stale])} {'both' if len(stale) == 1 else 'all'} act as leader: {unaware}."
    return f"Leader {node} (term {term}) reaches {count_reachable_voters(view, node)} voters."


def describe_fault_tolerance(view: ClusterView) -> str:
    """Describe how many more voter failures the cluster tolerates."""
    usable = cluster_status(view).voters
    condition = "are running" if usable == count_voters(view, running_voters(view)) else "can write"
    return f"{usable} voters {condition}: {describe_spare_voters(view)}."


def describe_spare_voters(view: ClusterView) -> str:
    usable = cluster_status(view).voters
    if spare := usable.found - usable.needed:
        return f"the cluster tolerates {count(spare, 'more failure')}"
    return "one more failure stops all writes"
