"""The customers of both shops, and a monitor that polls the stock shown on each shop's product page.

Runs as the process `customers`.

Each customer orders one unit from the shop in their region. A customer whose order was rejected or had an unknown
outcome retries once. Retries do not follow a schedule: they start once the shops have synced all earlier sales. The
customers behave the same in the incident's broken and fixed variants.

Process args:
    orders: The workload, with `order` and `shop`.
    customers: The numbers of customers in Europe and America, such as "20+15".
    from_ms, lasts_ms: The start and duration of the first attempts.
    look_ms: The interval between product page reads.
    stay_ms: How long to keep reading the pages after the last order.
"""

import asyncio
from collections.abc import Iterable

from scenarios.incidents.convergence.pn_counter_oversell.shop import SHOPS, SOLD_OUT
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, Response, RpcClient

Order = dict[str, str]  # has `order` (an ID) and `shop`
_POLL_S = 0.05


async def main(process: Process) -> None:
    customers = Customers(process)
    await process.wait_for_start()
    await customers.read_product_pages()
    process.trace("customers.arrived")
    polling = process.tasks.create_task(customers.poll_product_pages())
    await customers.place_orders()
    await customers.wait_for_sync()
    await customers.retry_orders()
    await customers.wait_for_sync()
    await asyncio.sleep(process.args["stay_ms"] / 1_000)
    polling.cancel()
    await customers.read_product_pages()


class Customers:
    """Places the orders, reads the product pages, and records both in the history."""

    def __init__(self, process: Process) -> None:
        self._args = process.args
        self._history = process.history
        self._shops = {shop: RpcClient(process.socket_path(shop)) for shop in SHOPS}
        self._orders_to_retry: list[Order] = []

    async def place_orders(self) -> None:
        """Place each shop's orders evenly over `lasts_ms`, without waiting for earlier responses."""
        clock = asyncio.get_running_loop().time
        start_s = clock() + self._args["from_ms"] / 1_000
        async with asyncio.TaskGroup() as orders_in_flight:
            for due_s, order in self._build_schedule():
                await asyncio.sleep(start_s + due_s - clock())
                orders_in_flight.create_task(self._buy(order, "first"))

    def _build_schedule(self) -> Iterable[tuple[float, Order]]:
        """Return (seconds from the start, order) pairs in chronological order."""
        result = []
        duration_s = self._args["lasts_ms"] / 1_000
        for shop, count in zip(SHOPS, map(int, self._args["customers"].split("+")), strict=True):
            orders = [order for order in self._args["orders"] if order["shop"] == shop][:count]
            result += [(duration_s * i / count, order) for i, order in enumerate(orders)]
        return sorted(result, key=lambda due: due[0])

    async def retry_orders(self) -> None:
        """Retry the unsuccessful orders one at a time."""
        for order in tuple(self._orders_to_retry):
            await self._buy(order, "again")

    async def _buy(self, order: Order, attempt_label: str) -> None:
        """Send one order, and queue it for a retry unless it is confirmed. `attempt_label` is "first" or "again"."""
        value = {**order, "time": attempt_label}
        index = self._history.invoke("buy", value)
        response = await self._shops[order["shop"]].call_until_answered("buy", order=order["order"])
        if response.status == OK:
            self._history.ok(index, "buy", value)
            return
        self._orders_to_retry.append(order)
        if response.status == SOLD_OUT or response.body["certain"]:
            self._history.fail(index, "buy", {**value, "status": response.status})
        else:
            self._history.info(index, "buy", "the shop could not determine the outcome of the order")

    async def poll_product_pages(self) -> None:
        while True:
            await self.read_product_pages()
            await asyncio.sleep(self._args["look_ms"] / 1_000)

    async def read_product_pages(self) -> dict[str, int]:
        """Read both product pages, and return how many times each shop has synced its stock with the other shop.

        A shop that reports an error is omitted.
        """
        result = {}
        for shop, response in zip(SHOPS, await asyncio.gather(*map(self._read_product_page, SHOPS)), strict=True):
            if response.status == OK:
                result[shop] = response.body["exchanges"]
        return result

    async def _read_product_page(self, shop: str) -> Response:
        index = self._history.invoke("look", {"shop": shop})
        response = await self._shops[shop].call_until_answered("look")
        record = self._history.ok if response.status == OK else self._history.fail
        record(index, "look", {"shop": shop, **response.body})
        return response

    async def wait_for_sync(self) -> None:
        """Wait until each shop has synced its stock with the other shop two more times.

        One sync is not enough: it may already be in progress and miss the latest sales.
        """
        before = await self.read_product_pages()
        sync_counts = dict[str, int]()
        while any(sync_counts.get(shop, 0) < before.get(shop, 0) + 2 for shop in SHOPS):
            await asyncio.sleep(_POLL_S)
            sync_counts = await self.read_product_pages()
