"""Maelstrom's echo and unique-ids workloads, in which a node returns the request's payload or generates a unique ID."""

from collections.abc import Iterator
from typing import Any

from cluster.user_systems.protocol.message import Body
from cluster.user_systems.workloads.base import Client, Operation, Workload, take_field


class Echo(Workload):
    def next_operation(self, client: Client) -> Operation:
        payload = f"Please echo {self._rng.randrange(1_000_000)}"
        return Operation("echo", payload, {"type": "echo", "echo": payload})

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        return {"echo": take_field(response, "echo")}


class UniqueIds(Workload):
    def next_operation(self, client: Client) -> Operation:
        return Operation("generate", None, {"type": "generate"})

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        return take_field(response, "id")

    def final_operations(self, client: Client) -> Iterator[Operation]:
        """Generate one more ID on each node, in case it restarted while its clients were waiting for a timeout."""
        yield self.next_operation(client)
