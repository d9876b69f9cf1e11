"""Reduces a linearizability violation to a *witness*: a few operations that show the problem to a person.

For example, the witness of a stale read in a long history may be just "write 1, write 2, read 1". The operation that
cannot be linearized, here the read, is the *culprit*. `build_witness` works in three steps:
1. Take ever longer *excerpts* of the history that end with the violation, until one is not linearizable by itself.
2. Remove operations from that excerpt for as long as it stays non-linearizable. The result is the *proof*.
3. For each successful read or compare-and-set (CAS) in the proof, list the values that it could have *observed*, that
   is, returned or expected.

The work is limited by a budget that does not depend on the length of the history. If no proof is found, the witness is
the culprit and the last few operations before it.

Invariant: removing operations never creates a violation, because a write stays while any remaining operation observes
its value.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from copy import copy

import msgspec

from cluster.check.excerpt import (
    BudgetedChecker,
    Excerpt,
    build_excerpt,
    drop_older_operations,
    drop_unobserved,
    prove_stale_read,
)
from cluster.check.history_checker import KeyViolation
from cluster.check.models import Value, observed_value
from cluster.check.operations import NEVER, Operation, history_prefix
from cluster.check.reasons import Reason, ReasonKind, find_reason
from cluster.check.search import SearchLimitExceeded

POSSIBLE_VALUES_MAX = 8
_UNPROVEN_CONTEXT_OPERATIONS = 8  # the operations shown before the culprit if there is no proof
_EXCERPT_SIZES = (16, 64, 256, 1_024, 4_096, 16_384)  # how many operations before the culprit each excerpt starts
# The number of preceding operations used to compute the values that an operation could have observed.
_SURROUNDING_OPERATIONS = 48


class WitnessOperation(msgspec.Struct, frozen=True, kw_only=True):
    """One operation of a witness, as it stood when the violation occurred.

    Attributes:
        invoked_at: The index of the invocation in the history.
        returned_at: The index of the completion; None if the operation is pending or its outcome is unknown.
        is_culprit: Whether this is the operation that cannot be linearized.
        possible_values: The values that a successful read or CAS could have observed. None for other operations, and if
            the values could not be computed.
        has_more_values: Whether `possible_values` is incomplete.
    """

    operation: Operation
    invoked_at: int
    returned_at: int | None
    is_culprit: bool
    possible_values: tuple[Value, ...] | None
    has_more_values: bool = False


class Witness(msgspec.Struct, frozen=True):
    """A counterexample to linearizability on one key.

    Attributes:
        value_before: A value that the key could have held before the first operation shown.
        omitted_count: The number of the key's operations up to the violation that are not shown.
        operations: The operations of the counterexample, in invocation order.
        reason: The cause of the violation, if there is a single one.
        is_proven: Whether `operations` are non-linearizable by themselves. False if the search found no proof.
    """

    key: str
    value_before: Value
    omitted_count: int
    operations: tuple[WitnessOperation, ...]
    reason: Reason | None = None
    is_proven: bool = True


def build_witness(violation: KeyViolation, operations: Sequence[Operation]) -> Witness:
    """Build the witness of a violation from all operations on its key."""
    history = history_prefix(operations, violation.position)
    culprit = violation.operation
    kept = _find_proof(violation, history, culprit)
    numbers = {o.number for o in kept or _last_operations(history, culprit)} | {culprit.number}
    reason = find_reason(violation, operations, [o for o in history if o.number in numbers])
    if reason is not None and reason.failed_write is not None:
        numbers.add(reason.failed_write.number)
    nearby, skipped = drop_older_operations(
        history, next(index for index, o in enumerate(history) if o.number in numbers)
    )
    indexes = [index for index, o in enumerate(nearby) if o.number in numbers]
    checker = BudgetedChecker(violation.has_appends)
    try:
        value_before = _find_value_before(nearby, indexes[0], [nearby[index] for index in indexes], violation, checker)
    except SearchLimitExceeded:
        value_before = _last_successful_value(nearby[: indexes[0]])
    if reason is not None and reason.kind is ReasonKind.INITIAL_VALUE_CONFLICT and reason.operation is not None:
        value_before = observed_value(reason.operation)
    shown = tuple(
        _build_witness_operation(nearby, index, nearby[index] is culprit, violation, checker) for index in indexes
    )
    return Witness(violation.key, value_before, skipped + len(nearby) - len(shown), shown, reason, kept is not None)


def _build_witness_operation(
    nearby: Sequence[Operation], index: int, is_culprit: bool, violation: KeyViolation, checker: BudgetedChecker
) -> WitnessOperation:
    """Describe `nearby[index]`, with the values that it could have observed.

    `nearby` is the history from shortly before the witness up to the violation, including operations not shown.
    """
    operation = nearby[index]
    returned_at = None if operation.completed_at == NEVER or operation.outcome == "info" else operation.completed_at
    is_observer = operation.f in ("read", "cas") and operation.outcome == "ok"
    possible_values: tuple[Value, ...] | None = None
    has_more_values = False
    if is_observer:
        try:
            possible_values, has_more_values = _find_possible_values(nearby, index, violation, checker)
        except SearchLimitExceeded:
            pass
    if is_culprit and possible_values is not None and observed_value(operation) in possible_values:
        possible_values = None  # the excerpt is too short to rule out the observed value
        has_more_values = False
    return WitnessOperation(
        operation=operation,
        invoked_at=operation.invoked_at,
        returned_at=returned_at,
        is_culprit=is_culprit,
        possible_values=possible_values,
        has_more_values=has_more_values,
    )


# ---- minimization ---------------------------------------------------------------------------------------------------


def _find_proof(violation: KeyViolation, history: Sequence[Operation], culprit: Operation) -> list[Operation] | None:
    """Return a proof of the violation, or None if none is found within the budget."""
    at = next(index for index, o in enumerate(history) if o is culprit)
    if not violation.has_appends and culprit.outcome == "ok":
        excerpt = prove_stale_read(history, at, violation.initial_values)
        if excerpt is not None:
            return _shrink_proof(excerpt, culprit, BudgetedChecker(has_appends=False))
    checker = BudgetedChecker(violation.has_appends)
    for size in _EXCERPT_SIZES:
        excerpt = build_excerpt(history, at - size, violation.initial_values)
        if checker.is_linearizable(excerpt) is False:
            return _shrink_proof(excerpt, culprit, checker)
        if at <= size:
            break
    return None


def _last_operations(history: Sequence[Operation], culprit: Operation) -> list[Operation]:
    """Return the culprit and the last few operations that returned before it was invoked."""
    earlier = [o for o in history if o.affects_linearizability and o.effective_by < culprit.invoked_at][
        -_UNPROVEN_CONTEXT_OPERATIONS:
    ]
    return [*earlier, culprit]


def _shrink_proof(excerpt: Excerpt, culprit: Operation, checker: BudgetedChecker) -> list[Operation]:
    """Reduce a non-linearizable excerpt to a proof, by removing halves, then ever smaller chunks (Zeller's ddmin)."""
    kept = list(excerpt.operations)
    chunk_size = max(1, len(excerpt.operations) // 2)
    while checker.steps_left > 0:
        start = 0
        smaller = False
        while start < len(kept) and checker.steps_left > 0:
            rest = drop_unobserved(kept, kept[start : start + chunk_size], culprit, checker.has_appends)
            if len(rest) < len(kept) and checker.is_linearizable(Excerpt(tuple(rest), excerpt.initial_values)) is False:
                kept = rest
                smaller = True
            else:
                start += chunk_size
        if chunk_size == 1 and not smaller:
            break
        chunk_size = max(1, chunk_size // 2)
    return kept


# ---- possible values ------------------------------------------------------------------------------------------------


def _find_value_before(
    nearby: Sequence[Operation],
    first_index: int,
    witness_operations: Sequence[Operation],
    violation: KeyViolation,
    checker: BudgetedChecker,
) -> Value:
    """Return a value that the key could hold before the witness's first operation, `nearby[first_index]`."""
    # Prefer a value that an operation of the witness observes.
    wanted = [observed_value(o) for o in witness_operations if o.f in ("read", "cas")]
    if first_index == 0:
        return _choose_initial_value(
            [value for value in wanted if value in violation.initial_values], witness_operations, violation, checker
        )
    invoked_at = nearby[first_index].invoked_at
    # Operations that failed later had no effect, even though they were still pending at this position.
    earlier = history_prefix([o for o in nearby[:first_index] if o.outcome != "fail"], invoked_at - 1)
    excerpt = build_excerpt(earlier, len(earlier) - _SURROUNDING_OPERATIONS, violation.initial_values)
    probe = copy(nearby[first_index])
    probe.f = "read"
    probe.outcome = "ok"
    probe.effective_by = invoked_at + 1
    probe.completed_at = invoked_at + 1
    others = [value for value in _candidate_values(excerpt.operations, probe, excerpt, checker) if value not in wanted]
    values = _observable_values((*wanted, *reversed(others)), excerpt.operations, probe, excerpt, checker)
    proof = tuple(o for o in witness_operations if o.affects_linearizability)
    return next((value for value in values if not checker.is_linearizable(Excerpt(proof, (value,)))), None)


def _choose_initial_value(
    candidates: Sequence[Value],
    witness_operations: Sequence[Operation],
    violation: KeyViolation,
    checker: BudgetedChecker,
) -> Value:
    """Choose the initial value to display, preferring one that is consistent with all operations but the culprit."""
    others = tuple(
        o for o in witness_operations if o.affects_linearizability and o.number != violation.operation.number
    )
    consistent = (value for value in candidates if checker.is_linearizable(Excerpt(others, (value,))))
    return next(consistent, candidates[0] if candidates else violation.initial_values[0])


def _last_successful_value(earlier: Sequence[Operation]) -> Value:
    """Return the value of the last successful operation other than an append."""
    return next((o.value for o in reversed(earlier) if o.outcome == "ok" and o.f != "append"), None)


def _find_possible_values(
    nearby: Sequence[Operation], index: int, violation: KeyViolation, checker: BudgetedChecker
) -> tuple[tuple[Value, ...], bool]:
    """Return the values that `nearby[index]` could have observed, and whether the list is incomplete."""
    operation = nearby[index]
    excerpt = build_excerpt(
        history_prefix(nearby, operation.effective_by), index - _SURROUNDING_OPERATIONS, violation.initial_values
    )
    others = [o for o in excerpt.operations if o.number != operation.number]
    found = list(
        _observable_values(
            _candidate_values(others, operation, excerpt, checker), others, copy(operation), excerpt, checker
        )
    )
    return tuple(sorted(found[-POSSIBLE_VALUES_MAX:], key=_value_sort_key)), len(
        found
    ) > POSSIBLE_VALUES_MAX or excerpt.omitted_writes > 0


def _observable_values(
    values: Iterable[Value], others: Sequence[Operation], probe: Operation, excerpt: Excerpt, checker: BudgetedChecker
) -> Iterator[Value]:
    """Yield each of `values` that the read or CAS `probe` could observe in a history with the operations `others`.

    This modifies `probe`, so pass a copy. Raise `SearchLimitExceeded` if the budget runs out.
    """
    for value in values:
        if probe.f == "read":
            probe.value = value
        else:
            probe.expect = value
        result = checker.is_linearizable(Excerpt((*others, probe), excerpt.initial_values))
        if result is None:
            raise SearchLimitExceeded
        if result:
            yield value


def _candidate_values(
    others: Sequence[Operation], operation: Operation, excerpt: Excerpt, checker: BudgetedChecker
) -> Iterable[Value]:
    """Return the values that the key may hold while `operation` runs."""
    if checker.has_appends:
        return checker.reachable_values(Excerpt(tuple(others), excerpt.initial_values))[0]
    mutations = [o for o in others if o.f != "read"]
    # A value is overwritten if its write completed before another mutation that completed before `operation` started.
    covered = max(
        (o.invoked_at for o in mutations if o.outcome == "ok" and o.effective_by < operation.invoked_at), default=-1
    )
    values = dict.fromkeys(o.value for o in mutations if o.effective_by > covered)
    if covered < 0:
        values |= dict.fromkeys(excerpt.initial_values or [observed_value(o) for o in others if o.f != "write"])
    return values


def _value_sort_key(value: Value) -> tuple[int, int, str]:
    """Return a sort key that orders absent first, then integers, then other values."""
    if value is None:
        return 0, 0, ""
    return (1, len(value), value) if value.isdecimal() else (2, 0, value)
