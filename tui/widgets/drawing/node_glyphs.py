"""The display state of each node, and the shape and letter that represent it.

The display state combines the process state with the Raft role. "stale" is a node that still reports itself as the
leader of an older term, and "dead" is a node whose process is down.

Invariant: a state is shown by shape and letter, never by colour alone, in ASCII too.
"""

from cluster.core.types import NodeId
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.quorum import current_leader
from cluster.telemetry.queries.roster import current_members
from cluster.telemetry.view import ClusterView, NodeView

# Maps a display state to (glyph, ASCII glyph, letter).
NODE_GLYPHS = {
    "leader": ("★", "*", "L"),
    "follower": ("●", "o", "F"),
    "candidate": ("▲", "^", "C"),
    "stale": ("◆", "!", "L?"),
    "paused": ("‖", "=", "Z"),
    "dead": ("✖", "x", "X"),
    "learner": ("○", ",", "l"),
    "observer": ("○", ".", "O"),
    "starting": ("◌", "?", "…"),
}
STATE_NAMES = {state: state for state in NODE_GLYPHS} | {"stale": "stale leader", "dead": "down"}


@memoize_last
def display_states(view: ClusterView) -> dict[NodeId, str]:
    """Return the display state of every node. The process state takes precedence over the role that it reported."""
    leader = current_leader(view)
    term = leader.term if leader is not None else None
    states = {name: _display_state(node, term) for name, node in view.nodes.items()}
    for name, node in view.nodes.items():
        # In a simulation, a node outside Raft never reports a state.
        if node.state is None and node.process == "up" and name not in current_members(view):
            states[name] = "observer"
    return states


def _display_state(node: NodeView, leading_term: int | None) -> str:
    if node.process == "down":
        return "dead"
    if node.process == "paused":
        return "paused"
    if node.process == "starting" or node.state is None:
        return "starting"
    role = node.state.role
    if role == "leader":
        return "leader" if node.state.term == leading_term else "stale"
    return "candidate" if role == "precandidate" else role


def state_name(node: NodeView, state: str) -> str:
    """Return the display name of `state`. A pre-candidate has the candidate's glyph, but its own name."""
    if state == "candidate" and node.state is not None and node.state.role == "precandidate":
        return "pre-candidate"
    return STATE_NAMES[state]


def node_glyph(state: str, ascii: bool) -> str:
    return NODE_GLYPHS[state][1 if ascii else 0]
