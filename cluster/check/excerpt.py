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


def build_excerpt(known: Sequence[Operation], first: int, starts: tuple[State, ...] | None) -> Excerpt:
    """Return the history from index `first` on, plus the mutations pending then. `known` is in invocation order."""
    if first <= 0:
        return Excerpt(tuple(o for o in known if o.constrains), starts)
    begun = known[first].begun
    recent = [o for o in known[first:] if o.constrains]
    open_ = [o for o in known[:first] if o.ended > begun and o.f != "read" and o.constrains]
    indeterminate = [o for o in open_ if o.ended == NEVER]
    needed = _useful_unknowns(indeterminate, [*recent, *(o for o in open_ if o.ended != NEVER)])
    kept = [_with_unknown_outcome(o) for o in open_ if o.ended != NEVER or o in needed]
    return Excerpt((*kept, *recent), None, len(indeterminate) - len(needed))


def drop_older_operations(known: Sequence[Operation], first: int) -> tuple[list[Operation], int]:
    """Drop the operations that completed long before index `first`. Return the rest and the number dropped."""
    begin = first - _NEARBY
    if begin <= 0:
        return list(known), 0
    older = [_with_unknown_outcome(o) for o in known[:begin] if o.ended > known[begin].begun]
    return [*older, *known[begin:]], begin - len(older)


def _with_unknown_outcome(operation: Operation) -> Operation:
    """Return an indeterminate copy of the operation."""
    unsure = copy(operation)
    unsure.ended = NEVER
    unsure.outcome = operation.outcome and "info"
    return unsure


def _useful_unknowns(indeterminate: Sequence[Operation], recent: Sequence[Operation]) -> set[Operation]:
    """Return the indeterminate operations that `recent` may have observed, directly or through a CAS chain."""
    wanted = {observed_value(o) for o in recent if o.f in ("read", "cas")}
    found: set[Operation] = set()
    growing = True
    while growing:
        more = [o for o in indeterminate if o not in found and may_have_produced(o, wanted)]
        found.update(more)
        wanted |= {o.expect for o in more if o.f == "cas"}
        growing = bool(more)
    return found


def observed_value(operation: Operation) -> State:
    """Return the value that a read returned or a compare-and-set expected."""
    return operation.value if operation.f == "read" else operation.expect


def may_have_produced(operation: Operation, values: set[State]) -> bool:
    """Return whether a mutation may have contributed to one of `reachable_values`. There are no false negatives."""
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
                quick = RegisterChecker(part.operations, starts)
                quick.run_to_completion()
                self.steps_left -= quick.steps // 10
                if quick.state != UNKNOWN:
                    return quick.state == OK
            return self._search_linearization(LinearizationGraph(part.operations), starts)
        except SearchLimitExceeded:
            return None

    def reachable_values(self, part: Excerpt) -> tuple[list[State], list[State]]:
        """Return the values that the key can hold at any time, and at the end. The budget may truncate both lists."""
        if len(part.operations) > self.steps_left:
            return [], []
        self.steps_left -= len(part.operations)
        try:
            tour = ReachableStates(part.operations)
            self._search_linearization(
                tour, _possible_first_states(part.operations) if part.starts is None else part.starts
            )
        except SearchLimitExceeded:
            return [], []
        return [value for value in tour.states if value != UNSEEN], [value for value in tour.last if value != UNSEEN]

    def _search_linearization(self, orders: LinearizationGraph, starts: Sequence[State]) -> bool | None:
        trial = LinearizationSearch(orders, starts[0], starts[1:])
        answer = trial.advance(max(1, min(_CHECK_STEPS, self.steps_left)))
        self.steps_left -= trial.steps
        return answer


# ---- short proofs ---------------------------------------------------------------------------------------------------


def prove_stale_read(known: Sequence[Operation], at: int, starts: tuple[State, ...] | None) -> Excerpt | None:
    """Try to prove the most common violation: operation `at` missed a mutation that completed before it started."""
    culprit = known[at]
    for change in _earlier_changes(known, at):
        part = build_excerpt(known, change, starts)
        few = drop_unobserved(
            part.operations, [o for o in part.operations if o is not known[change]], culprit, grows=False
        )
        found = Excerpt(tuple(few), part.starts)
        if BudgetedChecker(grows=False).is_linearizable(found) is False:
            return found
    return None


def _earlier_changes(known: Sequence[Operation], at: int) -> list[int]:
    """Return the indexes of the last successful mutations that completed before operation `at` was invoked."""
    found: list[int] = []
    for place in range(at - 1, -1, -1):
        operation = known[place]
        if operation.f != "read" and operation.outcome == "ok" and operation.ended < known[at].begun:
            found.append(place)
            if len(found) == _OVERLOOKED_CHANGES_MAX:
                break
    return found


def drop_unobserved(
    kept: Sequence[Operation], left_out: Iterable[Operation], culprit: Operation, grows: bool
) -> list[Operation]:
    """Remove `left_out` from `kept`, except for the culprit and mutations that a remaining operation may observe."""
    gone = {o for o in left_out if o is not culprit}
    while True:
        values = {observed_value(o) for o in kept if o not in gone and o.f in ("read", "cas")}
        texts: set[State] = {quoted_content(value) for value in values} if grows else values
        back = {o for o in gone if o.f != "read" and may_have_produced(o, texts)}
        if not back:
            return [o for o in kept if o not in gone]
        gone -= back
