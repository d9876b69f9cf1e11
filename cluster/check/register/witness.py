"""Reduces a linearizability violation to a witness: a few operations that are not linearizable by themselves.

For example, the witness of a stale read in a long history may be just "write 1, write 2, read 1". The read is its
culprit. `build_witness` works in three steps:
1. Take ever longer excerpts (suffixes of the history), until one is not linearizable by itself.
2. Remove operations from that excerpt for as long as it stays non-linearizable.
3. Annotate each successful read or compare-and-set (CAS) with the values that it could have observed.

The work is limited by a budget that does not depend on the length of the history. If step 1 fails, the witness is
*unproven*: it shows the culprit and the last few operations before it.

Invariant: removing operations never creates a violation, because a write stays while any remaining operation observes
its value.
"""

from collections.abc import Sequence

import msgspec

from cluster.check.history_checker import KeyViolation
from cluster.check.models import Value, observed_value
from cluster.check.operations import NEVER, Operation, history_prefix
from cluster.check.register.excerpt import (
    BudgetedChecker,
    Excerpt,
    build_excerpt,
    drop_older_operations,
    drop_unobserved,
    prove_stale_read,
)
from cluster.check.register.reasons import Reason, ReasonKind, find_reason
from cluster.check.register.search import SearchLimitExceeded
from cluster.check.register.witness_values import find_possible_values, find_value_before

_UNPROVEN_CONTEXT_OPERATIONS = 8  # the operations shown before the culprit in an unproven witness
_EXCERPT_SIZES = (16, 64, 256, 1_024, 4_096, 16_384)  # operations before the culprit, in each successive excerpt


class WitnessOperation(msgspec.Struct, frozen=True, kw_only=True):
    """One operation of a witness. An operation that completed after the violation is shown as pending.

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
        is_proven: Whether `operations` are non-linearizable by themselves.
    """

    key: str
    value_before: Value
    omitted_count: int
    operations: tuple[WitnessOperation, ...]
    reason: Reason | None = None
    is_proven: bool = True


def build_witness(violation: KeyViolation, operations: Sequence[Operation]) -> Witness:
    """Build the witness of a violation from all operations on its key."""
    history = history_prefix(operations, violation.place)
    culprit = violation.operation
    if violation.evidence is not None:
        return _build_refusal_witness(culprit, violation.evidence, len(history))
    kept = _find_witness_operations(violation, history, culprit)
    numbers = {o.number for o in kept or _last_operations(history, culprit)} | {culprit.number}
    reason = find_reason(violation, operations, [o for o in history if o.number in numbers])
    if reason is not None and reason.failed_write is not None:
        numbers.add(reason.failed_write.number)
    recent_history, skipped = drop_older_operations(
        history, next(index for index, o in enumerate(history) if o.number in numbers)
    )
    indexes = [index for index, o in enumerate(recent_history) if o.number in numbers]
    checker = BudgetedChecker(violation.grows)
    value_before = find_value_before(
        recent_history, indexes[0], [recent_history[index] for index in indexes], violation, checker
    )
    if reason is not None and reason.kind is ReasonKind.INITIAL_VALUE_CONFLICT and reason.operation is not None:
        value_before = observed_value(reason.operation)
    shown = tuple(
        _build_witness_operation(recent_history, index, recent_history[index] is culprit, violation, checker)
        for index in indexes
    )
    return Witness(
        violation.key, value_before, skipped + len(recent_history) - len(shown), shown, reason, kept is not None
    )


def _build_refusal_witness(cas: Operation, evidence: Operation, operation_count: int) -> Witness:
    shown = tuple(
        WitnessOperation(
            operation=each,
            invoked_at=each.invoked_at,
            returned_at=each.completed_at,
            is_culprit=each is cas,
            possible_values=(cas.expect,) if each is cas else None,
        )
        for each in (evidence, cas)
    )
    value_before = None if evidence.f == "write" else observed_value(evidence)  # a write does not depend on it
    reason = Reason(ReasonKind.REFUSED, cas.expect, evidence)
    return Witness(cas.key, value_before, operation_count - len(shown), shown, reason)


def _build_witness_operation(
    recent_history: Sequence[Operation], index: int, is_culprit: bool, violation: KeyViolation, checker: BudgetedChecker
) -> WitnessOperation:
    """Describe `recent_history[index]`, with the values that it could have observed.

    `recent_history` has all of the key's operations from shortly before the witness up to the violation.
    """
    operation = recent_history[index]
    returned_at = None if operation.completed_at == NEVER or operation.outcome == "info" else operation.completed_at
    is_observer = operation.f in ("read", "cas") and operation.outcome == "ok"
    possible_values: tuple[Value, ...] | None = None
    has_more_values = False
    if is_observer:
        try:
            possible_values, has_more_values = find_possible_values(recent_history, index, violation, checker)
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


def _find_witness_operations(
    violation: KeyViolation, history: Sequence[Operation], culprit: Operation
) -> list[Operation] | None:
    """Return a few operations that are not linearizable by themselves, or None if none are found within the budget."""
    at = next(index for index, o in enumerate(history) if o is culprit)
    if not violation.grows and culprit.outcome == "ok":
        excerpt = prove_stale_read(history, at, violation.starts)
        if excerpt is not None:
            return _minimize_excerpt(excerpt, culprit, BudgetedChecker(has_appends=False))
    checker = BudgetedChecker(violation.grows)
    for size in _EXCERPT_SIZES:
        excerpt = build_excerpt(history, at - size, violation.starts)
        if checker.is_linearizable(excerpt) is False:
            return _minimize_excerpt(excerpt, culprit, checker)
        if at <= size:
            break
    return None


def _last_operations(history: Sequence[Operation], culprit: Operation) -> list[Operation]:
    """Return the culprit and the last few operations that returned before it was invoked."""
    earlier = [o for o in history if o.affects_linearizability and o.effective_by < culprit.invoked_at][
        -_UNPROVEN_CONTEXT_OPERATIONS:
    ]
    return [*earlier, culprit]


def _minimize_excerpt(excerpt: Excerpt, culprit: Operation, checker: BudgetedChecker) -> list[Operation]:
    """Shrink a non-linearizable excerpt by removing halves, then ever smaller chunks (Zeller's ddmin)."""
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
