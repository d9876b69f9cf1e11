"""One datacenter's application: it writes its keys in rotation and reads the keys that both datacenters write.

Runs as the processes `weu` and `wus`.

Both datacenters read each shared key at the same time. Requests are sent on schedule without waiting for earlier
responses, so that every key is written during the partition.

The application is the same in the incident's broken and fixed variants. The fix is in the store, which gets scheduled
repair and an inconsistency metric.

Process args:
    keys: The workload. Each item lists in `dcs` the datacenters that write the key.
    dc, nodes: The datacenter, and its coordinator nodes, used round-robin.
    every_ms, until_ms: The interval between writes, and the time at which writes stop.
    read_every_ms, reads_until_ms: The interval between reads, and the time at which reads stop.
    timeout_ms: The request timeout.
"""

import asyncio
from itertools import cycle

from scenarios.kit.process import Process
from scenarios.kit.store import RingStoreClient

BACKEND = "db"


async def main(process: Process) -> None:
    application = Application(process, RingStoreClient(process, BACKEND))
    await process.wait_for_start()
    start_s = asyncio.get_running_loop().time()
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(application.send_writes(tasks, start_s))
        tasks.create_task(application.send_reads(tasks, start_s))


class Application:
    """Sends one datacenter's writes and reads on schedule, and records them in the history."""

    def __init__(self, process: Process, store: RingStoreClient) -> None:
        self._process = process
        self._store = store
        self._dc: str = process.args["dc"]
        self._keys: list[str] = [item["key"] for item in process.args["keys"] if self._dc in item["dcs"]]
        self._shared_keys: list[str] = [item["key"] for item in process.args["keys"] if len(item["dcs"]) > 1]
        self._nodes = cycle(process.args["nodes"])
        self._timeout_ms: float = process.args["timeout_ms"]

    async def send_writes(self, tasks: asyncio.TaskGroup, start_s: float) -> None:
        """Start one write task every `every_ms`, counted from the event loop time `start_s`."""
        args = self._process.args
        for number, key in zip(range(1, int(args["until_ms"] / args["every_ms"])), cycle(self._keys), strict=False):
            tasks.create_task(self._put(key, f"{self._dc}-{number}"))
            await _sleep_until(start_s + number * args["every_ms"] / 1_000)

    async def send_reads(self, tasks: asyncio.TaskGroup, start_s: float) -> None:
        """Start one read task every `read_every_ms`, counted from the event loop time `start_s`."""
        args = self._process.args
        for number, key in zip(
            range(1, int(args["reads_until_ms"] / args["read_every_ms"])), cycle(self._shared_keys), strict=False
        ):
            tasks.create_task(self._get(key))
            await _sleep_until(start_s + number * args["read_every_ms"] / 1_000)

    async def _put(self, key: str, value: str) -> None:
        history = self._process.history
        details = {"key": key, "value": value}
        stamp = self._store.next_timestamp()
        level = self._process.setting("write_level")
        index = history.invoke("put", {**details, "stamp": stamp})
        reply = await self._store.write(next(self._nodes), key, {"v": value}, level, stamp, self._timeout_ms)
        if reply.outcome == "ok":
            history.ok(index, "put", {**details, "acks": list(reply.nodes)})
        elif reply.outcome == "fail":
            history.fail(index, "put", {**details, "error": reply.error})
        else:
            history.info(index, "put", reply.error)

    async def _get(self, key: str) -> None:
        history = self._process.history
        index = history.invoke("get", {"key": key})
        reply = await self._store.read(next(self._nodes), key, "LOCAL_QUORUM", self._timeout_ms)
        if reply.outcome == "ok":
            cell = reply.cells.get("v")
            history.ok(index, "get", {"key": key, "value": cell.value if cell else None})
        else:
            history.fail(index, "get", {"key": key, "error": reply.error})


async def _sleep_until(due_s: float) -> None:
    await asyncio.sleep(max(0.0, due_s - asyncio.get_running_loop().time()))
