"""The g-counter and pn-counter workloads: add integers, and read their sum."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

from cluster.core.types import NodeId, Rng
from cluster.maelstrom.message import Body
from cluster.maelstrom.workloads.base import Client, Operation, Workload, require_field
from cluster.telemetry.control import OwnSpec


class GrowOnlyCounter(Workload):
    reads_every_node = True
    deltas: ClassVar[range] = range(5)

    def __init__(self, options: OwnSpec, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        # The bounds of the final value. An add that is not acknowledged widens them.
        self._lowest = 0
        self._highest = 0
        self._last_reads: dict[NodeId, int] = {}

    def next_operation(self, client: Client) -> Operation:
        if self._rng.random() < 0.5:
            return _read()
        delta = self.deltas[self._rng.randrange(len(self.deltas))]
        self._lowest += min(delta, 0)
        self._highest += max(delta, 0)
        return Operation("add", delta, {"type": "add", "delta": delta})

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        if operation.is_read:
            self._last_reads[client.node] = require_field(response, "value", int, "an integer")
            return response["value"]
        self._lowest += max(operation.value, 0)
        self._highest += min(operation.value, 0)
        return operation.value

    def final_operations(self, client: Client) -> Iterator[Operation]:
        yield _read()

    def has_converged(self, nodes: Sequence[NodeId]) -> bool:
        values = {self._last_reads[node] for node in nodes}
        return len(values) == 1 and self._lowest <= values.pop() <= self._highest


class PnCounter(GrowOnlyCounter):
    deltas = range(-5, 5)


def _read() -> Operation:
    return Operation("read", None, {"type": "read"}, is_read=True)
