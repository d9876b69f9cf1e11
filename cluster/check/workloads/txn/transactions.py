"""Parses the transactions of a client history, and indexes their reads and writes by key.

A transaction is a list of *steps*, such as `[["r", "x", null], ["w", "y", 1]]`, which reads x and writes y. Its result
repeats the steps, with the values that were read. A transaction is *acknowledged* if its outcome is `ok`.
"""

from collections.abc import Hashable, Sequence
from typing import Any

import msgspec

from cluster.check.workloads.history import Operation
from cluster.check.workloads.values import identify, identify_all, is_array, malformed_value


class Transaction(msgspec.Struct, eq=False, gc=False):
    """A transaction. Its keys and values have been converted from JSON to hashable form by `values.identify`.

    Attributes:
        node: The transaction's index in the history, which also numbers its node in the dependency graph.
        steps: The steps of the result if the transaction was acknowledged, and otherwise those of the request.
        writes: The values written to each key, in order.
        is_committed: True for an acknowledged transaction. A later analysis also sets it for a transaction with an
            unknown outcome, if an acknowledged transaction read its writes.
    """

    node: int
    operation: Operation
    steps: Sequence[Any]
    writes: dict[Hashable, list[Hashable]]
    is_committed: bool


class Read(msgspec.Struct, gc=False):
    """A read by an acknowledged transaction.

    `prior_write_count` counts that transaction's earlier writes to the key.
    """

    reader: Transaction
    value: Any
    prior_write_count: int


class KeyHistory(msgspec.Struct, gc=False):
    """All accesses to one key, in invocation order.

    Attributes:
        writers: The writer of each value, whether or not it committed.
        has_repeated_write: Whether a value was written twice, so that a read does not identify its writer.
        initial: What a read of a register returns before the first write.
    """

    key: Hashable
    reads: list[Read] = []
    writers: dict[Hashable, Transaction] = {}
    has_repeated_write: bool = False
    initial: Hashable = None

    def committed_writers(self) -> list[Transaction]:
        return [writer for writer in dict.fromkeys(self.writers.values()) if writer.is_committed]


def parse_transactions(operations: Sequence[Operation], write_name: str) -> tuple[list[Transaction], list[KeyHistory]]:
    """Return the transactions, and the history of each key. Raise `Malformed` for an invalid request or result.

    `write_name` is the name of the workload's write step. With "append", each key holds a list, and a read's value is a
    tuple of elements. With "w", a read's value is a single value or None.
    """
    transactions = []
    keys: dict[Hashable, KeyHistory] = {}
    for node, operation in enumerate(operations):
        steps = _validate_steps(operation, write_name)
        transaction = Transaction(node, operation, steps, {}, operation.outcome == "ok")
        transactions.append(transaction)
        for name, written_key, value in steps:
            key = identify(written_key)
            history = keys.get(key)
            if history is None:
                history = keys[key] = KeyHistory(key)
            if name == write_name:
                identity = identify(value)
                history.has_repeated_write |= identity in history.writers
                history.writers[identity] = transaction
                transaction.writes.setdefault(key, []).append(identity)
            elif operation.outcome == "ok":
                result = _parse_list(value, operation) if write_name == "append" else identify(value)
                history.reads.append(Read(transaction, result, len(transaction.writes.get(key, ()))))
    return transactions, list(keys.values())


def _validate_steps(operation: Operation, write_name: str) -> Sequence[Any]:
    """Return the steps of the result if the transaction was acknowledged, and otherwise those of the request."""
    request = _pad_steps(operation.value)
    if not is_array(request) or not all(_is_step(step, write_name) for step in request):
        expected = f'a list of ["r", key, null] and ["{write_name}", key, value] steps'
        raise malformed_value(operation.line, "transaction", operation.value, expected)
    if operation.outcome != "ok":
        return request
    result = _pad_steps(operation.result)
    if (
        not is_array(result)
        or len(result) != len(request)
        or not all(map(_matches_request, result, request, strict=True))
    ):
        expected = f"the steps of the request on line {operation.line}, with the read results filled in"
        raise malformed_value(operation.completion_line, "transaction result", operation.result, expected)
    return result


def _pad_steps(steps: Any) -> Any:
    """Expand `["r", key]`, which Elle accepts, to `["r", key, null]`."""
    if not is_array(steps):
        return steps
    return [(*step, None) if is_array(step) and len(step) == 2 else step for step in steps]


def _is_step(step: Any, write_name: str) -> bool:
    return is_array(step) and len(step) == 3 and (step[0] == "r" or (step[0] == write_name and step[2] is not None))


def _matches_request(step: Any, request: Sequence[Any]) -> bool:
    """Return whether the returned `step` repeats the requested step, `request`. A read's value may differ."""
    if not is_array(step) or len(step) != 3 or step[0] != request[0] or identify(step[1]) != identify(request[1]):
        return False
    return step[0] == "r" or identify(step[2]) == identify(request[2])


def _parse_list(value: Any, operation: Operation) -> tuple[Hashable, ...]:
    if value is None:
        return ()
    if not is_array(value):
        raise malformed_value(operation.completion_line, "read result", value, "a list or null")
    return identify_all(value)
