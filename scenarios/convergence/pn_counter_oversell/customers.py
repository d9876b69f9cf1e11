"""The customers of both shops. Each wants one unit from the shop of his region. Whoever was sent away, or left without an answer, asks once
more when the shops have talked to each other. Meanwhile somebody looks at the product's page in both shops.

Law 1: nobody comes back by the clock: he waits until each shop has told the other one all that it knew when the last order was answered.

Args: `orders` (the workload: `order` and `shop`), `customers` (how many of them come in Europe and in America), `from_ms`, `lasts_ms`,
`look_ms`, `stay_ms` (how long the pages are looked at when all is sold).
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from scenarios.convergence.pn_counter_oversell.shop import SHOPS, SOLD_OUT
from scenarios.kit.calls import OK, Answer, Caller
from scenarios.kit.process import Process

Order = dict[str, str]
_LOOK_AGAIN_S = 0.05


async def main(process: Process) -> None:
    customers = Customers(process)
    await process.go()
    looking = process.tasks.create_task(customers.keep_looking())
    await customers.come()
    await customers.shops_have_talked()
    await customers.come_back()
    await customers.shops_have_talked()
    await asyncio.sleep(process.args["stay_ms"] / 1_000)
    looking.cancel()
    await customers.look()


class Customers:
    def __init__(self, process: Process) -> None:
        self._args = process.args
        self._history = process.history
        self._shops = {shop: Caller(process.socket_of(shop)) for shop in SHOPS}
        self._sent_away: list[Order] = []

    async def come(self) -> None:
        """Those of one shop evenly over the whole time, whoever is still waiting for his answer."""
        clock = asyncio.get_running_loop().time
        began_s = clock() + self._args["from_ms"] / 1_000
        async with asyncio.TaskGroup() as buying:
            for due_s, order in self._due():
                await asyncio.sleep(began_s + due_s - clock())
                buying.create_task(self._buy(order, "first"))

    def _due(self) -> Iterable[tuple[float, Order]]:
        """Seconds after the first one -> who comes then."""
        found = []
        lasts_s = self._args["lasts_ms"] / 1_000
        for shop, count in zip(SHOPS, map(int, self._args["customers"].split("+")), strict=True):
            orders = [order for order in self._args["orders"] if order["shop"] == shop][:count]
            found += [(lasts_s * i / count, order) for i, order in enumerate(orders)]
        return sorted(found, key=lambda due: due[0])

    async def come_back(self) -> None:
        """One after the other."""
        for order in tuple(self._sent_away):
            await self._buy(order, "again")

    async def _buy(self, order: Order, time: str) -> None:
        value = {**order, "time": time}
        index = self._history.invoke("buy", value)
        answer = await self._shops[order["shop"]].call_until_answered("buy", order=order["order"])
        if answer.status == OK:
            self._history.ok(index, "buy", value)
            return
        self._sent_away.append(order)
        if answer.status == SOLD_OUT or answer.body["certain"]:
            self._history.fail(index, "buy", {**value, "status": answer.status})
        else:
            self._history.info(index, "buy", "the shop could not determine the outcome of the order")

    async def keep_looking(self) -> None:
        while True:
            await self.look()
            await asyncio.sleep(self._args["look_ms"] / 1_000)

    async def look(self) -> dict[str, int]:
        """At both pages. Shop -> how often it has talked to the other one; those that cannot say what they have are left out."""
        found = {}
        for shop, answer in zip(SHOPS, await asyncio.gather(*map(self._look_at, SHOPS)), strict=True):
            if answer.status == OK:
                found[shop] = answer.body["exchanges"]
        return found

    async def _look_at(self, shop: str) -> Answer:
        index = self._history.invoke("look", {"shop": shop})
        answer = await self._shops[shop].call_until_answered("look")
        tell = self._history.ok if answer.status == OK else self._history.fail
        tell(index, "look", {"shop": shop, **answer.body})
        return answer

    async def shops_have_talked(self) -> None:
        """Law 1. An exchange may be under way: the one after it tells of everything up to now."""
        before = await self.look()
        now = dict[str, int]()
        while any(now.get(shop, 0) < before.get(shop, 0) + 2 for shop in SHOPS):
            await asyncio.sleep(_LOOK_AGAIN_S)
            now = await self.look()
