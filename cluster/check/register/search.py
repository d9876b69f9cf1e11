"""A resumable depth-first search for a linearization (Wing & Gong 1993, with Lowe's memoization of visited nodes).

A *node* is a partial linearization of one key's history: the operations ordered so far, and the key's resulting value.
A `SearchGraph` supplies each node's successors. Memory grows with the nodes visited, not with the number of possible
linearizations.

The search depends on neither time nor hash order, so it visits the same nodes on every machine.
"""

from collections.abc import Callable, Hashable, Iterable
from typing import Protocol


class SearchLimitExceeded(Exception):
    """A search limit was reached. The caller must report the result as unknown."""


class StepCounter:
    """A machine-independent measure of work. One *step* is roughly one partial linearization examined."""

    __slots__ = ("steps",)

    def __init__(self) -> None:
        self.steps = 0


class SearchGraph[Node: Hashable](Protocol):
    """The graph of partial linearizations that `Search` explores."""

    def apply_forced_operations(self, node: Node) -> Node:
        """Extend a node with the operations that involve no choice, such as a read of the current value."""

    def is_complete(self, node: Node) -> bool:
        """Return whether every required operation is linearized."""

    def successors(self, node: Node) -> list[Node]:
        """Return the successors of a node. The most promising one is last, so the search pops it first."""


class Search[Node: Hashable]:
    """A search in progress. Call `advance` until it returns True or False."""

    __slots__ = ("_graph", "_seen", "_stack")

    def __init__(self, graph: SearchGraph[Node], start_nodes: Iterable[Node]) -> None:
        self._graph = graph
        self._stack = list(start_nodes)
        self._seen: set[Node] = set()

    @property
    def nodes_visited(self) -> int:
        return len(self._seen)

    def advance(self, nodes_max: int) -> bool | None:
        """Visit at most `nodes_max` more nodes. Return whether a linearization exists, or None if still undecided."""
        graph = self._graph
        stack = self._stack
        seen = self._seen
        limit = len(seen) + nodes_max
        while stack:
            if len(seen) >= limit:
                return None
            node = graph.apply_forced_operations(stack.pop())
            if graph.is_complete(node):
                return True
            if node in seen:
                continue
            seen.add(node)
            stack.extend(graph.successors(node))
        return False


def find_shortest_failing_prefix(length: int, is_linearizable: Callable[[int], bool]) -> int:
    """Return the length of the shortest prefix for which `is_linearizable` is false. It must be false for `length`.

    Bisection works because every extension of a non-linearizable prefix is non-linearizable.
    """
    low = 1
    high = length
    while low < high:
        middle = (low + high) // 2
        if is_linearizable(middle):
            low = middle + 1
        else:
            high = middle
    return low
