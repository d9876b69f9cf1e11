"""Describes the real servers in a lab, such as etcd or Redis: their states, and the commands to connect to them."""

from __future__ import annotations

from cluster.core.types import NodeId
from cluster.telemetry.servers import UNRESPONSIVE, ServerInfo
from cluster.telemetry.view import ClusterView
from tui.modes.own.view import display_state, traffic_of

UNRESPONSIVE_GLYPH = "?"
# Maps a program's name to its client protocol. It is used if the server's definition has no `client` URL.
_PROTOCOL_BY_PROGRAM = {"etcd": "etcd", "redis-server": "redis", "valkey-server": "redis"}


def find_server(view: ClusterView, node: NodeId) -> ServerInfo | None:
    return next((server for server in view.servers if server.node == node), None)


def server_state(view: ClusterView, node: NodeId) -> str:
    """Return a server's display state: the constant `UNRESPONSIVE`, or a key of `node_glyphs.NODE_GLYPHS`.

    A running server that is not the leader is a "follower".
    """
    state = display_state(view, node)
    is_running = state in ("leader", "stale", "follower")
    return UNRESPONSIVE if is_running and traffic_of(view, node).role == UNRESPONSIVE else state


def servers_in_state(view: ClusterView, *states: str) -> list[str]:
    """Return the names of the servers whose `server_state` is one of `states`."""
    return [server.name for server in view.servers if server_state(view, server.node) in states]


def describe_server_state(view: ClusterView, node: NodeId) -> str:
    """Format a server's state and the Raft term that it last reported, such as `follower t3`."""
    state = server_state(view, node)
    traffic = traffic_of(view, node)
    if state == "follower" and not traffic.role:
        return "up"
    if state in ("leader", "stale", "follower") and traffic.term:
        return f"{state} t{traffic.term}"
    return "down" if state == "dead" else state


def format_connect_command(server: ServerInfo) -> str:
    """Return a shell command that connects to a server, or "" if its protocol is unknown."""
    program = server.command.partition(" ")[0].rpartition("/")[2]
    protocol = server.client.partition("://")[0] if "://" in server.client else _PROTOCOL_BY_PROGRAM.get(program)
    if protocol is None or not server.client_address:
        return ""
    if protocol == "etcd":
        return f"etcdctl --endpoints={server.client_address} put greeting hello"
    return f"redis-cli -p {server.client_address.rpartition(':')[2]}"
