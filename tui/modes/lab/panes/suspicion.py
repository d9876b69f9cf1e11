"""Failure detector values from node reports, cached per report and shared between the lab panes.

Values of φ are integers in tenths: 85 means φ = 8.5.
"""

from cluster.core.types import NodeId
from cluster.telemetry.events import NodeState, PeerStatus
from cluster.telemetry.queries.memoize import memoize_last_per_node
from cluster.telemetry.view import ClusterView

NO_EVIDENCE = -1  # in place of a φ value: the node has no data about the peer
# The lowest φ, in tenths, at which a peer counts as near conviction.
NOTABLE_PHI_TENTHS = 5


def current_reports(view: ClusterView) -> list[NodeState]:
    """Return the latest report of each running node. Reports of paused or crashed nodes are out of date."""
    return [node.state for node in view.nodes.values() if node.process == "up" and node.state is not None]


@memoize_last_per_node
def reported_phi_tenths(state: NodeState, subjects: tuple[NodeId, ...]) -> tuple[int, ...]:
    """Return the reported φ of each subject, in tenths, or `NO_EVIDENCE`."""
    phi_by_peer = {belief.node: belief.phi_tenths for belief in state.peer_statuses}
    return tuple([phi_by_peer.get(subject, NO_EVIDENCE) for subject in subjects])


@memoize_last_per_node
def convicted_peers(state: NodeState) -> tuple[NodeId, ...]:
    """Return the peers that the node has marked down."""
    return tuple([belief.node for belief in state.peer_statuses if belief.phi_tenths >= 0 and not belief.countdown_us])


@memoize_last_per_node
def peers_near_conviction(state: NodeState) -> tuple[PeerStatus, ...]:
    """Return the peers that have reached `NOTABLE_PHI_TENTHS` and will be marked down if they stay silent."""
    return tuple(
        [
            belief
            for belief in state.peer_statuses
            if belief.phi_tenths >= NOTABLE_PHI_TENTHS and belief.countdown_us > 0
        ]
    )


def name_phi(*, ascii: bool) -> str:
    return "phi" if ascii else "φ"


def format_phi(phi_tenths: int) -> str:
    """Format φ as `0.3`, `12` or `99+`, or as a dash if there is no evidence."""
    if phi_tenths < 0:
        return "-"
    return f"{phi_tenths / 10:.1f}" if phi_tenths < 100 else f"{phi_tenths // 10}" if phi_tenths < 990 else "99+"
