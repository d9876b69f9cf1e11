"""Customers who each read their cart once, through the healthy replicas in rotation.

Runs as the process `visitors`.

Reads use QUORUM both with and without the incident's fix. A failed read is retried until a deadline. A cart that is
still unavailable at the deadline does not count as stale.

Process args:
    carts: The carts to read, in order.
    nodes: The coordinator nodes, used round-robin.
    from_ms: The delay before the customers start to wait for the restarted nodes.
    lead_ms: The time for those nodes to exchange hints, and then again for the coordinator's pause to take effect.
        Without it, the reads start at `from_ms`.
    every_ms: The interval between reads.
    timeout_ms, patience_ms: The timeout per attempt and the total time allowed per read.
"""

import asyncio
from contextlib import suppress

from cluster.core.ringstore.messages import Reply
from scenarios.kit.process import Process
from scenarios.kit.store import RingStoreClient

BACKEND = "db"
RESTART_TIMEOUT_S = 5.0  # an operator may have stopped a node for good


async def main(process: Process) -> None:
    customers = Customers(process, RingStoreClient(process, BACKEND))
    await process.wait_for_start()
    await customers.run()


class Customers:
    """Reads every cart on schedule and records the version in the history."""

    def __init__(self, process: Process, store: RingStoreClient) -> None:
        self._process = process
        self._store = store
        self._nodes: list[str] = process.args["nodes"]
        self._timeout_ms: float = process.args["timeout_ms"]

    async def run(self) -> None:
        args = self._process.args
        loop = asyncio.get_running_loop()
        await asyncio.sleep(args["from_ms"] / 1_000)
        if "lead_ms" in args:
            await self._wait_for_all_nodes()
            await asyncio.sleep(args["lead_ms"] / 1_000)
            self._process.trace("visitors.returning")
            await asyncio.sleep(args["lead_ms"] / 1_000)
        start_s = loop.time()
        async with asyncio.TaskGroup() as reads:
            for number, cart in enumerate(args["carts"]):
                await asyncio.sleep(max(0.0, start_s + number * args["every_ms"] / 1_000 - loop.time()))
                node = self._nodes[number % len(self._nodes)]
                reads.create_task(self._read_cart(node, cart["cart"], loop.time() + args["patience_ms"] / 1_000))

    async def _wait_for_all_nodes(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(RESTART_TIMEOUT_S * self._process.scale):
                while len(await self._store.responsive_nodes(self._timeout_ms)) < len(self._store.nodes):
                    await self._store.back_off()

    async def _read_cart(self, node: str, cart: str, deadline_s: float) -> None:
        history = self._process.history
        loop = asyncio.get_running_loop()
        index = history.invoke("open", {"cart": cart})
        while True:
            reply = await self._store.read(node, cart, self._process.setting("read_level"), self._timeout_ms)
            if reply.outcome == "ok":
                history.ok(
                    index, "open", {"cart": cart, "version": _cart_version(reply), "responders": list(reply.nodes)}
                )
                return
            if loop.time() > deadline_s:
                history.fail(index, "open", {"cart": cart, "error": reply.error})
                return
            await self._store.back_off()


def _cart_version(reply: Reply) -> int:
    """Return the cart's version, or 0 if the cart does not exist."""
    items = reply.cells.get("items")
    return int(items.value) if items is not None and items.value else 0
