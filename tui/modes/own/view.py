"""Derives the state of each node or server, and the run's verdict, from the cluster view."""

from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.reports.user_node_report import list_undecided
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.reported_state import ReportedState
from cluster.telemetry.event_types.servers import CANDIDATE, LEADER, UNRESPONSIVE, ServerInfo
from cluster.telemetry.event_types.traffic import NodeTraffic
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls

UNRESPONSIVE_GLYPH = "?"
# Maps a program's name to its client protocol. It is used if the server's definition has no `client` URL.
_PROTOCOL_BY_PROGRAM = {"etcd": "etcd", "redis-server": "redis", "valkey-server": "redis"}
_DISPLAY_STATE_BY_PROCESS_STATE = {"down": "dead", "paused": "paused", "starting": "starting"}


class VerdictText(NamedTuple):
    """A verdict for display. `label`, such as "PASS", is "" until a check fails or the final checks end."""

    label: str
    reason: str
    style: str


def node_noun(view: ClusterView) -> str:
    return "server" if view.servers else "node"


def find_server(view: ClusterView, node: NodeId) -> ServerInfo | None:
    return next((server for server in view.servers if server.node == node), None)


def state_of(view: ClusterView, node: NodeId) -> ReportedState:
    """Return the state that the node's newest process has reported."""
    state = view.traffic.states.get(node)
    return state if state is not None and state.epoch >= view.nodes[node].epoch else ReportedState()


def reported_number(view: ClusterView, node: NodeId, field: str) -> int | None:
    value = state_of(view, node).value(field)
    return value if type(value) is int else None


def _reported_role(view: ClusterView, node: NodeId) -> str:
    role = state_of(view, node).value("role")
    return mask_controls(role) if isinstance(role, str) else ""


def _is_running(view: ClusterView, node: NodeId) -> bool:
    return view.nodes[node].process == "up" or (view.nodes[node].process == "paused" and view.frozen)


def find_leader(view: ClusterView) -> NodeId | None:
    """Return the leader, or None. A paused or crashed node does not count."""
    if any("role" in state.fields for state in view.traffic.states.values()):
        leaders = (
            node for node in view.nodes if _is_running(view, node) and state_of(view, node).raft_role == "leader"
        )
        return max(leaders, key=lambda node: term_of(view, node) or 0, default=None)
    if not view.frozen:
        return find_running_leader(view)
    # A freeze pauses every process, but the node that led before it still counts as the leader.
    return next((term.node for term in reversed(view.leader_terms) if not term.ended_us), None)


def describe_idle_driver(view: ClusterView, node: NodeId) -> str:
    """Return "waiting" or "finished" for a driver that is down because of neither a fault nor an error, or else ""."""
    server = find_server(view, node) if view.nodes[node].process == "down" else None
    if server is None or not server.is_driver:
        return ""
    is_killed = any(
        each.fault.kind in ("crash", "stop") and node in each.fault.targets for each in view.faults.values()
    )
    last_exit = next((each for each in reversed(view.exits) if each.process == node), None)
    if is_killed or (last_exit and last_exit.exit_code != 0):
        return ""
    return "finished" if view.nodes[node].epoch else "waiting"


def display_state(view: ClusterView, node: NodeId) -> str:
    """Return "dead", "paused", "starting", `UNRESPONSIVE`, "leader", "stale", "candidate" or "follower"."""
    if describe_idle_driver(view, node):  # it is as dim as a starting node, because nothing is wrong
        return "starting"
    if not _is_running(view, node):
        return _DISPLAY_STATE_BY_PROCESS_STATE[view.nodes[node].process]
    if (role := state_of(view, node).raft_role) == "leader":
        return "leader" if term_of(view, node) == term_of(view, find_leader(view) or node) else "stale"
    if role:
        return "candidate" if role.endswith("candidate") else "follower"
    if traffic_of(view, node).role in (UNRESPONSIVE, CANDIDATE):
        return traffic_of(view, node).role
    if node == find_leader(view):
        return "leader"
    traffic = traffic_of(view, node)
    if traffic.shard and traffic.role == LEADER and node not in view.traffic.counts.stale_leaders:
        return "leader"
    # A running node that is not known to lead is shown as a follower.
    return "stale" if node in view.traffic.counts.stale_leaders else "follower"


def names_in_state(view: ClusterView, *states: str) -> list[str]:
    """Return the names of the nodes whose `display_state` is one of `states`."""
    return [view.name_of(node) for node in view.nodes if display_state(view, node) in states]


def name_state(view: ClusterView, node: NodeId) -> str:
    """Name a node's state, in its own words if it reports a role."""
    if idle := describe_idle_driver(view, node):
        return idle
    state = display_state(view, node)
    traffic = traffic_of(view, node)
    if state in ("candidate", "follower") and not traffic.role:
        return _reported_role(view, node) or ("throttled" if traffic.is_throttled else "up")
    return "down" if state == "dead" else state


def describe_state(view: ClusterView, node: NodeId) -> str:
    """Name a node's state, with its term if that is known: `leader t3`."""
    term = (traffic_of(view, node).term or None) if view.servers else term_of(view, node)
    if term is None or display_state(view, node) not in ("leader", "stale", "candidate", "follower"):
        return name_state(view, node)
    return f"{name_state(view, node)} t{term}"


def term_of(view: ClusterView, node: NodeId) -> int | None:
    """Return the term that a node has reported, or in which its messages show it to lead, or None."""
    if (reported := reported_number(view, node, "term")) is not None:
        return reported
    terms = (term.term for term in reversed(view.leader_terms) if term.node == node and not term.ended_us)
    return view.traffic.counts.stale_leaders.get(node) or next(terms, 0) or None


def traffic_of(view: ClusterView, node: NodeId) -> NodeTraffic:
    return next((each for each in view.traffic.counts.nodes if each.node == node), NodeTraffic(node))


def format_connect_command(server: ServerInfo) -> str:
    """Return a shell command that connects to a server, or "" if its protocol is unknown."""
    program = server.command.partition(" ")[0].rpartition("/")[2]
    protocol = server.client.partition("://")[0] if "://" in server.client else _PROTOCOL_BY_PROGRAM.get(program)
    if protocol is None or not server.client_address:
        return ""
    if protocol == "etcd":
        return f"etcdctl --endpoints={server.faultable_address} put greeting hello"
    if protocol == "consul":
        return f"consul members -http-addr={server.faultable_address}"
    return f"redis-cli -p {server.faultable_address.rpartition(':')[2]}"


def first_violation(view: ClusterView) -> CheckStatusChanged | None:
    return next((check for check in view.checks.values() if check.state == "violated"), None)


def describe_verdict(view: ClusterView) -> VerdictText:
    """Describe the result of the checks so far."""
    if (violation := first_violation(view)) is not None:
        return VerdictText("VIOLATION", f"{display_check(violation.check_name)}: {violation.evidence}", "bad")
    result = view.traffic.result
    if result is None:
        return VerdictText("", "no violation so far", "good")
    if result.vacuous_reason:
        return VerdictText("VACUOUS", result.vacuous_reason, "warn")
    if undecided := list_undecided(view):
        return VerdictText("UNKNOWN", f"{display_check(undecided[0].check_name)}: {undecided[0].evidence}", "warn")
    return VerdictText("PASS", "no check failed" if view.checks else "nothing was checked", "good")
