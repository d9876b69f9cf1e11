"""Failure detector values from node reports, cached per report and shared between panes."""

from __future__ import annotations

from cluster.core.types import NodeId
from cluster.telemetry.events import Belief, NodeState
from cluster.telemetry.memoize import memoize_last_per_node
from cluster.telemetry.view import ClusterView

NO_EVIDENCE = -1
# Below this φ, in tenths, no upcoming suspicion is shown.
NOTABLE = 5


def reports(view: ClusterView) -> list[NodeState]:
    """Return the latest report of each running node. Reports of paused or crashed nodes are out of date."""
    return [node.state for node in view.nodes.values() if node.process == "up" and node.state is not None]


@memoize_last_per_node
def phi_tenths(state: NodeState, subjects: tuple[NodeId, ...]) -> tuple[int, ...]:
    """Return the reported φ of each subject, in tenths, or `NO_EVIDENCE`."""
    known = {belief.node: belief.phi_tenths for belief in state.beliefs}
    return tuple([known.get(subject, NO_EVIDENCE) for subject in subjects])


@memoize_last_per_node
def most_suspected(state: NodeState) -> tuple[int, NodeId]:
    """Return the highest φ in tenths and the first peer that has it, or (0, "")."""
    best = (0, "")
    for belief in state.beliefs:
        if belief.phi_tenths > best[0]:
            best = (belief.phi_tenths, belief.node)
    return best


@memoize_last_per_node
def convicted(state: NodeState) -> tuple[NodeId, ...]:
    """Return the peers that the node has marked down."""
    return tuple([belief.node for belief in state.beliefs if belief.phi_tenths >= 0 and not belief.countdown_us])


@memoize_last_per_node
def suspected(state: NodeState) -> tuple[Belief, ...]:
    """Return the peers that the node will mark down if they stay silent."""
    return tuple([belief for belief in state.beliefs if belief.phi_tenths >= NOTABLE and belief.countdown_us > 0])
