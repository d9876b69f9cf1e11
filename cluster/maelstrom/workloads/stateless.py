"""Maelstrom's echo and unique-ids workloads, in which a node returns the request's payload or generates a unique ID.

Neither workload stores data, so the clients do not read any state back at the end of a run.
"""

from __future__ import annotations

from typing import Any

from cluster.maelstrom.message import Body
from cluster.maelstrom.workloads.base import Client, Operation, Workload, take_field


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
