"""The network topologies of the Maelstrom-style broadcast workload, which suggests a list of neighbors to each node."""

import math
from collections.abc import Sequence

from cluster.core.types import NodeId

TOPOLOGIES = ("grid", "line", "total", "tree", "tree2", "tree3", "tree4")


def build_topology(name: str, nodes: Sequence[NodeId]) -> dict[NodeId, list[NodeId]]:
    """Return each node's neighbors, in Maelstrom's order. The graph is connected and symmetric."""
    return {node: [nodes[j] for j in _find_neighbors(name, i, len(nodes))] for i, node in enumerate(nodes)}


def _find_neighbors(topology: str, index: int, node_count: int) -> list[int]:
    neighbors = [
        other
        for other in range(node_count)
        if other != index and _are_adjacent(topology, min(index, other), max(index, other), node_count)
    ]
    if topology == "grid":  # below, above, right, left
        neighbors.sort(key=lambda other: (-abs(other - index), -other))
    return neighbors


def _are_adjacent(topology: str, lower_index: int, higher_index: int, node_count: int) -> bool:
    if topology == "total":
        return True
    if topology == "line":
        return higher_index - lower_index == 1
    if topology == "grid":
        width = math.ceil(math.sqrt(node_count))
        return higher_index - lower_index == width or (higher_index - lower_index == 1 and higher_index % width != 0)
    return lower_index == (higher_index - 1) // int(topology.removeprefix("tree") or 2)
