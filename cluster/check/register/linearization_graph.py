"""Checks one key's history for linearizability by searching a graph (Wing & Gong 1993).

A node of the graph is a partial linearization: the operations that are ordered so far, and the key's resulting value.
An edge linearizes one more mutation. For example, two concurrent writes give the start node two successors, one for
each write that can go first. Reads need no edges: a read is linearized as soon as the key has the value that it
returned. The history is linearizable if some path linearizes every successful operation.

To keep the graph small, all values that no remaining operation observes are merged into one, `UNOBSERVABLE`.

Successful operations are indexed in completion order.
"""

from bisect import bisect_left
from collections.abc import Sequence

from cluster.check.models import UNOBSERVABLE, Value, apply_mutation, can_take_effect, observed_value
from cluster.check.operations import Operation
from cluster.check.register.append_content import to_content
from cluster.check.register.indexed_history import IndexedHistory, SearchNode
from cluster.check.register.last_observers import OBSERVED_UNTIL_END, LastObservers
from cluster.check.register.look_ahead import LookAhead
from cluster.check.register.search import Search

# How many nodes `LinearizationSearch.advance` visits before it checks its step limit again.
_SLICE_STEPS = 50


class LinearizationGraph:
    """The graph of one key. The constructor raises `SearchLimitExceeded` if too many operations overlap.

    Attributes:
        completions_covered: The index of the first successful operation that the search has not yet got past.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.history = IndexedHistory(operations)
        self.look_ahead = LookAhead(self.history)
        self.completions_covered = 0
        self._last_observers = LastObservers(self.history)
        self._effect_observed_until = self._find_last_observers_of_effects()
        self._identical_groups = _group_identical(self.history.indeterminate)

    def apply_forced_operations(self, node: SearchNode) -> SearchNode:
        """Linearize every read that can go next and that returned the node's value."""
        value, first_unlinearized, done_ahead, done_indeterminate = node
        successful = self.history.successful
        open_reads = self.history.open_reads
        while first_unlinearized < len(successful):
            for index in open_reads[first_unlinearized]:
                bit = 1 << (index - first_unlinearized)
                if not done_ahead & bit and successful[index].value == value:
                    done_ahead |= bit
            if not done_ahead & 1:
                break
            passed = (~done_ahead & (done_ahead + 1)).bit_length() - 1  # ones at the low end
            first_unlinearized = first_unlinearized + passed
            done_ahead = done_ahead >> passed
        self.completions_covered = max(self.completions_covered, first_unlinearized)
        if value != UNOBSERVABLE and self._is_unobservable(value, first_unlinearized):
            value = UNOBSERVABLE
        return value, first_unlinearized, done_ahead, done_indeterminate

    def is_complete(self, node: SearchNode) -> bool:
        """Return whether the node has linearized every successful operation, which ends the search."""
        return node[1] == len(self.history.successful)

    def successors(self, node: SearchNode) -> list[SearchNode]:
        """Return the nodes reached by linearizing one more mutation. The most promising one is last."""
        value, first_unlinearized, done_ahead, done_indeterminate = node
        history = self.history
        observer = self._find_next_observer(node)
        mutations = history.open_mutations[first_unlinearized]
        # Mutations that no remaining operation observes are linearized just before the next write, without branching.
        unobserved = sum(
            1 << (index - first_unlinearized)
            for index in mutations
            if self._effect_observed_until[index] < first_unlinearized
        )
        ranked: list[tuple[int, int, SearchNode]] = []
        for index in mutations:
            bit = 1 << (index - first_unlinearized)
            operation = history.successful[index]
            if not done_ahead & bit and can_take_effect(operation, value):
                new_value = apply_mutation(operation, value)
                linearized = bit | unobserved if operation.f == "write" else bit
                successor = (new_value, first_unlinearized, done_ahead | linearized, done_indeterminate)
                ranked.append((self._rank_value(new_value, observer), index, successor))
        for index, new_value in self._find_indeterminate_effects(node):
            successor = (new_value, first_unlinearized, done_ahead, done_indeterminate | 1 << index)
            ranked.append((2 + self._rank_value(new_value, observer), index, successor))
        if history.has_appends:
            ranked = [choice for choice in ranked if self.look_ahead.is_viable(choice[2])]
        ranked.sort(key=lambda choice: choice[:2], reverse=True)
        return [successor for _, _, successor in ranked]

    def _is_unobservable(self, value: Value, from_index: int) -> bool:
        """Return whether no read or CAS at `from_index` or later observes `value`."""
        return not self._last_observers.is_observable(value, from_index)

    def _find_last_observers_of_effects(self) -> list[int]:
        """Return, for each successful operation, the index of the last operation that may observe its effect."""
        return self._last_observers.find_last_observers_of_effects()

    def _find_indeterminate_effects(self, node: SearchNode) -> list[tuple[int, Value]]:
        """Find the indeterminate mutations that can go next and change the value.

        Return (index in `history.indeterminate`, new value) for each.
        """
        value, first_unlinearized, _, done_indeterminate = node
        available = ((1 << self.history.indeterminate_counts[first_unlinearized]) - 1) & ~done_indeterminate
        found: list[tuple[int, Value]] = []
        if not available:
            return found
        for group_mask, operation in self._identical_groups:
            left = group_mask & available
            if left and can_take_effect(operation, value):
                new_value = apply_mutation(operation, value)
                if new_value != value:
                    # Identical operations are interchangeable, so try only the oldest.
                    found.append(((left & -left).bit_length() - 1, new_value))
        return found

    def _find_next_observer(self, node: SearchNode) -> Operation | None:
        """Return the first successful read or CAS that the node has not linearized."""
        _, first_unlinearized, done_ahead, _ = node
        observers = self.history.observer_indexes
        for at in range(bisect_left(observers, first_unlinearized), len(observers)):
            index = observers[at]
            if not done_ahead >> (index - first_unlinearized) & 1:
                return self.history.successful[index]
        return None

    def _rank_value(self, value: Value, observer: Operation | None) -> int:
        """Return a sort key: 0 if `value` suits `observer`, and otherwise 1.

        A suitable value equals the one that `observer` observes or, on a key with appends, is a prefix of it.
        """
        if observer is None:
            return 0
        needed = observed_value(observer)
        if value == needed or (self.history.has_appends and to_content(needed).startswith(to_content(value))):
            return 0
        return 1


def _group_identical(operations: Sequence[Operation]) -> list[tuple[int, Operation]]:
    """Group identical operations. Return each group's bit mask of indexes, and one member."""
    masks: dict[tuple[str, Value, Value], int] = {}
    members: dict[tuple[str, Value, Value], Operation] = {}
    for index, operation in enumerate(operations):
        signature = (operation.f, operation.value, operation.expect)
        masks[signature] = masks.get(signature, 0) | 1 << index
        members[signature] = operation
    return [(mask, members[signature]) for signature, mask in masks.items()]


class ValueCollectingGraph(LinearizationGraph):
    """A graph that records the values that the key can have, while a search visits all its nodes.

    It treats every value as observed, so that no values are merged and every order of the writes is explored.

    Attributes:
        final_values: The values of the nodes in which every successful operation is linearized.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self.visited_values: dict[Value, None] = {}
        self.final_values: dict[Value, None] = {}

    def _is_unobservable(self, value: Value, from_index: int) -> bool:
        return False

    def _find_last_observers_of_effects(self) -> list[int]:
        return [OBSERVED_UNTIL_END] * len(self.history.successful)

    def is_complete(self, node: SearchNode) -> bool:
        """Return False, so that the search does not stop at the first linearization."""
        return False

    def successors(self, node: SearchNode) -> list[SearchNode]:
        """Record the node's value and return its successors. The search calls this once for each node."""
        self.visited_values[node[0]] = None
        if super().is_complete(node):
            self.final_values[node[0]] = None
        return super().successors(node)


class LinearizationSearch:
    """A resumable search for a linearization, from `initial_value` or any of `other_initial_values`."""

    def __init__(
        self, graph: LinearizationGraph, initial_value: Value = None, other_initial_values: Sequence[Value] = ()
    ) -> None:
        self._graph = graph
        self.initial_value = initial_value
        self._search = Search[SearchNode](graph, [(value, 0, 0, 0) for value in (*other_initial_values, initial_value)])

    @property
    def steps(self) -> int:
        """The work done so far: one step per visited node, plus the steps spent ruling out orders of appends."""
        return self._search.nodes_visited + self._graph.look_ahead.steps

    @property
    def blocked_position(self) -> int:
        """The position in the history of the first completion that the search has not been able to linearize."""
        return self._graph.history.successful[self._graph.completions_covered].effective_by

    def advance(self, steps: int) -> bool | None:
        """Search for about `steps` more steps. Return whether a linearization exists, or None if still undecided."""
        limit = self.steps + steps
        while self.steps < limit:
            result = self._search.advance(_SLICE_STEPS)
            if result is not None:
                return result
        return None
