"""Tracks which side of a network partition each node is on, and how many messages were dropped between the sides.

The sides are stored in the `ClusterView`, the cluster state that the dashboard displays.

Each node reports its total of dropped messages since its process started. To count only the current partition's drops,
this module subtracts the totals from when that partition began.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.view import ClusterView, NodeView


def apply_sides(view: ClusterView, sides: tuple[tuple[NodeId, ...], ...]) -> ClusterView:
    """Return the view with the given sides. If they differ from the previous grouping, reset the drop counts."""
    if view.forgotten:
        sides = tuple(filter(None, (tuple(node for node in side if node in view.nodes) for side in sides)))
    if set(map(frozenset, sides)) == set(map(frozenset, view.sides)):
        return replace(view, sides=sides, nodes=_assign_sides(view.nodes, sides))
    counted = {
        name: replace(node, dropped_before=node.state.dropped if node.state is not None else ())
        for name, node in view.nodes.items()
    }
    return replace(view, sides=sides, nodes=_assign_sides(counted, sides))


def _assign_sides(nodes: dict[NodeId, NodeView], sides: Sequence[Sequence[NodeId]]) -> dict[NodeId, NodeView]:
    side_of = {node: number for number, side in enumerate(sides) for node in side}
    return {
        name: node if node.side == side_of.get(name, 0) else replace(node, side=side_of.get(name, 0))
        for name, node in nodes.items()
    }


@memoize_last
def dropped_between_sides(view: ClusterView) -> dict[tuple[int, int], int]:
    """Return the nonzero drop counts by `(sender's side, receiver's side)`. A side is an index into `view.sides`."""
    totals: dict[tuple[int, int], int] = {}
    for node in view.nodes.values():
        before = dict(node.dropped_before)
        for other, count in node.state.dropped if node.state is not None else ():
            target = view.nodes.get(other)
            lost = count - before.get(other, 0)
            if lost > 0 and target is not None and target.side != node.side:
                key = (node.side, target.side)
                totals[key] = totals.get(key, 0) + lost
    return totals
