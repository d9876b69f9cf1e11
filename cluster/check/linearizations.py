"""The graph of partial linearizations of one key's history, for any model (Wing & Gong 1993).

`history_checker` searches this graph with `search` for keys that have appends, and for registers on which
`register_checker` gives up. Each edge linearizes one more mutation (write, CAS or append). An *observation* is a read
or a CAS: an operation that requires the key to have a particular value.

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

Node = tuple[State, int, int, int]

# Limit on the pairs of overlapping operations. Concurrency 150 over 10,000 operations gives 1.5 million pairs;
# concurrency 10 over a million gives 10 million, which take 80 MB.
OVERLAPS_MAX = 12_000_000
# Limit on the upcoming observations examined before each step. Below it, the current concurrency is used.
LOOK_AHEAD_MAX = 64
# The number of look-ahead candidates that count as one step.
LOOK_AHEAD_CANDIDATES_PER_STEP = 50
# Steps between two checks of the budget.
_SLICE_STEPS = 50


class LinearizationGraph:
    """The state graph of one key. The constructor raises `SearchLimitExceeded` if too many operations overlap.

    Attributes:
        returned: The successful operations, in completion order.
        indeterminate: The mutations that are pending or have an unknown outcome.
        furthest: The number of leading completions that the best partial linearization covers.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.returned = sorted((o for o in operations if o.outcome == "ok"), key=lambda o: o.returned_at)
        self.indeterminate = [o for o in operations if o.constrains and o.returned_at == NEVER]
        self.furthest = self._parts_examined = 0
        self._has_appends = any(o.f == "append" for o in operations)
        self._observing_operations = [n for n, o in enumerate(self.returned) if o.f in ("read", "cas")]
        self._observed = self._observations()
        self._texts = sorted(self._observed)
        self._identical_groups = self._group_identical_indeterminate()
        self._index_overlaps()
        self._contributors_by_goal: dict[int, _Contributors] = {}
        self._observable_until = self._last_observers()

    def _observations(self) -> dict[str, int]:
        """Map each observed value to the index of the last read or CAS that observes it.

        Indeterminate operations are numbered after all successful ones.
        """
        found: dict[str, int] = {}
        for number, operation in enumerate((*self.returned, *self.indeterminate)):
            if operation.f in ("read", "cas"):
                found[self._observable_text(operation.value if operation.f == "read" else operation.expect)] = number
        return found

    def _observable_text(self, state: State) -> str:
        """Return the text used to match a state to observations: by equality, or by prefix if the key has appends."""
        return quoted_content(state) if self._has_appends else state or ""

    def _is_unobservable(self, state: State, first: int) -> bool:
        """Return whether no operation from index `first` on can observe the state."""
        return self._last_observer(self._observable_text(state), first) < first

    def _last_observer(self, text: str, enough: int) -> int:
        """Return the index of the last read or CAS that may observe the state `text`, or -1 if there is none.

        The scan stops once it finds an index of at least `enough`, so such a result is only a lower bound.
        """
        if not self._has_appends:
            return self._observed.get(text, -1)
        last = -1
        for index in range(bisect_left(self._texts, text), len(self._texts)):
            if last >= enough or not self._texts[index].startswith(text):
                break
            last = max(last, self._observed[self._texts[index]])
        return last

    def _last_observers(self) -> list[int]:
        """Return, for each successful operation, the index of the last operation that may observe its effect."""
        if not any(o.f == "write" for o in self.returned):
            return [NEVER] * len(self.returned)  # without writes, no effect is overwritten
        pieces = find_last_observations(
            {quoted_content(o.value) for o in self.returned if o.f == "append"}, self._observed
        )
        observers = []
        for operation in self.returned:
            if operation.f == "append":
                observers.append(pieces[quoted_content(operation.value)])
            elif operation.f == "write":
                observers.append(self._last_observer(self._observable_text(operation.value), NEVER))
            else:
                observers.append(NEVER)
        return observers

    @property
    def look_ahead_steps(self) -> int:
        """The cost of look-ahead so far, in steps."""
        return self._parts_examined // LOOK_AHEAD_CANDIDATES_PER_STEP

    def _index_overlaps(self) -> None:
        """List the reads and mutations that are pending at each completion."""
        by_invocation = sorted(range(len(self.returned)), key=lambda n: self.returned[n].invoked_at)
        self._reads: list[list[int]] = []
        self._mutations: list[list[int]] = []
        self._indeterminate_invoked: list[int] = []  # the number of indeterminate operations invoked by then
        pending: dict[int, None] = {}
        invoked_count = indeterminate_count = listed = 0
        for number, operation in enumerate(self.returned):
            while (
                invoked_count < len(by_invocation)
                and self.returned[by_invocation[invoked_count]].invoked_at < operation.returned_at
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
            self._reads.append([n for n in pending if self.returned[n].f == "read"])
            self._mutations.append(sorted(n for n in pending if self.returned[n].f != "read"))
            self._indeterminate_invoked.append(indeterminate_count)
            del pending[number]
        # After the last completion, only indeterminate operations can take effect.
        self._reads.append([])
        self._mutations.append([])
        self._indeterminate_invoked.append(len(self.indeterminate))

    # ---- state graph ------------------------------------------------------------------------------------------------

    def normalize(self, node: Node) -> Node:
        """Linearize the eligible reads of the current state, advance `first`, and merge an unobservable state."""
        state, first, done_ahead, done_indeterminate = node
        while first < len(self.returned):
            for number in self._reads[first]:
                bit = 1 << (number - first)
                if not done_ahead & bit and self.returned[number].value == state:
                    done_ahead |= bit
            if not done_ahead & 1:
                break
            passed = (~done_ahead & (done_ahead + 1)).bit_length() - 1  # ones at the low end
            first = first + passed
            done_ahead = done_ahead >> passed
        self.furthest = max(self.furthest, first)
        if state != UNOBSERVABLE and self._is_unobservable(state, first):
            state = UNOBSERVABLE
        return state, first, done_ahead, done_indeterminate

    def is_complete(self, node: Node) -> bool:
        return node[1] == len(self.returned)

    def successors(self, node: Node) -> list[Node]:
        """Return the nodes reached by linearizing one more mutation. The most promising one is last."""
        state, first, done_ahead, done_indeterminate = node
        goal = self._next_observation(first, done_ahead)
        hidden = sum(
            1 << (number - first) for number in self._mutations[first] if self._observable_until[number] < first
        )
        ranked: list[tuple[int, int, Node]] = []
        for number in self._mutations[first]:
            bit = 1 << (number - first)
            operation = self.returned[number]
            after = None if done_ahead & bit else self._state_after(state, operation)
            if after is not None:
                linearized = bit | hidden if operation.f == "write" else bit
                ranked.append(
                    (self._rank(after[0], goal), number, (after[0], first, done_ahead | linearized, done_indeterminate))
                )
        for number, after in self._indeterminate_successors(state, first, done_indeterminate):
            ranked.append(
                (
                    2 + self._rank(after[0], goal),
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
        """Return the indeterminate operations that would change the state. Of identical ones, only the oldest."""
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
        """Return the state after the operation, or None if it cannot apply. The tuple allows an absent state."""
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

    def _value_to_observe(self, goal: int) -> State:
        operation = self.returned[goal]
        return operation.value if operation.f == "read" else operation.expect

    def _rank(self, state: State, goal: int) -> int:
        """Return 0 if the state is the value that operation `goal` observes, or a prefix of it; otherwise 1."""
        if goal < 0 or state == self._value_to_observe(goal):
            return 0
        return (
            0
            if self._has_appends and quoted_content(self._value_to_observe(goal)).startswith(quoted_content(state))
            else 1
        )

    def _is_viable(self, node: Node) -> bool:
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

    def _can_value_still_arise(self, node: Node, goal: int) -> bool:
        """Return whether appends can produce the value that `goal` observes, from this state or after a write."""
        state, first, done_ahead, done_indeterminate = node
        contributors = self._contributors_to(goal, first)
        self._parts_examined += 1 + len(contributors.returned) + len(contributors.indeterminate)
        left = [o for n, o in contributors.returned if n >= first and not done_ahead >> (n - first) & 1]
        left += [o for n, o in contributors.indeterminate if not done_indeterminate >> n & 1]
        bases = [quoted_content(state), *(quoted_content(o.value) for o in left if o.f != "append")]
        pieces = [quoted_content(o.value) for o in left if o.f == "append"]
        return any(may_become(base, contributors.wanted, pieces) for base in bases)

    def _contributors_to(self, goal: int, first: int) -> _Contributors:
        """Return the mutations that may take effect between `first` and `goal` and contribute to the observed value."""
        contributors = self._contributors_by_goal.get(goal)
        if contributors is None or contributors.first > first:
            wanted = quoted_content(self._value_to_observe(goal))
            returned = [(n, self.returned[n]) for n in dict.fromkeys((*range(first, goal), *self._mutations[goal]))]
            indeterminate = list(enumerate(self.indeterminate[: self._indeterminate_invoked[goal]]))
            parts = [[(n, o) for n, o in some if may_contribute_to(o, wanted)] for some in (returned, indeterminate)]
            contributors = self._contributors_by_goal[goal] = _Contributors(wanted, first, *parts)
        return contributors


class _Contributors(NamedTuple):
    """The mutations from index `first` on that may contribute to the observed text `wanted`, with their indexes."""

    wanted: str
    first: int
    returned: list[tuple[int, Operation]]
    indeterminate: list[tuple[int, Operation]]


def may_contribute_to(operation: Operation, wanted: str) -> bool:
    """Return whether a mutation may contribute to `wanted` (in `quoted_content` form). There are no false negatives."""
    if operation.f == "append":
        return quoted_content(operation.value) in wanted
    return operation.f != "read" and wanted.startswith(quoted_content(operation.value))


class ReachableStates(LinearizationGraph):
    """An exhaustive traversal that collects every reachable state in `states`, and the final states in `last`."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        super().__init__(operations)
        self.states: dict[State, None] = {}
        self.last: dict[State, None] = {}

    def _is_unobservable(self, state: State, first: int) -> bool:
        """Never merge states."""
        return False

    def _last_observers(self) -> list[int]:
        """Treat every write as observable, so that all their orders are explored."""
        return [NEVER] * len(self.returned)

    def is_complete(self, node: Node) -> bool:
        """Record the state, and return False so that the search continues."""
        self.states[node[0]] = None
        if super().is_complete(node):
            self.last[node[0]] = None
        return False


class LinearizationSearch:
    """A resumable search for a linearization that begins with the value `start`, or with any value in `others`.

    `steps` counts the visited nodes plus the cost of *look-ahead*: testing whether upcoming observations are still
    reachable.
    """

    def __init__(self, graph: LinearizationGraph, start: State = None, others: Sequence[State] = ()) -> None:
        self._graph = graph
        self.start = start
        self._search = Search[Node](graph, [(state, 0, 0, 0) for state in (*others, start)])

    @property
    def steps(self) -> int:
        return self._search.steps + self._graph.look_ahead_steps

    @property
    def blocked_position(self) -> int:
        """The position of the first completion that the search has not passed."""
        return self._graph.returned[self._graph.furthest].returned_at

    def advance(self, steps: int) -> bool | None:
        """Continue like `Search.advance`, possibly exceeding `steps` slightly."""
        limit = self.steps + steps
        while self.steps < limit:
            result = self._search.advance(_SLICE_STEPS)
            if result is not None:
                return result
        return None
