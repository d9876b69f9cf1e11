"""The neighbor graphs that the broadcast workload suggests to the nodes."""

from __future__ import annotations

import math
from collections.abc import Sequence

from cluster.core.types import NodeId

TOPOLOGIES = ("grid", "line", "total", "tree", "tree2", "tree3", "tree4")


def build_topology(name: str, nodes: Sequence[NodeId]) -> dict[NodeId, list[NodeId]]:
    """Return each node's neighbors. The graph is connected and symmetric."""
    return {
        node: [
            other for j, other in enumerate(nodes) if i != j and _are_adjacent(name, min(i, j), max(i, j), len(nodes))
        ]
        for i, node in enumerate(nodes)
    }


def _are_adjacent(name: str, lower: int, higher: int, count: int) -> bool:
    if name == "total":
        return True
    if name == "line":
        return higher - lower == 1
    if name == "grid":
        width = math.ceil(math.sqrt(count))
        return higher - lower == width or (higher - lower == 1 and higher % width != 0)
    return lower == (higher - 1) // int(name.removeprefix("tree") or 2)
