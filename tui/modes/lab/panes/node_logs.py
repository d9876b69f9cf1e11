"""Describes the members' Raft logs as of one moment, for the panes that draw or explain them.

The built-in nodes report at different times. Side by side, their reports would show followers ahead of their leader,
and committed entries that no majority has. So a follower's log is adjusted to the time of its leader's report.
"""

from cluster.core.types import SECOND, NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.quorum import current_leader, is_running
from cluster.telemetry.queries.roster import current_members
from cluster.telemetry.queries.zones import count_in_flight
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.reducers.log_entries import names_by_index
from cluster.telemetry.view import ClusterView, NodeView
from tui.modes.lab.connectivity import faulty_links
from tui.modes.lab.panes.causes import explain_disk_problem, explain_link_problem, explain_stopped_process
from tui.widgets.drawing.node_glyphs import display_states
from tui.widgets.log_cells import NOT_REPORTED
from tui.widgets.logs_picture.comparison import Comparison, compare_logs
from tui.widgets.logs_picture.description import Log, NodeLog, Replaced

# Overwriting takes milliseconds, so the old entries stay on the screen for long enough to be read.
REPLACED_SHOWN_FOR_US = 15 * SECOND


@memoize_last
def compare_node_logs(view: ClusterView) -> Comparison:
    return compare_logs(list(describe_logs(view).values()))


@memoize_last
def describe_logs(view: ClusterView) -> dict[NodeId, NodeLog]:
    members = set(current_members(view))
    nodes = [node for name, node in view.nodes.items() if name in members]
    states = [node.state for node in nodes if node.state is not None and node.state.last_index != NOT_REPORTED]
    logs = {
        state.node: Log(state.last_index, state.log, view.nodes[state.node].entry_names or names_by_index(state))
        for state in states
    }
    commits = {state.node: max(0, state.commit) for state in states}
    if not view.has_user_nodes:  # those report each change, and their bugs must show
        for leader in (state for state in states if state.role == "leader"):
            _align_with_leader(view, leader, states, logs, commits)
    links = faulty_links(view)
    # The node from which the others need entries.
    source = current_leader(view) or max(states, key=lambda state: state.commit, default=None)
    roles = display_states(view)
    return {
        node.node: NodeLog(
            view.name_of(node.node),
            roles[node.node],
            logs.get(node.node),
            commits.get(node.node, 0),
            obstacle=explain_stopped_process(view, node.node)
            or (explain_link_problem(links, source.node, node.node) if source else "")
            or explain_disk_problem(view, node.node),
            replaced=_describe_replaced(view, node, logs.get(node.node)),
            details=_list_details(view, node.state) if view.has_user_nodes and node.state else {},
            is_pre_candidate=node.state is not None and node.state.role == "precandidate",
            in_flight=count_in_flight(view, source.node, node.node) if source else 0,
        )
        for node in nodes
    }


def _align_with_leader(
    view: ClusterView, leader: NodeState, states: list[NodeState], logs: dict[NodeId, Log], commits: dict[NodeId, int]
) -> None:
    """Update `logs` and `commits` for the leader and for the nodes in its term."""
    progress = {peer.node: peer for peer in leader.progress}
    for state in (each for each in states if each.term == leader.term and each is not leader):
        log = logs[state.node]
        is_ahead = log.last_index > logs[leader.node].last_index and log.term_at(log.last_index) == leader.term
        if state.at_us <= leader.at_us:
            peer = progress.get(state.node)
            # After an acknowledgement, the leader knows more than an older report. A probed follower may be wiped.
            is_known = peer is not None and (peer.state == "replicate" or not is_running(view.nodes[state.node]))
            if peer is not None and is_known and peer.match_index > log.last_index:
                logs[state.node] = Log(peer.match_index, leader.log)
        elif is_running(view.nodes[leader.node]):
            commits[state.node] = min(state.commit, leader.commit)
            if is_ahead:
                logs[state.node] = log._replace(last_index=leader.last_index)
        elif is_ahead:  # a stopped leader sends no report of the entries that it created last
            logs[leader.node] = log


def _describe_replaced(view: ClusterView, node: NodeView, log: Log | None) -> Replaced | None:
    overwrite = node.overwrite
    if overwrite is None or log is None or (age_us := lab_age_us(view, overwrite.at_us)) >= REPLACED_SHOWN_FOR_US:
        return None
    old = Log(overwrite.last_index, overwrite.runs, overwrite.names)
    # The last report may still have the old entries, and a faulty node may delete entries that nothing replaces.
    if log.term_at(overwrite.first_index) in (0, old.term_at(overwrite.first_index)):
        return None
    return Replaced(overwrite.first_index, old, age_us)


def _list_details(view: ClusterView, state: NodeState) -> dict[str, str]:
    return {
        "term": str(state.term or "–"),
        "commit": "–" if state.commit == NOT_REPORTED else str(state.commit),
        "vote": view.name_of(state.vote or "–"),
    }
