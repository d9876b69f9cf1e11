"""Builds the `Overview` of user-supplied nodes or servers, from whatever they report."""

from cluster.core.types import NodeId
from cluster.scripts.expectation import WRITES_STOPPED_US
from cluster.telemetry.event_types.servers import UNRESPONSIVE
from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.telemetry.reducers.freeze import lab_age_us, lab_duration_us
from cluster.telemetry.reducers.spreads import find_origin
from cluster.telemetry.view import ClusterView
from tui.modes.lab.overview import Overview, Spread, Suspicion
from tui.modes.own.node_states import with_node_states
from tui.modes.own.panes.spread import selected_value
from tui.modes.own.view import display_state, term_of, traffic_of
from tui.state import UiState


def build_overview(view: ClusterView, ui: UiState) -> Overview:
    states = {node: display_state(view, node) for node in view.nodes}
    terms = {node: traffic_of(view, node).term or term_of(view, node) for node in view.nodes}
    reports_roles = any("role" in state.fields for state in view.traffic.states.values())
    return Overview(
        # An unresponsive server and a starting one are both "not ready".
        states={node: "starting" if state == UNRESPONSIVE else state for node, state in states.items()},
        terms={node: term for node, term in terms.items() if term},
        suspicions=_collect_suspicions(view, states),
        spread=_describe_value(view, ui),
        write_problem=_find_write_problem(view, states),
        has_roles=reports_roles or bool(view.leader_terms) or any(server.has_role for server in view.servers),
        has_detector=view.has_members_probe or any(node.suspects is not None for node in view.nodes.values()),
        has_gossip=view.lab is not None and view.lab.workload == "broadcast",
    )


def _collect_suspicions(view: ClusterView, states: dict[NodeId, str]) -> dict[NodeId, Suspicion] | None:
    opinions: dict[NodeId, dict[NodeId, bool]] = {node: {} for node in view.nodes}
    for observer, node in with_node_states(view).nodes.items():
        if node.state is not None and states[observer] not in ("paused", "dead"):
            for status in node.state.peer_statuses:
                if status.node in opinions and status.node != observer:
                    opinions[status.node][observer] = status.alive
    if not any(opinions.values()):
        return None
    return {
        peer: Suspicion([observer for observer, is_alive in by_observer.items() if not is_alive], len(by_observer))
        for peer, by_observer in opinions.items()
        if not all(by_observer.values())
    }


def _describe_value(view: ClusterView, ui: UiState) -> Spread | None:
    if (value := selected_value(view, ui)) is None:
        return None
    spread = view.traffic.spreads.by_value[value]
    origin, request = find_origin(spread)
    receipts = {
        node: ("" if node == origin else receipt.sender, lab_duration_us(view, request.at_us, receipt.at_us))
        for node, receipt in spread.items()
    }
    return Spread("value", str(value), receipts, tuple(node for node in view.nodes if node not in spread))


def _find_write_problem(view: ClusterView, states: dict[NodeId, str]) -> str:
    """Report only what is observed, because the nodes' protocol, and so their quorum, is unknown."""
    if states and all(state in ("paused", "dead") for state in states.values()):
        return "nothing is running"
    if view.traffic.phase != PHASE_RUNNING:
        return ""
    if view.story.outage_cause is not None:
        return "no request succeeds"
    # Servers can go on serving reads, as a replica or with a full disk.
    servers = view.traffic.counts.nodes
    written_us = max((each.written_us for each in servers), default=0)
    attempts_us = [each.unwritten_since_us for each in servers if each.unwritten_since_us > written_us]
    is_failing = bool(attempts_us) and lab_age_us(view, min(attempts_us)) >= WRITES_STOPPED_US
    return "writes get no acknowledgement" if is_failing else ""
