"""The g-counter and pn-counter workloads: add integers, and read their sum."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

from cluster.core.types import NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body
from cluster.user_systems.workloads.base import Client, Operation, Workload, take_field


class GrowOnlyCounter(Workload):
    reads_every_node = True
    deltas: ClassVar[range] = range(5)

    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        self._acknowledged_sum = 0
        self._indefinite = Counter[int]()  # the deltas of the adds that have neither succeeded nor failed
        self._last_reads: dict[NodeId, int] = {}

    def next_operation(self, client: Client) -> Operation:
        if self._rng.random() < 0.5:
            return _build_read()
        delta = self.deltas[self._rng.randrange(len(self.deltas))]
        self._indefinite[delta] += 1
        return Operation("add", delta, {"type": "add", "delta": delta})

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        if operation.is_read:
            self._last_reads[client.node] = take_field(response, "value", int, "an integer")
            return self._last_reads[client.node]
        self._indefinite[operation.value] -= 1
        self._acknowledged_sum += operation.value
        return operation.value

    def handle_failure(self, operation: Operation) -> None:
        if not operation.is_read:
            self._indefinite[operation.value] -= 1

    def final_operations(self, client: Client) -> Iterator[Operation]:
        yield _build_read()

    def has_converged(self, nodes: Sequence[NodeId]) -> bool:
        values = {self._last_reads[node] for node in nodes}
        return len(values) == 1 and self._is_possible_total(values.pop())

    def _is_possible_total(self, total: int) -> bool:
        """Return whether `total` is the sum of all acknowledged adds and zero or more adds of unknown outcome."""
        lowest = self._acknowledged_sum
        possible = 1  # bit i stands for the total `lowest + i`
        for delta in self._indefinite.elements():
            lowest += min(delta, 0)
            possible |= possible << abs(delta)
        return 0 <= total - lowest < possible.bit_length() and bool(possible >> (total - lowest) & 1)


class PnCounter(GrowOnlyCounter):
    deltas = range(-5, 5)


def _build_read() -> Operation:
    return Operation("read", None, {"type": "read"}, is_read=True)
