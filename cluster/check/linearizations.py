"""Checks one key's history for linearizability by searching a graph (Wing & Gong 1993).

To *linearize* an operation is to put it next in a sequential order that could explain the history. A node of the graph
stands for the operations that are linearized so far and the key's resulting value, its *state*. An edge linearizes one
more *mutation*: a write, an append or a compare-and-set (CAS). For example, two concurrent writes give the start node
two successors, one for each write that can go first. Reads need no edges: a read is linearized as soon as the state
matches its result. The history is linearizable if some path linearizes every successful operation.

Two more terms are used below:
- An *observer* is a read or a CAS. It can be linearized only in the state that it returned or expected.
- An *indeterminate* operation has an unknown outcome. It may take effect at any time after its invocation, or never.

The generic search algorithm is in the module `search`. The module `history_checker` uses this graph for keys with
appends, and for other keys if `register_checker` cannot decide them.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from typing import NamedTuple

from cluster.check.models import (
    UNOBSERVABLE,
    Impossible,
    State,
    find_last_observations,
    may_become,
    quoted_content,
    step,
)
from cluster.check.operations import NEVER, Operation
from cluster.check.search import Search, SearchLimitExceeded

# A node is `(state, first, done_ahead, done_indeterminate)`. Successful operations are indexed in completion order.
# - `first` is the index of the first successful operation that is not linearized yet.
# - `done_ahead` has bit `i` set if the successful operation `first + i` is linearized.
# - `done_indeterminate` has a bit set for each indeterminate operation that is linearized.
SearchNode = tuple[State, int, int, int]

# Limit on the pairs of overlapping operations. Concurrency 150 over 10,000 operations gives 1.5 million pairs;
# concurrency 10 over a million gives 10 million, which take 80 MB.
OVERLAPS_MAX = 12_000_000
# For a key with appends, the search *looks ahead*: it discards a node if an upcoming observer can no longer get the
# state that it needs. This is the most observers that are tested per node.
LOOK_AHEAD_MAX = 64
# Work is measured in *steps*. A visit to a node costs one step. Look-ahead costs one step for this many mutations.
LOOK_AHEAD_CANDIDATES_PER_STEP = 50
# How many nodes `LinearizationSearch.advance` visits before it checks its step limit again.
_SLICE_STEPS = 50


class LinearizationGraph:
    """The graph of one key. The constructor raises `SearchLimitExceeded` if too many operations overlap.

    Attributes:
        successful: The successful operations, in completion order.
        indeterminate: The indeterminate mutations, including those that never completed.
        completions_covered: The length of the longest prefix of `successful` that any node has linearized.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.successful = sorted((o for o in operations if o.outcome == "ok"), key=lambda o: o.returned_at)
        self.indeterminate = [o for o in operations if o.affects_linearizability and o.returned_at == NEVER]
        self.completions_covered = self._parts_examined = 0
        self._has_appends = any(o.f == "append" for o in operations)
        self._observing_operations = [n for n, o in enumerate(self.successful) if o.f in ("read", "cas")]
        self._observed = self._index_observations()
        self._texts = sorted(self._observed)
        self._identical_groups = self._group_identical_indeterminate()
        self._index_overlaps()
        self._contributors_by_goal: dict[int, _Contributors] = {}
        self._observable_until = self._find_last_observers()

    def _index_observations(self) -> dict[str, int]:
        """Map each observed value to the index of its last observer."""
        found: dict[str, int] = {}
        # Indeterminate operations are indexed after all successful ones.
        for number, operation in enumerate((*self.successful, *self.indeterminate)):
            if operation.f in ("read", "cas"):
                found[self._observable_text(operation.value if operation.f == "read" else operation.expect)] = number
        return found

    def _observable_text(self, state: State) -> str:
        """Return the text of a state, in the form in which it is compared with observed values."""
        return quoted_content(state) if self._has_appends else state or ""

    def _is_unobservable(self, state: State, first: int) -> bool:
        """Return whether no operation from index `first` on can observe the state."""
        return self._find_last_observer(self._observable_text(state), first) < first

    def _find_last_observer(self, text: str, stop_at_index: int) -> int:
        """Return the index of the last observer of the state `text`, or -1 if there is none.

        The scan may stop early and return any observer's index that is at least `stop_at_index`.
        """
        if not self._has_appends:
            return self._observed.get(text, -1)
        # Appends can extend the state, so every observed value that starts with `text` counts.
        last = -1
        for index in range(bisect_left(self._texts, text), len(self._texts)):
            if last >= stop_at_index or not self._texts[index].startswith(text):
                break
            last = max(last, self._observed[self._texts[index]])
        return last

    def _find_last_observers(self) -> list[int]:
        """Return, for each successful operation, the index of the last operation that may observe its effect."""
        if not any(o.f == "write" for o in self.successful):
            return [NEVER] * len(self.successful)  # without writes, no effect is overwritten
        pieces = find_last_observations(
            {quoted_content(o.value) for o in self.successful if o.f == "append"}, self._observed
        )
        observers = []
        for operation in self.successful:
            if operation.f == "append":
                observers.append(pieces[quoted_content(operation.value)])
            elif operation.f == "write":
                observers.append(self._find_last_observer(self._observable_text(operation.value), NEVER))
            else:
                observers.append(NEVER)
        return observers

    @property
    def look_ahead_steps(self) -> int:
        """The cost of look-ahead so far, in steps."""
        return self._parts_examined // LOOK_AHEAD_CANDIDATES_PER_STEP

    def _index_overlaps(self) -> None:
        """List, for each successful operation, the reads and mutations that are in progress when it completes."""
        by_invocation = sorted(range(len(self.successful)), key=lambda n: self.successful[n].invoked_at)
        self._reads: list[list[int]] = []
        self._mutations: list[list[int]] = []
        self._indeterminate_invoked: list[int] = []  # the number of indeterminate operations invoked by then
        pending: dict[int, None] = {}
        invoked_count = indeterminate_count = listed = 0
        for number, operation in enumerate(self.successful):
            while (
                invoked_count < len(by_invocation)
                and self.successful[by_invocation[invoked_count]].invoked_at < operation.returned_at
            ):
                pending[by_invocation[invoked_count]] = None
                invoked_count += 1
            while (
                indeterminate_count < len(self.indeterminate)
                and self.indeterminate[indeterminate_count].invoked_at < operation.returned_at
            ):
                indeterminate_count += 1
            listed += len(pending)
            if listed > OVERLAPS_MAX:
                raise SearchLimitExceeded("too many operations overlap")
            # These are the operations that can be linearized next while `first` is `number`: an operation takes effect
            # between its invocation and its completion. A node's size thus depends on the concurrency, not on the
            # length of the history.
            self._reads.append([n for n in pending if self.successful[n].f == "read"])
            self._mutations.append(sorted(n for n in pending if self.successful[n].f != "read"))
            self._indeterminate_invoked.append(indeterminate_count)
            del pending[number]
        # After the last completion, only indeterminate operations can take effect.
        self._reads.append([])
        self._mutations.append([])
        self._indeterminate_invoked.append(len(self.indeterminate))

    # ---- state graph ------------------------------------------------------------------------------------------------

    def normalize(self, node: SearchNode) -> SearchNode:
        """Return the canonical form of a node, so that equivalent nodes become equal.

        Linearize the reads that match the state. If no remaining observer needs the state, replace it with the
        placeholder `UNOBSERVABLE`.
        """
        state, first, done_ahead, done_indeterminate = node
        while first < len(self.successful):
            # A read changes nothing, so it is linearized as soon as the state matches.
            for number in self._reads[first]:
                bit = 1 << (number - first)
                if not done_ahead & bit and self.successful[number].value == state:
                    done_ahead |= bit
            if not done_ahead & 1:
                break
            passed = (~done_ahead & (done_ahead + 1)).bit_length() - 1  # ones at the low end
            first = first + passed
            done_ahead = done_ahead >> passed
        self.completions_covered = max(self.completions_covered, first)
        if state != UNOBSERVABLE and self._is_unobservable(state, first):
            # States that no remaining operation can observe are equivalent, and share one placeholder.
            state = UNOBSERVABLE
        return state, first, done_ahead, done_indeterminate

    def is_complete(self, node: SearchNode) -> bool:
        """Return whether the node has linearized every successful operation, which ends the search."""
        return node[1] == len(self.successful)

    def successors(self, node: SearchNode) -> list[SearchNode]:
        """Return the nodes reached by linearizing one more mutation. The most promising one is last."""
        state, first, done_ahead, done_indeterminate = node
        goal = self._next_observation(first, done_ahead)
        # Mutations that no remaining operation observes are linearized just before the next write, without branching.
        hidden = sum(
            1 << (number - first) for number in self._mutations[first] if self._observable_until[number] < first
        )
        ranked: list[tuple[int, int, SearchNode]] = []
        for number in self._mutations[first]:
            bit = 1 << (number - first)
            operation = self.successful[number]
            after = None if done_ahead & bit else self._state_after(state, operation)
            if after is not None:
                linearized = bit | hidden if operation.f == "write" else bit
                ranked.append(
                    (
                        self._rank_state(after[0], goal),
                        number,
                        (after[0], first, done_ahead | linearized, done_indeterminate),
                    )
                )
        for number, after in self._indeterminate_successors(state, first, done_indeterminate):
            ranked.append(
                (
                    2 + self._rank_state(after[0], goal),
                    number,
                    (after[0], first, done_ahead, done_indeterminate | 1 << number),
                )
            )
        if self._has_appends:
            ranked = [choice for choice in ranked if self._is_viable(choice[2])]
        ranked.sort(key=lambda choice: choice[:2], reverse=True)
        return [after for _, _, after in ranked]

    def _indeterminate_successors(
        self, state: State, first: int, done_indeterminate: int
    ) -> list[tuple[int, tuple[State]]]:
        """Return (index, new state) for each indeterminate operation that can take effect next and change the state."""
        free = ((1 << self._indeterminate_invoked[first]) - 1) & ~done_indeterminate
        found: list[tuple[int, tuple[State]]] = []
        if not free:
            return found
        for kind, operation in self._identical_groups:
            left = kind & free
            after = self._state_after(state, operation) if left else None
            if after is not None and after[0] != state:
                # Identical operations are interchangeable, so try only the oldest.
                found.append(((left & -left).bit_length() - 1, after))
        return found

    def _group_identical_indeterminate(self) -> list[tuple[int, Operation]]:
        """Group identical indeterminate operations. Return each group's bit mask of indexes and one member."""
        found: dict[tuple[str, State, State], int] = {}
        of_kind: dict[tuple[str, State, State], Operation] = {}
        for number, operation in enumerate(self.indeterminate):
            kind = (operation.f, operation.value, operation.expect)
            found[kind] = found.get(kind, 0) | 1 << number
            of_kind[kind] = operation
        return [(bits, of_kind[kind]) for kind, bits in found.items()]

    def _state_after(self, state: State, operation: Operation) -> tuple[State] | None:
        """Return `(new_state,)`, or None if the operation cannot take effect in `state`."""
        try:
            # The tuple is needed because None is also a state: the key is absent.
            return (step(state, operation.f, operation.value, operation.expect),)
        except Impossible:
            return None

    # ---- heuristics and pruning -------------------------------------------------------------------------------------

    def _next_observation(self, first: int, done_ahead: int) -> int:
        """Return the index of the next observer that is not yet linearized, or -1."""
        for index in range(bisect_left(self._observing_operations, first), len(self._observing_operations)):
            number = self._observing_operations[index]
            if not done_ahead >> (number - first) & 1:
                return number
        return -1

    def _value_to_observe(self, observer_index: int) -> State:
        operation = self.successful[observer_index]
        return operation.value if operation.f == "read" else operation.expect

    def _rank_state(self, state: State, observer_index: int) -> int:
        """Return a sort key: 0 if `state` is the value that the observer needs, or a prefix of it; otherwise 1."""
        if observer_index < 0 or state == self._value_to_observe(observer_index):
            return 0
        return (
            0
            if self._has_appends
            and quoted_content(self._value_to_observe(observer_index)).startswith(quoted_content(state))
            else 1
        )

    def _is_viable(self, node: SearchNode) -> bool:
        """Look ahead from `node`, and return False if an upcoming observer can no longer get the state it needs."""
        _, first, done_ahead, _ = node
        index = bisect_left(self._observing_operations, first)
        examined = 0
        # Test as many observers as there are concurrent operations.
        look_ahead = min(len(self._reads[first]) + len(self._mutations[first]), LOOK_AHEAD_MAX)
        while index < len(self._observing_operations) and examined < look_ahead:
            goal = self._observing_operations[index]
            if not done_ahead >> (goal - first) & 1:
                examined += 1
                if not self._can_value_still_arise(node, goal):
                    return False
            index += 1
        return True

    def _can_value_still_arise(self, node: SearchNode, observer_index: int) -> bool:
        """Return whether appends can produce the value that the observer needs, from this state or after a write."""
        state, first, done_ahead, done_indeterminate = node
        contributors = self._find_contributors(observer_index, first)
        self._parts_examined += 1 + len(contributors.successful) + len(contributors.indeterminate)
        left = [o for n, o in contributors.successful if n >= first and not done_ahead >> (n - first) & 1]
        left += [o for n, o in contributors.indeterminate if not done_indeterminate >> n & 1]
        bases = [quoted_content(state), *(quoted_content(o.value) for o in left if o.f != "append")]
        pieces = [quoted_content(o.value) for o in left if o.f == "append"]
        return any(may_become(base, contributors.observed_text, pieces) for base in bases)

    def _find_contributors(self, observer_index: int, first: int) -> _Contributors:
        """Return the mutations that may be part of the value that an observer needs."""
        contributors = self._contributors_by_goal.get(observer_index)
        if contributors is None or contributors.first > first:
            wanted = quoted_content(self._value_to_observe(observer_index))
            # Only mutations that were invoked before the observer completed count. Successful ones before index `first`
            # are already linearized.
            returned = [
                (n, self.successful[n])
                for n in dict.fromkeys((*range(first, observer_index), *self._mutations[observer_index]))
            ]
            indeterminate = list(enumerate(self.indeterminate[: self._indeterminate_invoked[observer_index]]))
            parts = [[(n, o) for n, o in some if may_contribute_to(o, wanted)] for some in (returned, indeterminate)]
            contributors = self._contributors_by_goal[observer_index] = _Contributors(wanted, first, *parts)
        return contributors


class _Contributors(NamedTuple):
    """The mutations from index `first` on that may contribute to `observed_text`, each with its index."""

    observed_text: str
    first: int
    successful: list[tuple[int, Operation]]
    indeterminate: list[tuple[int, Operation]]


def may_contribute_to(operation: Operation, observed_text: str) -> bool:
    """Return False if the value that `operation` wrote or appended cannot be part of `observed_text`.

    `observed_text` is a value without its enclosing quotes or brackets (see `models.quoted_content`).
    """
    if operation.f == "append":
        return quoted_content(operation.value) in observed_text
    return operation.f != "read" and observed_text.startswith(quoted_content(operation.value))


class ReachableStates(LinearizationGraph):
    """A graph that makes a search visit every node, in order to collect the values that the key can have.

    Attributes:
        states: The states of all visited nodes.
        final_states: The states of the nodes in which every successful operation is linearized.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self.states: dict[State, None] = {}
        self.final_states: dict[State, None] = {}

    def _is_unobservable(self, state: State, first: int) -> bool:
        """Return False, so that `normalize` never replaces a state with the placeholder."""
        return False

    def _find_last_observers(self) -> list[int]:
        """Treat every write as observable, so that all their orders are explored."""
        return [NEVER] * len(self.successful)

    def is_complete(self, node: SearchNode) -> bool:
        """Record the state, and return False so that the search continues."""
        self.states[node[0]] = None
        if super().is_complete(node):
            self.final_states[node[0]] = None
        return False


class LinearizationSearch:
    """A resumable search for a linearization. The key's initial state is `start` or any of `other_starts`."""

    def __init__(self, graph: LinearizationGraph, start: State = None, other_starts: Sequence[State] = ()) -> None:
        self._graph = graph
        self.start = start
        self._search = Search[SearchNode](graph, [(state, 0, 0, 0) for state in (*other_starts, start)])

    @property
    def steps(self) -> int:
        """The work done so far, including look-ahead."""
        return self._search.steps + self._graph.look_ahead_steps

    @property
    def blocked_position(self) -> int:
        """The index in the history of the first completion that the search has not been able to linearize."""
        return self._graph.successful[self._graph.completions_covered].returned_at

    def advance(self, steps: int) -> bool | None:
        """Search for about `steps` more steps. Return whether a linearization exists, or None if still undecided."""
        limit = self.steps + steps
        while self.steps < limit:
            result = self._search.advance(_SLICE_STEPS)
            if result is not None:
                return result
        return None
