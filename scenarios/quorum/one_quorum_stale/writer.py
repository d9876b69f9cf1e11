"""A shop that saves carts: each once while all is well, and once more while a replica is dead and another one out of reach.

Law 1: it shows "saved" when the store says ok, and not before; until then it asks again, under the same stamp.

Args: `carts` (the workload), `node` (whom it asks), `from_ms` and `every_ms` (when, and how often, carts are saved again), `patience_ms`
(when it gives up on all that is not saved), `timeout_ms`.
"""

from __future__ import annotations

import asyncio

from cluster.core.ringstore.levels import ALL
from scenarios.kit.process import Process
from scenarios.kit.store import Store

BACKEND = "db"


async def main(process: Process) -> None:
    shop = Shop(process, Store(process, BACKEND))
    await process.go()
    await shop.work()


class Shop:
    def __init__(self, process: Process, store: Store) -> None:
        self._process = process
        self._store = store
        self._node: str = process.args["node"]
        self._timeout_ms: float = process.args["timeout_ms"]

    async def work(self) -> None:
        args = self._process.args
        loop = asyncio.get_running_loop()
        began = loop.time()
        try:
            async with asyncio.timeout_at(began + args["patience_ms"] / 1_000), asyncio.TaskGroup() as saving:
                for cart in args["carts"]:
                    await self._save(cart["cart"], 1)
                for number, cart in enumerate(args["carts"]):
                    await asyncio.sleep(
                        max(0.0, began + (args["from_ms"] + number * args["every_ms"]) / 1_000 - loop.time())
                    )
                    saving.create_task(self._save(cart["cart"], 2))
        except TimeoutError:
            self._process.trace("shop.gave_up")

    async def _save(self, cart: str, version: int) -> None:
        history = self._process.history
        what = {"cart": cart, "version": version}
        stamp = self._store.stamp()
        index = history.invoke("save", what)
        try:
            while True:
                level = ALL if version == 1 else self._process.toggle("write_level")
                reply = await self._store.write(
                    self._node, cart, {"items": str(version)}, level, stamp, self._timeout_ms
                )
                if reply.outcome == "ok":
                    history.ok(index, "save", {**what, "level": level, "acks": list(reply.nodes)})
                    return
                await self._store.back_off()
        except asyncio.CancelledError:
            history.info(index, "save", "not acknowledged before the client's deadline")
            raise
