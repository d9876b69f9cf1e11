"""Shrinks a transaction history that has no valid order of execution to a witness of a few transactions.

A transaction is removed together with every read of its writes. This cannot make a valid history invalid, so if the
rest has no valid order, it proves that the whole history has none.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any

import msgspec

from cluster.check.workloads.history import Operation
from cluster.check.workloads.txn.transactions import Transaction
from cluster.check.workloads.values import identify

_TRIALS_MAX = 200

_Write = tuple[Hashable, Hashable]  # a key and a value


def shrink_history(
    transactions: Sequence[Transaction], has_no_order: Callable[[list[Operation]], bool], *, has_lists: bool
) -> tuple[Operation, ...]:
    """Remove ever smaller runs of transactions while `has_no_order` holds, and return the operations that remain."""
    kept = [transaction for transaction in transactions if transaction.is_committed]
    writes = _collect_writes(transactions)
    trials_left = _TRIALS_MAX
    size = len(kept)
    while size > 1:
        size = (size + 1) // 2
        for start in reversed(range(0, len(kept), size)):
            candidate = kept[:start] + kept[start + size :]
            trials_left -= 1
            if trials_left >= 0 and has_no_order(_erase(candidate, writes - _collect_writes(candidate), has_lists)):
                kept = candidate
    return tuple(transaction.operation for transaction in kept)


def _collect_writes(transactions: Sequence[Transaction]) -> set[_Write]:
    return {(key, value) for each in transactions for key, values in each.writes.items() for value in values}


def _erase(transactions: list[Transaction], writes: set[_Write], has_lists: bool) -> list[Operation]:
    """Return the operations of `transactions`, without their reads of `writes`."""
    operations = []
    for transaction in transactions:
        operation = transaction.operation
        steps: list[Sequence[Any]] = []
        for step in transaction.steps:
            name, key, value = step
            if name != "r" or value is None or operation.outcome != "ok":
                steps.append(step)
            elif has_lists:
                steps.append((name, key, [each for each in value if (identify(key), identify(each)) not in writes]))
            elif (identify(key), identify(value)) not in writes:
                steps.append(step)
        operations.append(msgspec.structs.replace(operation, value=steps, result=steps))
    return operations
