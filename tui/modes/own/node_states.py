"""Presents the state that user-supplied nodes report to the panes of the built-in lab, which read a `NodeState`.

The result is only for those panes. In the view itself, commands and metrics would take its blank fields for facts.
"""

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.telemetry.event_types.reported_state import BLANK_NODE_STATE
from cluster.telemetry.events import NodeState, PeerState, PeerStatus
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.view import ClusterView
from tui.modes.own.view import display_state, reported_number, state_of, term_of
from tui.widgets.log_cells import NOT_REPORTED

# The matrix shades a peer by its φ. These select the lightest and the darkest shade, and are never printed.
_TRUSTED = PeerStatus("", phi_tenths=0, alive=True, generation=0, heartbeat=0, version=0, countdown_us=-1)
_SUSPECTED = replace(_TRUSTED, phi_tenths=999, alive=False, countdown_us=0)
_STATUS_BY_STATE = {
    PeerState.ALIVE: _TRUSTED,
    PeerState.SUSPECT: replace(_SUSPECTED, phi_tenths=55),  # a middle shade
    PeerState.FAILED: _SUSPECTED,
}


@memoize_last
def with_node_states(view: ClusterView) -> ClusterView:
    return replace(
        view, nodes={name: replace(node, state=_build_state(view, name)) for name, node in view.nodes.items()}
    )


def _build_state(view: ClusterView, node: NodeId) -> NodeState:
    reported = state_of(view, node)
    role = display_state(view, node)
    commit = reported_number(view, node, "commit")
    vote = reported.value("voted_for")
    return replace(
        BLANK_NODE_STATE,
        node=node,
        at_us=view.now_us,
        role={"leader": "leader", "stale": "leader", "candidate": "candidate"}.get(role, "follower"),
        term=term_of(view, node) or 0,
        vote=vote if isinstance(vote, str) else None,
        commit=NOT_REPORTED if commit is None else commit,
        last_index=NOT_REPORTED if reported.log is None else reported.log.last_index,
        log=() if reported.log is None else reported.log.runs,
        peer_statuses=_list_peer_statuses(view, node),
    )


def _list_peer_statuses(view: ClusterView, node: NodeId) -> tuple[PeerStatus, ...]:
    if view.servers:
        opinions = view.nodes[node].opinions
        return tuple(replace(_STATUS_BY_STATE[opinion.state], node=peer) for peer, opinion in opinions.items())
    suspects = view.nodes[node].suspects
    peers = () if suspects is None else [peer for peer in view.nodes if peer != node]
    return tuple(replace(_SUSPECTED if peer in (suspects or ()) else _TRUSTED, node=peer) for peer in peers)
