"""Maelstrom's g-set (grow-only set) and broadcast workloads. Clients add unique integers to a set and read the set."""

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

from cluster.core.types import NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body, canonical_json
from cluster.user_systems.workloads.base import Client, Operation, Workload, take_field
from cluster.user_systems.workloads.topology import build_topology


class GrowOnlySet(Workload):
    reads_every_node = True
    add_type: ClassVar[str] = "add"
    element_field: ClassVar[str] = "element"
    read_field: ClassVar[str] = "value"

    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        self._added = 0
        self._unconfirmed: set[int] = set()  # the added elements that were neither acknowledged nor read
        self._last_reads: dict[NodeId, list[Any]] = {}

    def next_operation(self, client: Client) -> Operation:
        if self._rng.random() < 0.5:
            return _build_read()
        element = self._added
        self._added += 1
        self._unconfirmed.add(element)
        return Operation(self.add_type, element, {"type": self.add_type, self.element_field: element})

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        if not operation.is_read:
            self._unconfirmed.discard(operation.value)
            return operation.value
        # Go encodes an empty slice as null.
        elements = take_field(response, self.read_field, list | None, "an array") or []
        self._last_reads[client.node] = elements
        if self._unconfirmed:
            self._unconfirmed.difference_update(element for element in elements if type(element) is int)
        return elements

    def final_operations(self, client: Client) -> Iterator[Operation]:
        yield _build_read()

    def has_converged(self, nodes: Sequence[NodeId]) -> bool:
        contents = {frozenset(map(canonical_json, self._last_reads[node])) for node in nodes}
        expected = (str(element) for element in range(self._added) if element not in self._unconfirmed)
        return len(contents) == 1 and contents.pop().issuperset(expected)


class Broadcast(GrowOnlySet):
    # The same operations under other names. Each node is also sent the network topology at startup.
    option_names = ("topology",)
    add_type = "broadcast"
    element_field = "message"
    read_field = "messages"

    def setup_request(self) -> Body:
        return {"type": "topology", "topology": build_topology(self._options.topology, self._nodes)}


def _build_read() -> Operation:
    return Operation("read", None, {"type": "read"}, is_read=True)
