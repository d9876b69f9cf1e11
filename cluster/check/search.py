"""A resumable depth-first search for a linearization (Wing & Gong 1993, with Lowe's memoization of visited nodes).

The search looks for a valid order of the operations on one key. A *node* of the search is a partial linearization: the
set of operations ordered so far, and the key's resulting state. A `StateGraph` supplies each node's successors, and the
modules `burst` and `linearizations` implement it.

A *step* expands one node. Memory grows with the steps taken, not with the number of possible linearizations.

Invariants:
- A result of True or False from `Search.advance` is certain. None means that the search is unfinished.
- The search depends on neither time nor hash order, so a graph takes the same steps on every machine.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from typing import Generic, Protocol, TypeVar

Node = TypeVar("Node", bound=Hashable)


class SearchLimitExceeded(Exception):
    """A search limit was reached. The caller must report the result as unknown."""


class StepCounter:
    """Counts work independently of the machine: search steps, plus the comparisons made by the `register` module."""

    __slots__ = ("steps",)

    def __init__(self) -> None:
        self.steps = 0


class StateGraph(Protocol[Node]):
    """The graph of partial linearizations that `Search` explores."""

    def normalize(self, node: Node) -> Node:
        """Return the node after ordering every operation for which the search need not try alternatives."""

    def is_complete(self, node: Node) -> bool:
        """Return whether every required operation is linearized."""

    def successors(self, node: Node) -> list[Node]:
        """Return the successors of a node. The most promising one is last, so the search pops it first."""


class Search(Generic[Node]):
    """A search in progress. Call `advance` until it returns a result. `steps` counts the visited nodes."""

    __slots__ = ("_graph", "_seen", "_stack")

    def __init__(self, graph: StateGraph[Node], start_nodes: Iterable[Node]) -> None:
        self._graph = graph
        self._stack = list(start_nodes)
        self._seen: set[Node] = set()

    @property
    def steps(self) -> int:
        return len(self._seen)

    def advance(self, steps: int) -> bool | None:
        """Expand at most `steps` nodes. Return whether a complete node is reachable, or None if still undecided."""
        graph = self._graph
        stack = self._stack
        seen = self._seen
        limit = len(seen) + steps
        while stack:
            if len(seen) >= limit:
                return None
            node = graph.normalize(stack.pop())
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
