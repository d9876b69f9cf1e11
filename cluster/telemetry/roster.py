"""Builds the roster against which command targets such as `leader` are resolved.

The supervisor and the dashboard's preview both use it, so they agree on the targets. `leader` is the running node with
the highest term that claims leadership, never a paused or crashed one.
"""

from __future__ import annotations

from cluster.commands.roster import Roster
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.quorum import faulty_disks
from cluster.telemetry.view import ClusterView

STALE_OBSERVER_US: Micros = 2 * SECOND


def build_roster(view: ClusterView, draw: int = 0) -> Roster:
    """Build the roster. `draw` selects the node for `any`; the supervisor samples it from the lab's seed."""
    return Roster(
        nodes=view.lab.nodes if view.lab else (),
        voters=view.lab.voters if view.lab else (),
        down=tuple(node for node, known in view.nodes.items() if known.process == "down"),
        paused=tuple(node for node, known in view.nodes.items() if known.process == "paused"),
        leader=leader_of(view),
        faults=tuple(view.faults),
        severed=tuple((link.source, link.target) for link in view.plan.links if link.cut),
        diskless=tuple(faulty_disks(view)),
        draw=draw,
    )


def leader_of(view: ClusterView) -> NodeId | None:
    """Return the running leader with the highest term, using periodic states in case a role change was lost."""
    running = {node for node, known in view.nodes.items() if known.process == "up"}
    claims = [(reign.term, reign.node) for reign in view.reigns if not reign.ended_us and reign.node in running]
    # A node's last state may predate its report of stepping down.
    over = {(reign.term, reign.node): reign.ended_us for reign in view.reigns if reign.ended_us}
    for node in sorted(running):
        state = view.nodes[node].state
        if state is not None and state.role == Role.LEADER and state.at_us > over.get((state.term, node), -1):
            claims.append((state.term, node))
    return max(claims, default=(0, None))[1]


def observers(view: ClusterView) -> list[NodeId]:
    """Return the running nodes whose last state is recent enough to count."""
    return [
        name
        for name, node in view.nodes.items()
        if node.process == "up" and node.state is not None and view.now_us - node.state.at_us <= STALE_OBSERVER_US
    ]
