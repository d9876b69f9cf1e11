"""Checks excerpts of one key's history, so that a violation late in a long history is proven in bounded time.

Invariants:
- An excerpt is a relaxation: the key may start with any value, and operations that are pending at its start are
  indeterminate. If an excerpt is not linearizable, neither is the whole history.
- An exhausted budget yields None, never a guess.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from copy import copy

import msgspec

from cluster.check.initial_values import infer_initial_values
from cluster.check.linearizations import LinearizationGraph, LinearizationSearch, ReachableStates, may_contribute_to
from cluster.check.models import UNSEEN, State, quoted_content
from cluster.check.operations import NEVER, Operation
from cluster.check.register_checker import RegisterChecker
from cluster.check.search import SearchLimitExceeded
from cluster.check.violation import OK, UNKNOWN

_WORK_MAX = 60_000
_CHECK_STEPS = 2_000
_NEARBY = 200
# How many of the latest mutations are examined as the one that a stale read missed.
_OVERLOOKED_CHANGES_MAX = 8
_INDETERMINATE_MAX = 8


class Excerpt(msgspec.Struct, frozen=True):
    """A part of one key's history.

    Attributes:
        starts: The possible initial values, or None for any value.
        left_out: The number of older indeterminate writes that were omitted because nothing here observes them.
    """

    operations: tuple[Operation, ...]
    starts: tuple[State, ...] | None
    left_out: int = 0


def build_excerpt(history: Sequence[Operation], first: int, starts: tuple[State, ...] | None) -> Excerpt:
    """Return the history from index `first` on, plus the mutations pending then. `history` is in invocation order."""
    if first <= 0:
        return Excerpt(tuple(o for o in history if o.constrains), starts)
    begun = history[first].begun
    recent = [o for o in history[first:] if o.constrains]
    pending = [o for o in history[:first] if o.ended > begun and o.f != "read" and o.constrains]
    indeterminate = [o for o in pending if o.ended == NEVER]
    needed = _useful_unknowns(indeterminate, [*recent, *(o for o in pending if o.ended != NEVER)])
    kept = [_with_unknown_outcome(o) for o in pending if o.ended != NEVER or o in needed]
    return Excerpt((*kept, *recent), None, len(indeterminate) - len(needed))


def drop_older_operations(history: Sequence[Operation], first: int) -> tuple[list[Operation], int]:
    """Drop the operations that completed long before index `first`. Return the rest and the number dropped."""
    begin = first - _NEARBY
    if begin <= 0:
        return list(history), 0
    older = [_with_unknown_outcome(o) for o in history[:begin] if o.ended > history[begin].begun]
    return [*older, *history[begin:]], begin - len(older)


def _with_unknown_outcome(operation: Operation) -> Operation:
    """Return an indeterminate copy of the operation."""
    indeterminate = copy(operation)
    indeterminate.ended = NEVER
    indeterminate.outcome = operation.outcome and "info"
    return indeterminate


def _useful_unknowns(indeterminate: Sequence[Operation], recent: Sequence[Operation]) -> set[Operation]:
    """Return the indeterminate operations that `recent` may have observed, directly or through a CAS chain."""
    wanted = {observed_value(o) for o in recent if o.f in ("read", "cas")}
    found: set[Operation] = set()
    changed = True
    while changed:
        more = [o for o in indeterminate if o not in found and may_have_produced(o, wanted)]
        found.update(more)
        wanted |= {o.expect for o in more if o.f == "cas"}
        changed = bool(more)
    return found


def observed_value(operation: Operation) -> State:
    """Return the value that a read returned or a compare-and-set expected."""
    return operation.value if operation.f == "read" else operation.expect


def may_have_produced(operation: Operation, values: set[State]) -> bool:
    """Return whether a mutation may have contributed to one of `values`. There are no false negatives."""
    if operation.f == "append":
        return any(may_contribute_to(operation, value or "") for value in values)
    return operation.value in values


def _possible_first_states(operations: Sequence[Operation]) -> tuple[State, ...]:
    """Return the candidate initial states: `UNSEEN` for all unobserved values, and absent only if it was observed."""
    absent = any(observed_value(o) is None for o in operations if o.f in ("read", "cas"))
    return (UNSEEN, *infer_initial_values(operations, part=True)[not absent :])


class BudgetedChecker:
    """Checks excerpts within a shared step budget. Once the budget is spent, every result is None."""

    def __init__(self, grows: bool, work: int = _WORK_MAX) -> None:
        self.grows = grows
        self.steps_left = work

    def is_linearizable(self, part: Excerpt) -> bool | None:
        """Return whether the excerpt is linearizable from some initial value, or None if undecided."""
        if len(part.operations) > self.steps_left:
            return None
        self.steps_left -= len(part.operations)
        try:
            starts = infer_initial_values(part.operations, part=True) if part.starts is None else part.starts
            # With many indeterminate operations, searching for one linearization beats tracking all configurations.
            if not self.grows and sum(o.ended == NEVER for o in part.operations) <= _INDETERMINATE_MAX:
                register_checker = RegisterChecker(part.operations, starts)
                register_checker.run_to_completion()
                self.steps_left -= register_checker.steps // 10
                if register_checker.state != UNKNOWN:
                    return register_checker.state == OK
            return self._search_linearization(LinearizationGraph(part.operations), starts)
        except SearchLimitExceeded:
            return None

    def reachable_values(self, part: Excerpt) -> tuple[list[State], list[State]]:
        """Return the values that the key can hold at any time, and at the end. The budget may truncate both lists."""
        if len(part.operations) > self.steps_left:
            return [], []
        self.steps_left -= len(part.operations)
        try:
            traversal = ReachableStates(part.operations)
            self._search_linearization(
                traversal, _possible_first_states(part.operations) if part.starts is None else part.starts
            )
        except SearchLimitExceeded:
            return [], []
        return [value for value in traversal.states if value != UNSEEN], [
            value for value in traversal.last if value != UNSEEN
        ]

    def _search_linearization(self, graph: LinearizationGraph, starts: Sequence[State]) -> bool | None:
        search = LinearizationSearch(graph, starts[0], starts[1:])
        result = search.advance(max(1, min(_CHECK_STEPS, self.steps_left)))
        self.steps_left -= search.steps
        return result


# ---- short proofs ---------------------------------------------------------------------------------------------------


def prove_stale_read(history: Sequence[Operation], at: int, starts: tuple[State, ...] | None) -> Excerpt | None:
    """Try to prove the most common violation: operation `at` missed a mutation that completed before it started."""
    culprit = history[at]
    for change in _earlier_changes(history, at):
        part = build_excerpt(history, change, starts)
        reduced = drop_unobserved(
            part.operations, [o for o in part.operations if o is not history[change]], culprit, grows=False
        )
        found = Excerpt(tuple(reduced), part.starts)
        if BudgetedChecker(grows=False).is_linearizable(found) is False:
            return found
    return None


def _earlier_changes(history: Sequence[Operation], at: int) -> list[int]:
    """Return the indexes of the last successful mutations that completed before operation `at` was invoked."""
    found: list[int] = []
    for index in range(at - 1, -1, -1):
        operation = history[index]
        if operation.f != "read" and operation.outcome == "ok" and operation.ended < history[at].begun:
            found.append(index)
            if len(found) == _OVERLOOKED_CHANGES_MAX:
                break
    return found


def drop_unobserved(
    kept: Sequence[Operation], left_out: Iterable[Operation], culprit: Operation, grows: bool
) -> list[Operation]:
    """Remove `left_out` from `kept`, except for the culprit and mutations that a remaining operation may observe."""
    removed = {o for o in left_out if o is not culprit}
    while True:
        values = {observed_value(o) for o in kept if o not in removed and o.f in ("read", "cas")}
        texts: set[State] = {quoted_content(value) for value in values} if grows else values
        restored = {o for o in removed if o.f != "read" and may_have_produced(o, texts)}
        if not restored:
            return [o for o in kept if o not in removed]
        removed -= restored
