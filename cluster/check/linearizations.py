"""The graph of partial linearizations of one key's history, for any model (Wing & Gong 1993).

`history_checker` searches this graph with `search` for keys that have appends, and for registers on which
`register_checker` gives up. Each edge linearizes one more mutation (write, CAS or append). An *observation* (or
*observer*) is a read or a CAS: an operation that requires the key to have a particular value. The key's value is its
*state*. An operation is *indeterminate* if its outcome is unknown.

Successful operations are numbered in completion order. A node is `(state, first, done_ahead, done_indeterminate)`:
- all successful operations before index `first` are linearized;
- `done_ahead` has a bit, relative to `first`, for each later one that is linearized;
- `done_indeterminate` has a bit for each indeterminate operation that is linearized.
The size of a node therefore depends on the concurrency, not on the length of the history.

An operation takes effect between its invocation and its completion, so it is eligible only if it was invoked before
operation `first` completed. An indeterminate operation may take effect at any time after its invocation, or never.

Three reductions keep the graph small:
- A read is linearized as soon as the state matches, because it changes nothing.
- All states that no remaining operation can observe are merged into one placeholder, `models.UNOBSERVABLE`.
- A mutation that is never observed is linearized just before the next write, without branching.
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

SearchNode = tuple[State, int, int, int]

# Limit on the pairs of overlapping operations. Concurrency 150 over 10,000 operations gives 1.5 million pairs;
# concurrency 10 over a million gives 10 million, which take 80 MB.
OVERLAPS_MAX = 12_000_000
# Before each step, the search *looks ahead*: it tests whether the next observations can still be explained. It tests as
# many observations as there are concurrent operations, but no more than this.
LOOK_AHEAD_MAX = 64
# For the step limit, examining this many mutations during look-ahead counts as one search step.
LOOK_AHEAD_CANDIDATES_PER_STEP = 50
# The search steps between two checks of the step limit.
_SLICE_STEPS = 50


class LinearizationGraph:
    """The state graph of one key. The constructor raises `SearchLimitExceeded` if too many operations overlap.

    Attributes:
        successful: The successful operations, in completion order.
        indeterminate: The mutations that are pending or have an unknown outcome.
        completions_covered: The highest `first` of any node so far, which shows how far the search has come.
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
        """Map each observed value to the index of the last read or CAS that observes it.

        Indeterminate operations are numbered after all successful ones.
        """
        found: dict[str, int] = {}
        for number, operation in enumerate((*self.successful, *self.indeterminate)):
            if operation.f in ("read", "cas"):
                found[self._observable_text(operation.value if operation.f == "read" else operation.expect)] = number
        return found

    def _observable_text(self, state: State) -> str:
        """Return the text used to match a state to observations: by equality, or by prefix if the key has appends."""
        return quoted_content(state) if self._has_appends else state or ""

    def _is_unobservable(self, state: State, first: int) -> bool:
        """Return whether no operation from index `first` on can observe the state."""
        return self._find_last_observer(self._observable_text(state), first) < first

    def _find_last_observer(self, text: str, stop_at_index: int) -> int:
        """Return the index of the last read or CAS that may observe the state `text`, or -1 if there is none.

        The scan stops once it finds an index of at least `stop_at_index`, so such a result is only a lower bound.
        """
        if not self._has_appends:
            return self._observed.get(text, -1)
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
        """List the reads and mutations that are pending at each completion."""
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
        """Linearize the eligible reads of the current state, advance `first`, and merge an unobservable state."""
        state, first, done_ahead, done_indeterminate = node
        while first < len(self.successful):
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
            state = UNOBSERVABLE
        return state, first, done_ahead, done_indeterminate

    def is_complete(self, node: SearchNode) -> bool:
        return node[1] == len(self.successful)

    def successors(self, node: SearchNode) -> list[SearchNode]:
        """Return the nodes reached by linearizing one more mutation. The most promising one is last."""
        state, first, done_ahead, done_indeterminate = node
        goal = self._next_observation(first, done_ahead)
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
        """Return (index, new state) for each eligible indeterminate operation that would change the state.

        If several operations are identical, only the oldest is included.
        """
        free = ((1 << self._indeterminate_invoked[first]) - 1) & ~done_indeterminate
        found: list[tuple[int, tuple[State]]] = []
        if not free:
            return found
        for kind, operation in self._identical_groups:
            left = kind & free
            after = self._state_after(state, operation) if left else None
            if after is not None and after[0] != state:
                found.append(((left & -left).bit_length() - 1, after))
        return found

    def _group_identical_indeterminate(self) -> list[tuple[int, Operation]]:
        """Group identical indeterminate operations. Return each group's mask and one representative."""
        found: dict[tuple[str, State, State], int] = {}
        of_kind: dict[tuple[str, State, State], Operation] = {}
        for number, operation in enumerate(self.indeterminate):
            kind = (operation.f, operation.value, operation.expect)
            found[kind] = found.get(kind, 0) | 1 << number
            of_kind[kind] = operation
        return [(bits, of_kind[kind]) for kind, bits in found.items()]

    def _state_after(self, state: State, operation: Operation) -> tuple[State] | None:
        """Return the state after the operation in a 1-tuple, or None if the operation cannot apply.

        The tuple distinguishes that result from the state None, which means that the key is absent.
        """
        try:
            return (step(state, operation.f, operation.value, operation.expect),)
        except Impossible:
            return None

    # ---- heuristics and pruning -------------------------------------------------------------------------------------

    def _next_observation(self, first: int, done_ahead: int) -> int:
        """Return the index of the next read or CAS that is not yet linearized, or -1."""
        for index in range(bisect_left(self._observing_operations, first), len(self._observing_operations)):
            number = self._observing_operations[index]
            if not done_ahead >> (number - first) & 1:
                return number
        return -1

    def _value_to_observe(self, observer_index: int) -> State:
        operation = self.successful[observer_index]
        return operation.value if operation.f == "read" else operation.expect

    def _rank_state(self, state: State, observer_index: int) -> int:
        """Return 0 if `state` is the value that the observer needs, or a prefix of it; otherwise 1."""
        if observer_index < 0 or state == self._value_to_observe(observer_index):
            return 0
        return (
            0
            if self._has_appends
            and quoted_content(self._value_to_observe(observer_index)).startswith(quoted_content(state))
            else 1
        )

    def _is_viable(self, node: SearchNode) -> bool:
        """Return False if an upcoming observation has become unreachable. Valid only for keys with appends."""
        _, first, done_ahead, _ = node
        index = bisect_left(self._observing_operations, first)
        examined = 0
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
        """Return the mutations that may contribute to the value that an observer needs.

        Only mutations that were invoked before the observer completed count. Successful ones before index `first` are
        already linearized and may be omitted.
        """
        contributors = self._contributors_by_goal.get(observer_index)
        if contributors is None or contributors.first > first:
            wanted = quoted_content(self._value_to_observe(observer_index))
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
    """Return whether a mutation may contribute to a value in `quoted_content` form. There are no false negatives."""
    if operation.f == "append":
        return quoted_content(operation.value) in observed_text
    return operation.f != "read" and observed_text.startswith(quoted_content(operation.value))


class ReachableStates(LinearizationGraph):
    """An exhaustive traversal that collects all reachable `states`, and the `final_states` among them."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self.states: dict[State, None] = {}
        self.final_states: dict[State, None] = {}

    def _is_unobservable(self, state: State, first: int) -> bool:
        """Never merge states."""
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
    """A resumable search for a linearization that begins with the value `start`, or with one of `other_starts`.

    `steps` counts the visited nodes plus the cost of *look-ahead*: testing whether upcoming observations are still
    reachable.
    """

    def __init__(self, graph: LinearizationGraph, start: State = None, other_starts: Sequence[State] = ()) -> None:
        self._graph = graph
        self.start = start
        self._search = Search[SearchNode](graph, [(state, 0, 0, 0) for state in (*other_starts, start)])

    @property
    def steps(self) -> int:
        return self._search.steps + self._graph.look_ahead_steps

    @property
    def blocked_position(self) -> int:
        """The position of the first completion that the search has not passed."""
        return self._graph.successful[self._graph.completions_covered].returned_at

    def advance(self, steps: int) -> bool | None:
        """Continue like `Search.advance`, possibly exceeding `steps` slightly."""
        limit = self.steps + steps
        while self.steps < limit:
            result = self._search.advance(_SLICE_STEPS)
            if result is not None:
                return result
        return None
