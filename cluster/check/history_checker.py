"""Checks a complete history for linearizability, one key at a time.

For example, if a read of key "x" returned a stale value, the result has a violation for "x" that names that read.

Each key is passed to up to three algorithms, until one of them decides it:
1. `distinct_values`, a single pass that can prove a key linearizable if no value is written twice.
2. `register_checker`, which tracks all possible linearizations and is fast at moderate concurrency.
3. `linearizations`, a depth-first search. It is the only one that handles append operations.

Work is counted in *steps*. The keys are checked round-robin, one *slice* of steps at a time, so that a hard key cannot
hide an easy violation on another key. The *step limit* applies only to the depth-first search: a key that the search
has not decided at that limit is reported as unknown.

A *position* is the index of an invocation or a completion in the history. A *prefix* is the history up to a position,
and an *excerpt* is the last few operations of a prefix. The type `State` is a key's value.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Sequence

import msgspec

from cluster.check.distinct_values import prove_linearizable
from cluster.check.excerpt import BudgetedChecker, build_excerpt, drop_older_operations, prove_stale_read
from cluster.check.initial_values import UNSTATED, infer_initial_values, normalize_initial_value
from cluster.check.linearizations import LinearizationGraph, LinearizationSearch
from cluster.check.mixed_spellings import reject_mixed_spellings
from cluster.check.models import State, normalize_values
from cluster.check.operations import NEVER, Operation, Operations, history_prefix
from cluster.check.register_checker import RegisterChecker
from cluster.check.search import SearchLimitExceeded, find_shortest_failing_prefix
from cluster.check.unwritten_values import find_unwritten_read
from cluster.check.violation import OK, UNKNOWN, VIOLATED

LINEARIZABLE = "linearizable"
NOT_LINEARIZABLE = "not-linearizable"
SLICE_STEPS = 500  # the steps in one slice
# The default step limit for a whole history. It bounds time and memory: a step takes about 20 microseconds, and at most
# 300 bytes.
STEPS_MAX = 200_000
_PREFIX_STEPS_MAX = 2_000  # a violation is located by checking prefixes of the history, each with this step limit
# If a key has more operations than this, only an excerpt of each prefix is checked.
_FULL_SEARCH_OPERATIONS_MAX = 1_000
_EXCERPT_OPERATIONS = 25  # the length of an excerpt
_EXCERPT_PREFIXES_MAX = 100  # the most prefixes whose excerpts are checked
_STUCK_SLICES = 20  # after this many slices without progress, excerpts are tried too
# Even a search that never backtracks needs this many steps per operation, so they are added to the step limit.
_FREE_STEPS_PER_OPERATION = 2

Progress = Callable[[int, int], None]  # receives the operations checked and the search steps taken so far


class KeyViolation(msgspec.Struct, frozen=True):
    """A violation on one key: a non-linearizable prefix of its history.

    The prefix is the shortest one, unless a limit was reached while locating it.

    Attributes:
        place: The position at which the prefix ends.
        operation: The operation that completed at that position.
        grows: Whether the key has append operations.
        starts: The values that the key may have had initially. The prefix is non-linearizable from each of them.
    """

    key: str
    place: int
    operation: Operation
    grows: bool
    starts: tuple[State, ...] = (None,)


class HistoryResult(msgspec.Struct, frozen=True):
    """The result of checking a history.

    Attributes:
        verdict: "linearizable", "not-linearizable" or "unknown".
        findings: The violations, earliest first. There is at most one per key.
        undecided: The reason for each key whose result is unknown.
        steps: The work done, which is the same on every machine.
        first_values: The keys that are linearizable only if they already had a value when the history began, each with
            the values that would fit.
    """

    verdict: str
    findings: tuple[KeyViolation, ...]
    undecided: dict[str, str]
    steps: int
    first_values: dict[str, tuple[State, ...]] = {}


class KeyChecker:
    """The resumable check of one key. Call `advance` until `state` holds a result.

    Attributes:
        state: The result: "ok", "violated" or "unknown". It is "" while the key is undecided.
        position: The position at which the non-linearizable prefix ends, if the result is "violated".
        reason: Why the check gave up, if the result is "unknown".
        initial_values: The values that the key may have had initially. A violation must hold for all of them.
        valid_initial_values: The initial values from which the history was found linearizable.
        inconclusive_reason: Why the initial values could not be inferred, or "". If it is set, `check_history` reports
            a violation as unknown.
        uses_search: Whether the key needs the depth-first search, whose steps count towards the step limit.
    """

    def __init__(
        self, key: str, operations: Sequence[Operation], has_appends: bool, initial_values: Sequence[State] = (None,)
    ) -> None:
        self.key = key
        self.operations = operations
        self.has_appends = has_appends
        self.initial_values = tuple(initial_values)
        self.state = self.reason = self.inconclusive_reason = ""
        self.valid_initial_values: tuple[State, ...] = ()
        self.position = NEVER
        self.steps = 0
        self.uses_search = has_appends
        if not has_appends and prove_linearizable(operations, self.initial_values[0]):
            self.state = OK
            self.valid_initial_values = self.initial_values[:1]
            self.steps = len(operations)
        self._register_checker = None if has_appends or self.state else RegisterChecker(operations, initial_values)
        self._graph: LinearizationGraph | None = None
        self._search: LinearizationSearch | None = None
        self._untried_initial_values = list(initial_values)
        self._unwritten_read_at = NEVER  # position of the first read of a value that was never written
        self._stuck_at = -1  # position of the completion that the search has not passed yet
        self._stuck_slices = 0

    @property
    def search_started(self) -> bool:
        """Whether the depth-first search has started."""
        return self._graph is not None

    @property
    def operations_checked(self) -> int:
        """The number of completions processed so far."""
        return (
            len(self.operations)
            if self.state or self._register_checker is None
            else self._register_checker.completions_checked
        )

    def advance(self, steps: int) -> None:
        """Continue the check for about `steps` steps."""
        if self._register_checker is None:
            self._continue_search(steps)
            return
        before = self._register_checker.steps
        self._register_checker.advance(steps)
        self.steps += self._register_checker.steps - before
        if self._register_checker.state == UNKNOWN:
            # Too hard for the register checker: later slices use the depth-first search.
            stuck = self._register_checker.position
            self._register_checker = None
            self.uses_search = True
            if stuck > 0:
                self._seek_violation_near(stuck)
        elif self._register_checker.state:
            self.state = self._register_checker.state
            self.position = self._register_checker.position
            self.valid_initial_values = self._register_checker.valid_initial_values
            self._register_checker = None

    def give_up(self, reason: str) -> None:
        """Stop the check. The result is unknown, unless a read of a value that was never written has been found."""
        self.state = UNKNOWN
        self.reason = reason
        if self._unwritten_read_at < NEVER:
            self.state = VIOLATED
            self.position = self._unwritten_read_at
        self._graph = self._search = None

    def _continue_search(self, steps: int) -> None:
        """Continue the depth-first search, trying one initial value after another."""
        try:
            graph = self._graph = self._graph or self._build_graph()
        except SearchLimitExceeded as limit_error:
            self.give_up(str(limit_error))
            return
        search = self._search = self._search or LinearizationSearch(graph, self._untried_initial_values.pop(0))
        before = search.steps
        is_linearizable = search.advance(steps)
        self.steps += search.steps - before
        if is_linearizable is None:
            self._try_excerpt_when_stuck(search.blocked_position)
            return
        self._search = None
        if is_linearizable:
            self.valid_initial_values += (search.start,)
        if is_linearizable and self._unwritten_read_at < NEVER:
            self.state = VIOLATED
            self.position = self._unwritten_read_at
        elif self.valid_initial_values[:1] == self.initial_values[:1] or (
            self.valid_initial_values and not self._untried_initial_values
        ):
            self.state = OK
        elif not self._untried_initial_values:
            self.state = VIOLATED
            self.position = self._find_first_violation(search.blocked_position)
        self._graph = None if self.state else graph

    def _try_excerpt_when_stuck(self, blocked_position: int) -> None:
        """Check excerpts once the search has been stuck at `blocked_position` for `_STUCK_SLICES` slices."""
        if blocked_position != self._stuck_at:
            self._stuck_at = blocked_position
            self._stuck_slices = 0
        self._stuck_slices += 1
        if self._stuck_slices == _STUCK_SLICES:
            self._seek_violation_near(blocked_position)

    def _seek_violation_near(self, blocked_position: int) -> None:
        """In a long history, look for a violation in excerpts near `blocked_position`, where the check is stuck."""
        if len(self.operations) > _FULL_SEARCH_OPERATIONS_MAX:
            ends = sorted(
                o.returned_at for o in self.operations if o.outcome == "ok" and o.returned_at >= blocked_position
            )
            position = self._first_violation_near(blocked_position, ends[:_EXCERPT_PREFIXES_MAX])
            if position:
                self.state = VIOLATED
                self.position = position
                self._graph = self._search = None

    def _build_graph(self) -> LinearizationGraph:
        """Build the graph that the depth-first search explores."""
        # A read of a value that was never written is a violation, so only the prefix before it needs to be searched.
        found = find_unwritten_read(self.operations, self.initial_values)
        self._unwritten_read_at = found.returned_at if found else NEVER
        return LinearizationGraph(history_prefix(self.operations, self._unwritten_read_at - 1))

    def _find_first_violation(self, reached_position: int) -> int:
        """Return the end of the shortest non-linearizable prefix, given the furthest position the search reached."""
        # The prefix that ends at `reached_position` may still be linearizable, because operations that complete later
        # count as pending in it. Longer prefixes are therefore tried too.
        ends = {o.returned_at for o in self.operations if o.outcome in ("ok", "fail")}
        positions = sorted(
            position for position in ends if reached_position <= position < min(self._unwritten_read_at, NEVER)
        )
        if len(self.operations) > _FULL_SEARCH_OPERATIONS_MAX:
            # If the excerpts are inconclusive, report the completion that the search could not pass.
            return self._first_violation_near(reached_position, positions[:_EXCERPT_PREFIXES_MAX]) or reached_position

        def is_linearizable_prefix(length: int) -> bool:
            return _is_prefix_linearizable(self.operations, positions[length - 1], self.initial_values) is not False

        reach = 1  # the position is usually close, so search exponentially before bisecting
        while reach < len(positions) and is_linearizable_prefix(reach):
            reach = 2 * reach + 1
        return positions[find_shortest_failing_prefix(min(reach, len(positions)), is_linearizable_prefix) - 1]

    def _first_violation_near(self, reached_position: int, positions: Sequence[int]) -> int:
        """Return the first of `positions` at which an excerpt around `reached_position` proves a violation, or 0."""
        at = bisect_left(self.operations, reached_position, key=lambda o: o.invoked_at)
        nearby, skipped = drop_older_operations(self.operations[: at + _EXCERPT_PREFIXES_MAX], at)
        initial_values = None if skipped else self.initial_values
        checker = BudgetedChecker(self.has_appends)
        for position in positions:
            prefix = history_prefix(nearby, position)
            last = next((n for n, o in enumerate(prefix) if o.returned_at == position), -1)
            if not self.has_appends and last >= 0 and prove_stale_read(prefix, last, initial_values):
                return position
            if (
                checker.is_linearizable(build_excerpt(prefix, len(prefix) - _EXCERPT_OPERATIONS, initial_values))
                is False
            ):
                return position
        return 0


def _is_prefix_linearizable(
    operations: Sequence[Operation], position: int, initial_values: Sequence[State]
) -> bool | None:
    """Return whether the history up to `position` is linearizable, or None if a limit was reached."""
    try:
        graph = LinearizationGraph(history_prefix(operations, position))
    except SearchLimitExceeded:
        return None
    return LinearizationSearch(graph, initial_values[0], initial_values[1:]).advance(_PREFIX_STEPS_MAX)


def check_history(
    operations: Operations, steps_max: int = STEPS_MAX, initial: State = None, on_progress: Progress | None = None
) -> HistoryResult:
    """Check every key of a history for linearizability.

    Args:
        steps_max: The step limit, not counting a small allowance per operation.
        initial: The initial value of every key as text in EDN (Jepsen's data format), None for absent, or `UNSTATED` to
            infer the possibilities.

    Raises:
        Malformed: A value has the wrong type for its operation, or the history spells one key or value in two ways,
            such as 1 and "1".
    """
    reject_mixed_spellings(operations.by_key)
    key_checks = [
        _build_key_checker(key, key_operations, operations.model, None if key in operations.emptied else initial)
        for key, key_operations in operations.by_key.items()
    ]
    spent = _run_round_robin(
        key_checks, steps_max, lambda: any(key_check.state == VIOLATED for key_check in key_checks), on_progress
    )
    for key_check in key_checks:
        if key_check.inconclusive_reason and key_check.state == VIOLATED:
            key_check.state = UNKNOWN
            key_check.reason = key_check.inconclusive_reason
    violated = sorted(
        (key_check for key_check in key_checks if key_check.state == VIOLATED), key=lambda key_check: key_check.position
    )
    findings = tuple(
        KeyViolation(
            key_check.key,
            key_check.position,
            _find_violating_operation(key_check),
            key_check.has_appends,
            key_check.initial_values,
        )
        for key_check in violated
    )
    first_values = {
        key_check.key: key_check.valid_initial_values
        for key_check in key_checks
        if key_check.state == OK and key_check.initial_values[0] not in key_check.valid_initial_values
    }
    undecided = {key_check.key: key_check.reason for key_check in key_checks if key_check.state == UNKNOWN}
    undecided |= {
        key: f"linearizable only if the initial value was {' or '.join(value or 'nil' for value in values)}"
        for key, values in first_values.items()
    }
    if findings:
        verdict = NOT_LINEARIZABLE
    elif undecided or not operations.completed:
        verdict = UNKNOWN
    else:
        verdict = LINEARIZABLE
    return HistoryResult(verdict, findings, undecided, spent, first_values)


def _build_key_checker(key: str, operations: Sequence[Operation], model: str, initial: State) -> KeyChecker:
    """Create the checker of one key, with the stated initial value or else the inferred candidates.

    `model` names the data type that the history tests (`Operations.model`).
    """
    has_appends = normalize_values(operations, model)
    if initial != UNSTATED:
        return KeyChecker(key, operations, has_appends, (normalize_initial_value(initial, operations, model),))
    try:
        return KeyChecker(key, operations, has_appends, infer_initial_values(operations))
    except SearchLimitExceeded as limit_error:
        key_check = KeyChecker(key, operations, has_appends)
        key_check.inconclusive_reason = str(limit_error)
        return key_check


def _run_round_robin(
    checkers: list[KeyChecker], steps_max: int, has_violation: Callable[[], bool], on_progress: Progress | None = None
) -> int:
    """Advance the keys round-robin until all are decided or the step limit is reached. Return the total steps.

    Once `has_violation` reports a violation on any key, the depth-first searches that have started are given up.
    """
    waiting = deque(key_check for key_check in checkers if not key_check.state)
    spent = 0
    operations_checked = sum(key_check.operations_checked for key_check in checkers if key_check.state)
    limit = steps_max + _FREE_STEPS_PER_OPERATION * sum(len(key_check.operations) for key_check in checkers)
    while waiting:
        key_check = waiting.popleft()
        before = key_check.steps
        checked_before = key_check.operations_checked
        if key_check.search_started and has_violation():
            key_check.give_up("search stopped after a violation was found on another key")
            continue
        key_check.advance(SLICE_STEPS)
        spent += key_check.steps - before if key_check.uses_search else 0
        operations_checked += key_check.operations_checked - checked_before
        if on_progress is not None:
            on_progress(operations_checked, spent)
        if not key_check.state and key_check.uses_search and spent >= limit:
            key_check.give_up(f"search limit of {steps_max} steps reached")
        elif not key_check.state:
            waiting.append(key_check)
    return sum(key_check.steps for key_check in checkers)


def _find_violating_operation(checker: KeyChecker) -> Operation:
    return next(o for o in checker.operations if o.returned_at == checker.position)
