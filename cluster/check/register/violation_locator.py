"""Finds the position at which one key's history stops being linearizable.

The search for a linearization (`KeySearch`) only knows where it is *blocked*: at the first completion that it could not
linearize. This module finds the violation at or after that position.

In a short history, a binary search finds the shortest prefix that is not linearizable. In a long history, checking a
whole prefix is too slow, so only its last few operations are checked. These form an excerpt. Since an excerpt assumes
nothing about the earlier operations, a violation in it is a violation of the whole history.
"""

from bisect import bisect_left
from collections.abc import Sequence

from cluster.check.models import Value, has_append
from cluster.check.operations import Operation, Position, history_prefix
from cluster.check.register.excerpt import BudgetedChecker, build_excerpt, drop_older_operations, prove_stale_read
from cluster.check.register.linearization_graph import LinearizationGraph, LinearizationSearch
from cluster.check.register.search import SearchLimitExceeded, find_shortest_failing_prefix

_SHORT_HISTORY_OPERATIONS_MAX = 1_000
_PREFIX_STEPS_MAX = 2_000  # the maximum number of search steps for one prefix of a short history
_EXCERPT_OPERATIONS = 25  # the length of an excerpt
_EXCERPTS_MAX = 100  # the maximum number of excerpts to check near one position


class ViolationLocator:
    """Locates a violation in the operations of one key, which may have started with any of `initial_values`."""

    def __init__(self, operations: Sequence[Operation], initial_values: tuple[Value, ...]) -> None:
        self._operations = operations
        self._initial_values = initial_values
        self._is_long = len(operations) > _SHORT_HISTORY_OPERATIONS_MAX

    def find_earliest(self, blocked_position: Position, end_position: Position) -> Position:
        """Return the end of the shortest non-linearizable prefix.

        Call this once `KeySearch` has found that the history before `end_position` has no linearization.
        `blocked_position` is where that search was blocked.
        """
        # The prefix that ends at `blocked_position` may still be linearizable, because operations that complete later
        # count as pending in it. Longer prefixes are therefore tried too.
        ends = {o.effective_by for o in self._operations if o.outcome in ("ok", "fail")}
        positions = sorted(position for position in ends if blocked_position <= position < end_position)
        if self._is_long:
            # If the excerpts are inconclusive, report the completion that the search could not pass.
            return self._check_excerpts(blocked_position, positions) or blocked_position

        def is_linearizable(count: int) -> bool:
            return self._check_prefix(positions[count - 1]) is not False

        reach = 1  # the position is usually close, so search exponentially before bisecting
        while reach < len(positions) and is_linearizable(reach):
            reach = 2 * reach + 1
        return positions[find_shortest_failing_prefix(min(reach, len(positions)), is_linearizable) - 1]

    def probe_near(self, position: Position) -> Position | None:
        """Look for a violation at or soon after `position`, where an unfinished `KeySearch` is blocked.

        Return its position. Return None if no excerpt proves one, or if the history is short.
        """
        if not self._is_long:
            return None
        ends = sorted(o.effective_by for o in self._operations if o.outcome == "ok" and o.effective_by >= position)
        return self._check_excerpts(position, ends)

    def _check_excerpts(self, near: Position, ends: Sequence[Position]) -> Position | None:
        """Check the excerpt that ends at each of `ends`, and return the first end that proves a violation.

        The excerpts are taken from the operations around the position `near`.
        """
        at = bisect_left(self._operations, near, key=lambda o: o.invoked_at)
        nearby, dropped_count = drop_older_operations(self._operations[: at + _EXCERPTS_MAX], at)
        initial_values = None if dropped_count else self._initial_values
        checker = BudgetedChecker(has_append(self._operations))
        for end in ends[:_EXCERPTS_MAX]:
            prefix = history_prefix(nearby, end)
            last = next((n for n, o in enumerate(prefix) if o.effective_by == end), -1)
            if not checker.has_appends and last >= 0 and prove_stale_read(prefix, last, initial_values):
                return end
            excerpt = build_excerpt(prefix, len(prefix) - _EXCERPT_OPERATIONS, initial_values)
            if checker.is_linearizable(excerpt) is False:
                return end
        return None

    def _check_prefix(self, end: Position) -> bool | None:
        """Return whether the history up to `end` is linearizable, or None if a limit was reached."""
        try:
            graph = LinearizationGraph(history_prefix(self._operations, end))
        except SearchLimitExceeded:
            return None
        return LinearizationSearch(graph, self._initial_values[0], self._initial_values[1:]).advance(_PREFIX_STEPS_MAX)
