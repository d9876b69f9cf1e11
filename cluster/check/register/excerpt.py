"""Proves a linearizability violation from a short part of one key's history, when the whole is too slow to check.

For example, if a write completes and a later read returns an overwritten value, a few operations prove the violation,
however many came before them.

An excerpt assumes nothing about the operations before it. The exception is an excerpt that starts at the beginning of
the history, which keeps the history's initial values.

An excerpt treats a mutation as indeterminate if it was still in progress when the excerpt began.

Invariant: if an excerpt is not linearizable, neither is the whole history. A linearizable excerpt proves nothing.
"""

from collections.abc import Iterable, Sequence
from copy import copy

import msgspec

from cluster.check.models import UNOBSERVABLE, Value, has_append, observed_value
from cluster.check.operations import NEVER, Operation
from cluster.check.register.append_content import may_contribute_to, to_content
from cluster.check.register.initial_values import infer_initial_values
from cluster.check.register.linearization_graph import LinearizationGraph, LinearizationSearch, ValueCollectingGraph
from cluster.check.register.register_checker import RegisterChecker
from cluster.check.register.search import SearchLimitExceeded
from cluster.check.violation import OK, UNKNOWN

_BUDGET_STEPS = 60_000  # the default limit on the total search steps of one `BudgetedChecker`
_STEPS_PER_CHECK_MAX = 2_000  # the limit on the steps of one depth-first search
_PRECEDING_OPERATIONS_KEPT = 200  # see `drop_older_operations`
_MISSED_MUTATIONS_MAX = 8  # `prove_stale_read` tries at most this many candidates for the mutation that a read missed
_INDETERMINATE_MAX = 8  # with more indeterminate operations, a short search runs before `RegisterChecker`
_SHORT_SEARCH_STEPS_PER_OPERATION = 2


class Excerpt(msgspec.Struct, frozen=True):
    """A part of one key's history.

    Attributes:
        initial_values: The values that the key may have at the start of the excerpt, or None for any value.
        omitted_writes: The number of earlier indeterminate mutations that were left out because nothing observes them.
    """

    operations: tuple[Operation, ...]
    initial_values: tuple[Value, ...] | None
    omitted_writes: int = 0


def build_excerpt(history: Sequence[Operation], start_index: int, initial_values: tuple[Value, ...] | None) -> Excerpt:
    """Return the excerpt of `history`, which is in invocation order, from `start_index` to the end.

    `initial_values` are the key's possible values at the start of the whole history. The excerpt keeps them only if
    `start_index` is 0.
    """
    if start_index <= 0:
        return Excerpt(tuple(o for o in history if o.affects_linearizability), initial_values)
    invoked_at = history[start_index].invoked_at
    recent = [o for o in history[start_index:] if o.affects_linearizability]
    pending = [
        o for o in history[:start_index] if o.effective_by > invoked_at and o.f != "read" and o.affects_linearizability
    ]
    indeterminate = [o for o in pending if o.effective_by == NEVER]
    others = [*recent, *(o for o in pending if o.effective_by != NEVER)]
    needed = _find_observed_indeterminate(indeterminate, others, has_append([*indeterminate, *others]))
    kept = [_with_unknown_outcome(o) for o in pending if o.effective_by != NEVER or o in needed]
    return Excerpt((*kept, *recent), None, len(indeterminate) - len(needed))


def drop_older_operations(history: Sequence[Operation], start_index: int) -> tuple[list[Operation], int]:
    """Drop the operations that are more than `_PRECEDING_OPERATIONS_KEPT` places before `start_index`.

    Return the remaining operations and the number dropped.
    """
    begin = start_index - _PRECEDING_OPERATIONS_KEPT
    if begin <= 0:
        return list(history), 0
    # An older operation that was still in progress at the cutoff is kept, as an indeterminate one.
    older = [_with_unknown_outcome(o) for o in history[:begin] if o.effective_by > history[begin].invoked_at]
    return [*older, *history[begin:]], begin - len(older)


def _with_unknown_outcome(operation: Operation) -> Operation:
    indeterminate = copy(operation)
    indeterminate.effective_by = NEVER
    indeterminate.outcome = operation.outcome and "info"
    return indeterminate


def _find_observed_indeterminate(
    indeterminate: Sequence[Operation], recent: Sequence[Operation], has_appends: bool
) -> set[Operation]:
    """Return the indeterminate operations that may have led to a value that an operation in `recent` observed."""
    wanted = {observed_value(o) for o in recent if o.f in ("read", "cas")}
    found: set[Operation] = set()
    changed = True
    while changed:
        more = _find_producers((o for o in indeterminate if o not in found), wanted, has_appends)
        found.update(more)
        # A CAS in the result also needs the operations that may have produced its expected value.
        wanted |= {o.expect for o in more if o.f == "cas"}
        changed = bool(more)
    return found


def _find_producers(mutations: Iterable[Operation], values: set[Value], has_appends: bool) -> set[Operation]:
    """Return the mutations that may have contributed to one of `values`. There are no false negatives."""
    if not has_appends:
        return {o for o in mutations if o.value in values}
    # A write may be the start of an observed value, and an append may be any part of it.
    contents = {to_content(value) for value in values}
    return {o for o in mutations if any(may_contribute_to(o, content) for content in contents)}


def _candidate_initial_values(operations: Sequence[Operation]) -> tuple[Value, ...]:
    """Return the initial values to try for an excerpt that may start with any value."""
    absent = any(observed_value(o) is None for o in operations if o.f in ("read", "cas"))
    # Try each value that may have been observed before any overwrite. `UNOBSERVABLE` stands for all other values.
    return (UNOBSERVABLE, *infer_initial_values(operations, is_excerpt=True)[not absent :])


class BudgetedChecker:
    """Checks excerpts of one key until its *budget*, a total number of search steps, runs out.

    Args:
        has_appends: Whether the key has append operations.
    """

    def __init__(self, has_appends: bool, budget_steps: int = _BUDGET_STEPS) -> None:
        self.has_appends = has_appends
        self.steps_left = budget_steps

    def is_linearizable(self, excerpt: Excerpt) -> bool | None:
        """Return whether the excerpt is linearizable from some initial value, or None if a limit was reached."""
        if len(excerpt.operations) > self.steps_left:
            return None
        self.steps_left -= len(excerpt.operations)
        try:
            initial_values = (
                infer_initial_values(excerpt.operations, is_excerpt=True)
                if excerpt.initial_values is None
                else excerpt.initial_values
            )
            result = None if self.has_appends else self._check_register(excerpt.operations, initial_values)
            if result is not None:
                return result
            return self._search_linearization(LinearizationGraph(excerpt.operations), initial_values)
        except SearchLimitExceeded:
            return None

    def reachable_values(self, excerpt: Excerpt) -> tuple[list[Value], list[Value]]:
        """Return the values that the key can hold during the excerpt, and the values that it can hold at the end.

        Both lists may be incomplete if the budget runs out.
        """
        if len(excerpt.operations) > self.steps_left:
            return [], []
        self.steps_left -= len(excerpt.operations)
        try:
            graph = ValueCollectingGraph(excerpt.operations)
            self._search_linearization(
                graph,
                _candidate_initial_values(excerpt.operations)
                if excerpt.initial_values is None
                else excerpt.initial_values,
            )
        except SearchLimitExceeded:
            return [], []
        during = [value for value in graph.visited_values if value != UNOBSERVABLE]
        at_end = [value for value in graph.final_values if value != UNOBSERVABLE]
        return during, at_end

    def _check_register(self, operations: Sequence[Operation], initial_values: Sequence[Value]) -> bool | None:
        # With many indeterminate operations, the search finds a linearization much sooner than `RegisterChecker`.
        # To show that there is none, however, it has to try every subset of them, so this attempt is short.
        if sum(o.effective_by == NEVER for o in operations) > _INDETERMINATE_MAX:
            steps_max = _SHORT_SEARCH_STEPS_PER_OPERATION * len(operations)
            result = self._search_linearization(LinearizationGraph(operations), initial_values, steps_max)
            if result is not None:
                return result
        checker = RegisterChecker(operations, initial_values)
        checker.run_to_completion()
        self.steps_left -= checker.steps // 10
        return None if checker.verdict == UNKNOWN else checker.verdict == OK

    def _search_linearization(
        self, graph: LinearizationGraph, initial_values: Sequence[Value], steps_max: int = _STEPS_PER_CHECK_MAX
    ) -> bool | None:
        search = LinearizationSearch(graph, initial_values[0], initial_values[1:])
        result = search.advance(max(1, min(steps_max, _STEPS_PER_CHECK_MAX, self.steps_left)))
        self.steps_left -= search.steps
        return result


# ---- short proofs ---------------------------------------------------------------------------------------------------


def prove_stale_read(
    history: Sequence[Operation], read_index: int, initial_values: tuple[Value, ...] | None
) -> Excerpt | None:
    """Return an excerpt that proves that `history[read_index]` is a stale read, or None if none is found.

    A stale read, the most common violation, misses a mutation that completed before the read was invoked.
    `initial_values` is as in `build_excerpt`.
    """
    culprit = history[read_index]
    for mutation_index in _find_earlier_mutations(history, read_index):
        excerpt = build_excerpt(history, mutation_index, initial_values)
        reduced = drop_unobserved(
            excerpt.operations,
            [o for o in excerpt.operations if o is not history[mutation_index]],
            culprit,
            has_appends=False,
        )
        found = Excerpt(tuple(reduced), excerpt.initial_values)
        if BudgetedChecker(has_appends=False).is_linearizable(found) is False:
            return found
    return None


def _find_earlier_mutations(history: Sequence[Operation], read_index: int) -> list[int]:
    """Return the indexes of the last successful mutations that completed before operation `read_index` was invoked."""
    found: list[int] = []
    for index in range(read_index - 1, -1, -1):
        operation = history[index]
        if (
            operation.f != "read"
            and operation.outcome == "ok"
            and operation.effective_by < history[read_index].invoked_at
        ):
            found.append(index)
            if len(found) == _MISSED_MUTATIONS_MAX:
                break
    return found


def drop_unobserved(
    operations: Sequence[Operation], to_remove: Iterable[Operation], culprit: Operation, has_appends: bool
) -> list[Operation]:
    """Return `operations` without those in `to_remove`, but keep the ones that the proof of a violation needs.

    The proof needs `culprit`, the operation that cannot be linearized, and every mutation whose value a remaining
    operation may have observed. `has_appends` is whether the key has append operations.
    """
    removed = {o for o in to_remove if o is not culprit}
    while True:
        values = {observed_value(o) for o in operations if o not in removed and o.f in ("read", "cas")}
        restored = _find_producers({o for o in removed if o.f != "read"}, values, has_appends)
        if not restored:
            return [o for o in operations if o not in removed]
        removed -= restored
