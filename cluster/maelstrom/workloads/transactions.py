"""The txn-list-append and txn-rw-register workloads: transactions of reads and uniquely valued writes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

from cluster.core.types import NodeId, Rng
from cluster.maelstrom.message import Body, InvalidMessage, quote_value
from cluster.maelstrom.workloads.base import Client, KeyPool, Operation, Workload, require_field
from cluster.telemetry.control import OwnSpec

_DEFAULT_KEY_COUNT = 10
_DEFAULT_WRITES_PER_KEY = 16


class RwRegister(Workload):
    write_function: ClassVar[str] = "w"

    def __init__(self, options: OwnSpec, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        self._keys = KeyPool(
            options.key_count or _DEFAULT_KEY_COUNT, options.max_writes_per_key or _DEFAULT_WRITES_PER_KEY, rng
        )

    def next_operation(self, client: Client) -> Operation:
        length = 1 + self._rng.randrange(self._options.max_txn_length)
        steps: list[list[Any]] = []
        while len(steps) < length:
            if self._rng.random() < 0.5:
                steps.append(["r", self._keys.pick(), None])
                continue
            key, value = self._keys.use()
            # The checker can order a register's versions only if a transaction reads the key before it writes it.
            if self.write_function == "w" and len(steps) + 2 <= length:
                steps.append(["r", key, None])
            steps.append([self.write_function, key, value])
        return _build_transaction(steps)

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        steps = require_field(response, "txn", list[tuple[str, Any, Any]], "an array of [f, key, value]")
        if len(steps) != len(operation.value) or not all(map(_matches_requested_step, operation.value, steps)):
            expected = quote_value(operation.value)
            raise InvalidMessage(
                f"txn_ok must repeat {expected} with the read results filled in, got {quote_value(steps)}"
            )
        for f, key, value in steps:
            if f == "r" and self.write_function == "append" and not isinstance(value, list | None):
                raise InvalidMessage(f"the read of key {key} must return an array or null, got {quote_value(value)}")
        return steps

    def final_operations(self, client: Client) -> Iterator[Operation]:
        keys = self._keys.active
        length = self._options.max_txn_length
        for start in range(0, len(keys), length):
            yield _build_transaction([["r", key, None] for key in keys[start : start + length]])


class ListAppend(RwRegister):
    write_function = "append"


def _build_transaction(steps: list[list[Any]]) -> Operation:
    return Operation("txn", steps, {"type": "txn", "txn": steps}, is_read=all(f == "r" for f, _, _ in steps))


def _matches_requested_step(requested: list[Any], returned: list[Any]) -> bool:
    compared = 2 if requested[0] == "r" else 3
    return requested[:compared] == returned[:compared] and bool not in map(type, returned[:compared])
