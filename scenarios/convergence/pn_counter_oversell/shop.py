"""The shop of one region: it confirms orders by what it knows of the stock, and hands them to the warehouse when it can be reached.

Args: `peer` (the other shop), `split` (how many units are Europe's, and how many America's, to begin with), `exchange_ms` and `patience_ms`
(with the other shop). Toggles: `inventory`, and those of `replicated.py`.
"""

from __future__ import annotations

import asyncio
from typing import Any, Protocol

from cluster.backends.etcd.port import Refused
from cluster.core.errors import Undecided
from scenarios.convergence.pn_counter_oversell.book import Book
from scenarios.convergence.pn_counter_oversell.central import InRaft
from scenarios.convergence.pn_counter_oversell.counters import BoundedCounter, PnCounter
from scenarios.convergence.pn_counter_oversell.replicated import C, Escrow, Unbounded
from scenarios.kit.calls import OK, Caller, Handler, serve
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process

SOLD_OUT = 410
UNAVAILABLE = 503  # nobody can say just now
SHOPS = ("europe", "america")
RAFT = "kv"
REDIS = "redis"
WAREHOUSE = "warehouse"


class Stock(Protocol):
    """`sell` and `look` raise `Refused` when nobody can say, and `Undecided` when it may have been sold."""

    async def sell(self, order: str) -> bool: ...

    async def look(self) -> dict[str, Any]: ...


class Central(Stock, Protocol):
    """One number for all shops."""

    async def stock_up(self, units: int) -> None: ...


async def main(process: Process) -> None:
    book = Book(process.work / f"{process.name}.sqlite")
    stock, methods = await _open(process, book)
    shop = Shop(process, stock, book)
    await serve(process.socket_of(process.name), {**methods, "buy": shop.buy, "look": shop.look}, process.tasks)
    process.tasks.create_task(shop.hand_over(Caller(process.socket_of(WAREHOUSE))))
    await process.for_ever()


async def _open(process: Process, book: Book) -> tuple[Stock, dict[str, Handler]]:
    """The stock as this run keeps it, and what the other shop may ask of it."""
    args = process.args
    units = dict(zip(SHOPS, map(int, args["split"].split("+")), strict=True))
    if (central := await _central(process)) is not None:
        await central.stock_up(sum(units.values()))
        return central, {}
    replica = (
        Unbounded(process, book, _with_initial_stock(PnCounter(), units))
        if process.toggle("inventory") == "pn"
        else Escrow(process, book, _with_initial_stock(BoundedCounter(), units))
    )
    process.tasks.create_task(replica.keep_exchanging())
    return replica, replica.methods


async def _central(process: Process) -> Central | None:
    """None where each shop has a replica."""
    patience_ms = process.args["patience_ms"]
    if process.toggle("inventory") == "cp":
        return InRaft(await open_kv(process, RAFT, timeout_ms=patience_ms), process.key_prefix)
    if process.toggle("inventory") == "redis":
        # Imported here, in the runs that need it: it takes longer than all else that a shop begins with.
        from cluster.backends.redis.client import RedisPort
        from scenarios.convergence.pn_counter_oversell.central_redis import InRedis

        port = RedisPort(process.backends[REDIS][0])
        await port.ping()
        return InRedis(port, process.key_prefix, patience_ms)
    return None


def _with_initial_stock(counter: C, units: dict[str, int]) -> C:
    """As both shops know it before the first order."""
    for shop, count in units.items():
        counter = counter.add(shop, count)
    return counter


class Shop:
    """What customers may ask."""

    def __init__(self, process: Process, stock: Stock, book: Book) -> None:
        self._process = process
        self._stock = stock
        self._book = book
        self._confirmed = asyncio.Event()
        self._confirmed.set()  # by an earlier life, perhaps

    async def buy(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        order = args["order"]
        try:
            sold = self._book.has(order) or await self._stock.sell(order)
        except Refused:
            return UNAVAILABLE, {"certain": True}
        except Undecided:
            return UNAVAILABLE, {"certain": False}
        if not sold:
            return SOLD_OUT, {}
        self._book.confirm(order)
        self._confirmed.set()
        await self._process.failpoint("shop.before_answer", order=order)
        return OK, {}

    async def look(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """The product's page."""
        try:
            return OK, await self._stock.look()
        except Refused:
            return UNAVAILABLE, {}

    async def hand_over(self, warehouse: Caller) -> None:
        """Every order that was confirmed, until the warehouse has it."""
        while True:
            await self._confirmed.wait()
            self._confirmed.clear()
            for order in self._book.unsent():
                await warehouse.call_until_answered("pack", order=order, shop=self._process.name)
                self._book.sent(order)
