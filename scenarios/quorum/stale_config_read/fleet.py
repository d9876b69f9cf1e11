"""Services that start one after the other, each with a connection of its own, and read their configuration once.

Those of the fifth rack ask the member in their rack first. A service that was told of a revision does not take less for an answer.

Args: `services` (the workload), `from_ms`, `every_ms`, `timeout_ms`.
"""

from __future__ import annotations

import asyncio
from typing import Any

from cluster.backends.etcd.port import LINEARIZABLE, SERIALIZABLE, KeyValue, Refused
from cluster.core.kv.ops import LEASE
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
from scenarios.quorum.stale_config_read.admin import BACKEND, KEY

MODES = {"serializable": SERIALIZABLE, "at_least_told": SERIALIZABLE, "lease": LEASE, "linearizable": LINEARIZABLE}
MEMBERS = 5
_AGAIN_S = 0.05


async def main(process: Process) -> None:
    fleet = Fleet(process)
    # What speaks to the store is loaded now: no service is to wait for that.
    await (await open_kv(process, BACKEND)).close()
    await process.go()
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    async with asyncio.TaskGroup() as starting:
        for number, service in enumerate(process.args["services"]):
            await asyncio.sleep(
                max(0.0, began_s + (process.args["from_ms"] + number * process.args["every_ms"]) / 1_000 - loop.time())
            )
            starting.create_task(fleet.start(service))


class Fleet:
    def __init__(self, process: Process) -> None:
        self._process = process

    async def start(self, service: dict[str, Any]) -> None:
        process = self._process
        reads = process.toggle("read")
        asks = process.toggle("asks")
        known = MEMBERS if asks == "nearest" else MEMBERS - 1
        first = (service["member"] - 1) % known + 1
        told = service["told"] if reads == "at_least_told" else 0
        what = {"service": service["service"], "asks": f"{BACKEND}{first}"}
        index = process.history.invoke("get", {**what, "rack": service["member"], "told": told})
        try:
            held = await self._read(first, known, MODES[reads], told)
        except Refused as error:
            process.history.fail(index, "get", {**what, "error": str(error)})
        else:
            process.history.ok(index, "get", {**what, "version": 0 if held is None else int(held.value)})

    async def _read(self, first: int, known: int, mode: str, told: int) -> KeyValue | None:
        """From the next member, when this one has less than the service was told of."""
        while True:
            kv = await open_kv(
                self._process, BACKEND, timeout_ms=self._process.args["timeout_ms"], first=first, known=known
            )
            try:
                held = await kv.get(self._process.key_prefix + KEY, mode)
            finally:
                await kv.close()
            if held is not None and int(held.value) >= told:
                return held
            first = first % known + 1
            await asyncio.sleep(_AGAIN_S)
