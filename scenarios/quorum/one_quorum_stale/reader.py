"""Customers who open their carts, each once, through one of the replicas that are in good health, in turn.

Law 1: who is told that the store cannot answer tries again for a while: a page that does not load is no stale cart.

Args: `carts` (the workload), `nodes` (whom they ask, in turn), `from_ms` and `every_ms`, `timeout_ms` (of one try), `patience_ms`.
"""

from __future__ import annotations

import asyncio

from cluster.core.ringstore.messages import Reply
from scenarios.kit.process import Process
from scenarios.kit.store import Store

BACKEND = "db"


async def main(process: Process) -> None:
    customers = Customers(process, Store(process, BACKEND))
    await process.go()
    await customers.come()


class Customers:
    def __init__(self, process: Process, store: Store) -> None:
        self._process = process
        self._store = store
        self._nodes: list[str] = process.args["nodes"]
        self._timeout_ms: float = process.args["timeout_ms"]

    async def come(self) -> None:
        args = self._process.args
        loop = asyncio.get_running_loop()
        began = loop.time()
        async with asyncio.TaskGroup() as opening:
            for number, cart in enumerate(args["carts"]):
                await asyncio.sleep(
                    max(0.0, began + (args["from_ms"] + number * args["every_ms"]) / 1_000 - loop.time())
                )
                node = self._nodes[number % len(self._nodes)]
                opening.create_task(self._open(node, cart["cart"], loop.time() + args["patience_ms"] / 1_000))

    async def _open(self, node: str, cart: str, until_s: float) -> None:
        history = self._process.history
        loop = asyncio.get_running_loop()
        index = history.invoke("open", {"cart": cart})
        while True:
            reply = await self._store.read(node, cart, self._process.toggle("read_level"), self._timeout_ms)
            if reply.outcome == "ok":
                history.ok(index, "open", {"cart": cart, "version": _version(reply), "responders": list(reply.nodes)})
                return
            if loop.time() > until_s:
                history.fail(index, "open", {"cart": cart, "error": reply.error})
                return
            await self._store.back_off()


def _version(reply: Reply) -> int:
    """0: there is no such cart."""
    items = reply.cells.get("items")
    return int(items.value) if items is not None and items.value else 0
