"""The txn-list-append and txn-rw-register workloads: transactions of reads and uniquely valued writes.

A transaction is a list of *micro-operations* `[f, key, value]`, such as `[["r", 1, null], ["w", 1, 5]]`. `f` is "r"
(read), "w" (write) or "append". The response repeats the list, with the result of each read filled in.
"""

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

from cluster.core.types import NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body, InvalidMessage, quote_value
from cluster.user_systems.workloads.base import Client, KeyPool, Operation, Workload, take_field

_DEFAULT_KEY_COUNT = 10
_DEFAULT_WRITES_PER_KEY = 16

MicroOp = list[Any]  # [f, key, value]


class RwRegister(Workload):
    """Transactions that read and overwrite registers."""

    option_names = ("consistency", "key_count", "max_txn_length", "max_writes_per_key")
    write_name: ClassVar[str] = "w"  # the `f` of a micro-operation that writes

    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        key_count = options.key_count or _DEFAULT_KEY_COUNT
        self._keys = KeyPool(key_count, options.max_writes_per_key or _DEFAULT_WRITES_PER_KEY, rng, is_skewed=True)
        # The checker can order a register's versions only if a transaction reads the key before it writes it. Under
        # read-uncommitted, that would make write cycles (G0) far more frequent than in Maelstrom.
        self._reads_before_writing = self.write_name == "w" and options.consistency != ("read-uncommitted",)

    def next_operation(self, client: Client) -> Operation:
        """Generate a random transaction."""
        length = 1 + self._rng.randrange(self._options.max_txn_length)
        micro_ops: list[MicroOp] = []
        while len(micro_ops) < length:
            if self._rng.random() < 0.5:
                micro_ops.append(["r", self._keys.pick(), None])
                continue
            key, value = self._keys.use()
            if self._reads_before_writing and len(micro_ops) + 2 <= length:
                micro_ops.append(["r", key, None])
            micro_ops.append([self.write_name, key, value])
        return _build_transaction(micro_ops)

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        """Return the response's micro-operations, for the history. Raise `InvalidMessage` if they are invalid."""
        micro_ops = take_field(response, "txn", list[tuple[str, Any, Any]], "an array of [f, key, value]")
        if len(micro_ops) != len(operation.value) or not all(
            map(_matches_request, operation.value, micro_ops, strict=True)
        ):
            expected = quote_value(operation.value)
            raise InvalidMessage(
                f"txn_ok must repeat {expected} with the read results filled in, got {quote_value(micro_ops)}"
            )
        for f, key, value in micro_ops:
            if f == "r" and self.write_name == "append" and not isinstance(value, list | None):
                raise InvalidMessage(f"the read of key {key} must return an array or null, got {quote_value(value)}")
        return micro_ops

    def final_operations(self, client: Client) -> Iterator[Operation]:
        """Yield transactions that together read every active key. A key is retired after a fixed number of writes."""
        keys = self._keys.active
        length = self._options.max_txn_length
        for start in range(0, len(keys), length):
            yield _build_transaction([["r", key, None] for key in keys[start : start + length]])


class ListAppend(RwRegister):
    """Transactions that read lists and append to them."""

    write_name = "append"


def _build_transaction(micro_ops: list[MicroOp]) -> Operation:
    return Operation(
        "txn", micro_ops, {"type": "txn", "txn": micro_ops}, is_read=all(f == "r" for f, _, _ in micro_ops)
    )


def _matches_request(requested: MicroOp, returned: MicroOp) -> bool:
    """Return whether a micro-operation was returned unchanged, apart from the result of a read."""
    compared = 2 if requested[0] == "r" else 3
    return requested[:compared] == returned[:compared] and bool not in map(type, returned[:compared])
