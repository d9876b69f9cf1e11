"""Describes a lab of user-supplied nodes, for the client that prints plain lines of text."""

from collections.abc import Hashable

from cluster.core.types import NodeId
from cluster.telemetry.events import PeerState
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.plain_text import spell_out_symbols, with_full_stop
from tui.modes.own import view as own_view
from tui.modes.own.panes.narrator import narrate
from tui.modes.own.view import display_state, find_leader, find_server, first_violation, traffic_of
from tui.widgets.drawing.spans import count

_STATE_DESCRIPTIONS = {"follower": "running", "leader": "the leader", "stale": "a stale leader", "dead": "down"}


def identify_state(view: ClusterView) -> Hashable:
    """Return a key for detecting state changes, such as a new leader or fault. Counters do not affect it."""
    return (
        view.traffic.phase,
        view.frozen,
        view.closed,
        find_leader(view),
        tuple(view.faults),
        tuple(node.process for node in view.nodes.values()),
        bool(view.traffic.held),
        first_violation(view) is not None,
    )


def describe_state(view: ClusterView) -> str:
    """Return the dashboard's one-sentence summary of the lab's state, as plain text."""
    return spell_out_symbols(with_full_stop(narrate(view).text))


def describe_status(view: ClusterView) -> list[str]:
    """Return the one-sentence summary, followed by the counts of running nodes and successful operations."""
    running = sum(node.process == "up" for node in view.nodes.values())
    lines = [describe_state(view), f"{running} of {count(len(view.nodes), 'node')} running."]
    if view.ops is not None:
        lines.append(f"{view.ops.ok} of {count(view.ops.invoked, 'operation')} succeeded.")
    return lines


def describe_nodes(view: ClusterView) -> list[str]:
    return [describe_node(view, node) for node in view.nodes]


def describe_node(view: ClusterView, node: NodeId) -> str:
    if (server := find_server(view, node)) is not None:
        address = f", client address {server.client_address}" if server.client_address else ""
        return (
            f"{server.name} ({node}): {own_view.describe_state(view, node)}{address}.{_describe_opinions(view, node)}"
        )
    state = display_state(view, node)
    counts = traffic_of(view, node)
    messages = f"{count(counts.sent, 'message')} sent, {counts.received} received, {counts.unread} unread"
    return f"{node} is {_STATE_DESCRIPTIONS.get(state, state)}: {messages}."


def _describe_opinions(view: ClusterView, node: NodeId) -> str:
    observer = view.nodes[node]
    causes = observer.suspects or {}
    text = ""
    for state in (PeerState.SUSPECT, PeerState.FAILED):
        peers = [peer for peer, opinion in observer.opinions.items() if opinion.state is state]
        if peers:
            names = ", ".join(f"{view.name_of(peer)} ({display_cause(causes.get(peer))})" for peer in peers)
            text += f" {state.capitalize()}: {names}."
    return text
