"""What one node's report says of the others: read once for each report, however many panes and frames ask.

Law 1: of every running node; a paused or dead one's last words are no suspicion of now.
"""

from __future__ import annotations

from cluster.core.types import NodeId
from cluster.telemetry.events import Belief, NodeState
from cluster.telemetry.last_answer import keeps_last_answer_per_node
from cluster.telemetry.view import ClusterView

NO_EVIDENCE = -1
# φ in tenths, below which nobody is about to be convicted.
NOTABLE = 5


def reports(view: ClusterView) -> list[NodeState]:
    """The newest of every running node."""
    return [node.state for node in view.nodes.values() if node.process == "up" and node.state is not None]


@keeps_last_answer_per_node
def phi_tenths(state: NodeState, subjects: tuple[NodeId, ...]) -> tuple[int, ...]:
    """φ of each of these."""
    known = {belief.node: belief.phi_tenths for belief in state.beliefs}
    return tuple([known.get(subject, NO_EVIDENCE) for subject in subjects])


@keeps_last_answer_per_node
def most_suspected(state: NodeState) -> tuple[int, NodeId]:
    """The highest φ and whose it is; of equal ones the first. (0, "") when there is none."""
    best = (0, "")
    for belief in state.beliefs:
        if belief.phi_tenths > best[0]:
            best = (belief.phi_tenths, belief.node)
    return best


@keeps_last_answer_per_node
def convicted(state: NodeState) -> tuple[NodeId, ...]:
    """Whom it holds for dead."""
    return tuple([belief.node for belief in state.beliefs if belief.phi_tenths >= 0 and not belief.countdown_us])


@keeps_last_answer_per_node
def suspected(state: NodeState) -> tuple[Belief, ...]:
    """Those whom it will convict if their silence goes on."""
    return tuple([belief for belief in state.beliefs if belief.phi_tenths >= NOTABLE and belief.countdown_us > 0])
