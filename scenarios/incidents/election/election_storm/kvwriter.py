"""A client of the Raft key-value store that issues sequential writes and occasional reads at a steady pace.

Runs as the processes `w1` to `w3`.

The client is the same in the incident's broken and fixed variants. The variants differ in the cluster's election
timeout, heartbeat interval and CheckQuorum.

Invariants:
- It keeps sending requests during an outage. A write that times out is recorded with an unknown outcome.
- Every written value is unique, so each read can be matched to its write.

Process args:
    operations: The workload of all writers: `writer` (a process name), `f` (the operation: "put" or "get") and `key`.
    every_ms: The interval between operations.
    timeout_ms: The timeout per operation.
"""

import asyncio
from typing import Any

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Kv, Refused
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process

BACKEND = "kv"


async def main(process: Process) -> None:
    # Give a single attempt the whole timeout: in a time-scaled run, the round trips of a read are scaled too.
    timeout_ms = process.args["timeout_ms"]
    kv = await open_kv(process, BACKEND, timeout_ms=timeout_ms, attempt_ms=timeout_ms)
    writer = Writer(process, kv)
    await process.wait_for_start()
    await writer.run()


class Writer:
    """Runs the operations that the workload assigns to this process."""

    def __init__(self, process: Process, kv: Kv) -> None:
        self._process = process
        self._kv = kv
        self._has_written = False
        self._interval_s = process.args["every_ms"] / 1_000
        self._operations = [
            operation for operation in process.args["operations"] if operation["writer"] == process.name
        ]

    async def run(self) -> None:
        loop = asyncio.get_running_loop()
        due_s = loop.time()
        for operation in self._operations:
            await asyncio.sleep(max(0.0, due_s - loop.time()))
            await (self._put if operation["f"] == "put" else self._get)(operation)
            # Do not catch up after a slow request: the resulting burst would change the workload.
            due_s = max(due_s + self._interval_s, loop.time())

    async def _put(self, operation: dict[str, Any]) -> None:
        history = self._process.history
        value = {"key": operation["key"], "value": operation["value"]}
        index = history.invoke("put", value)
        try:
            revision = await self._kv.put(self._prefixed_key(operation), operation["value"])
        except OutcomeUnknown as error:
            history.info(index, "put", str(error))
        except Refused as error:
            history.fail(index, "put", {**value, "error": str(error)})
        else:
            history.ok(index, "put", {**value, "revision": revision})
            if not self._has_written:
                self._has_written = True
                self._process.trace("writer.first_ack")

    async def _get(self, operation: dict[str, Any]) -> None:
        history = self._process.history
        value = {"key": operation["key"]}
        index = history.invoke("get", value)
        try:
            entry = await self._kv.get(self._prefixed_key(operation))
        except Refused as error:
            history.fail(index, "get", {**value, "error": str(error)})
        else:
            history.ok(index, "get", {**value, "value": None if entry is None else entry.value})

    def _prefixed_key(self, operation: dict[str, Any]) -> str:
        return f"{self._process.key_prefix}{operation['key']}"
