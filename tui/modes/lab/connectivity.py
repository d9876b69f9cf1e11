"""Derives partition sides, link faults and elapsed times for the panes that show a lab.

The actual state of processes, links and sides comes from the supervisor. Roles and terms come from the status report
that each node last sent (`NodeState`).
"""

from collections.abc import Iterable

from msgspec.structs import replace

from cluster.commands.roster import Pair
from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.faults.plan import LinkFault
from cluster.telemetry.events import FaultBegan, NodeState
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.quorum import current_leader
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.view import ClusterView, NodeView
from tui.widgets.log_cells import NOT_REPORTED

SIDE_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"


def side_letter(side: int) -> str:
    """Return the letter of a partition side: "A" for 0, and "Z" for 25 and above."""
    return SIDE_LETTERS[min(side, len(SIDE_LETTERS) - 1)]


def highest_term(view: ClusterView) -> int:
    """Return the highest Raft term that any node has reported."""
    return max((node.state.term for node in view.nodes.values() if node.state is not None), default=0)


@memoize_last
def with_current_leader_commit(view: ClusterView) -> ClusterView:
    """Return the view with the leader's commit index raised to what its followers have reported since.

    A follower learns the commit index from its leader. Side by side, its newer report would look like a Raft bug.
    """
    leader = current_leader(view)
    if leader is None or NOT_REPORTED in (leader.commit, leader.last_index):
        return view
    reports = (node.state for node in view.nodes.values() if node.state is not None)
    newer = (
        each for each in reports if each.at_us > leader.at_us and (each.term, each.leader) == (leader.term, leader.node)
    )
    commit = max((each.commit for each in newer), default=0)
    if commit <= leader.commit:
        return view
    state = replace(leader, commit=commit, last_index=max(commit, leader.last_index))
    return replace(view, nodes={**view.nodes, leader.node: replace(view.nodes[leader.node], state=state)})


def faulty_links(view: ClusterView) -> dict[Pair, LinkFault]:
    """Map (source, target) to the fault on that direction. Healthy links are absent."""
    return {(link.source, link.target): link for link in view.plan.links}


def is_partitioned(view: ClusterView) -> bool:
    return len(view.sides) > 1


def sorted_by_side(view: ClusterView, nodes: Iterable[NodeId]) -> list[NodeId]:
    """Sort nodes by partition side, then by number."""
    return sorted(sorted_by_number(nodes), key=lambda node: view.nodes[node].side)


def report_age_us(view: ClusterView, state: NodeState) -> Micros:
    """Return the age of a node's report in lab time.

    A report contains elapsed times, such as the time since a peer last responded, as of when it was sent. Add the
    result to such a time to bring it up to date.
    """
    return max(0, round((view.now_us - state.at_us) * view.plan.pace))


def fault_remaining_us(view: ClusterView, fault: FaultBegan) -> Micros:
    """Return the lab time until a fault expires."""
    return max(0, round((fault.until_us - view.now_us) * view.plan.pace))


def time_in_process_state_us(view: ClusterView, node: NodeView) -> Micros:
    """Return how long the process has been in its current state."""
    return lab_age_us(view, node.since_us)
