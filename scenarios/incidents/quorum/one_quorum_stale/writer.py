"""A shop that saves each cart twice: first to a healthy cluster, then with one replica down and one unreachable.

Runs as the process `shop`.

The first save uses consistency level ALL. The second uses ONE to reproduce the incident, or QUORUM to fix it. A save
is retried with the same timestamp, and is reported as successful only once the store acknowledges it.

Process args:
    carts: The carts to save.
    node: The coordinator node.
    from_ms: Optional. The earliest start of the second round.
    lead_ms: Optional. The time for a fault to take effect, between the event that triggers it and the next save.
    every_ms: The interval between the saves of the second round.
    timeout_ms, patience_ms: The timeout per attempt and the time allowed for the second round.
"""

import asyncio

from cluster.core.ringstore.consistency import ALL
from scenarios.kit.process import Process
from scenarios.kit.store import RingStoreClient

BACKEND = "db"
UPDATES_BEFORE_SALE = 25  # the start of the sale triggers the partition


async def main(process: Process) -> None:
    shop = Shop(process, RingStoreClient(process, BACKEND))
    await process.wait_for_start()
    await shop.run()


class Shop:
    """Saves both versions of every cart and records the acknowledgments in the history."""

    def __init__(self, process: Process, store: RingStoreClient) -> None:
        self._process = process
        self._store = store
        self._node: str = process.args["node"]
        self._timeout_ms: float = process.args["timeout_ms"]

    async def run(self) -> None:
        args = self._process.args
        clock = asyncio.get_running_loop().time
        earliest_s = clock() + args.get("from_ms", 0) / 1_000
        carts = [cart["cart"] for cart in args["carts"]]
        for cart in carts:
            await self._save_cart(cart, 1)
        try:
            async with asyncio.timeout(args["patience_ms"] / 1_000), asyncio.TaskGroup() as saves:
                await asyncio.sleep(earliest_s - clock())
                self._process.trace("shop.carts_created")
                await self._start_updates(carts[:UPDATES_BEFORE_SALE], saves)
                self._process.trace("shop.sale_started")
                await self._start_updates(carts[UPDATES_BEFORE_SALE:], saves)
        except TimeoutError:
            self._process.trace("shop.gave_up")

    async def _start_updates(self, carts: list[str], saves: asyncio.TaskGroup) -> None:
        args = self._process.args
        clock = asyncio.get_running_loop().time
        await asyncio.sleep(args.get("lead_ms", 0) / 1_000)
        start_s = clock()
        for number, cart in enumerate(carts, 1):
            saves.create_task(self._save_cart(cart, 2))
            await asyncio.sleep(start_s + number * args["every_ms"] / 1_000 - clock())

    async def _save_cart(self, cart: str, version: int) -> None:
        history = self._process.history
        details = {"cart": cart, "version": version}
        stamp = self._store.next_timestamp()
        index = history.invoke("save", details)
        try:
            while True:
                level = ALL if version == 1 else self._process.setting("write_level")
                reply = await self._store.write(
                    self._node, cart, {"items": str(version)}, level, stamp, self._timeout_ms
                )
                if reply.outcome == "ok":
                    history.ok(index, "save", {**details, "level": level, "acks": list(reply.nodes)})
                    return
                await self._store.back_off()
        except asyncio.CancelledError:
            history.info(index, "save", "not acknowledged before the client's deadline")
            raise
