"""One region's shop: it confirms orders against its view of the stock and forwards them to the warehouse.

Runs as the processes `europe` and `america`.

Broken variant: the stock is a PN-counter, so both shops can sell the same units during a partition. Fixed variant: the
stock is a bounded counter, and each shop sells only its own quota.

Process args:
    peer: The other shop.
    split: The units that Europe and America start with, such as "10+10".
    exchange_ms: The interval between syncs with the peer.
    patience_ms: The timeout for calls to the peer, the Raft store or Redis.

Settings:
    inventory: Where the stock is kept. With "pn" (PN-counter) or "bounded", each shop has a replica, and the settings
        in `replicated.py` apply. With "cp" (the Raft store) or "redis", both shops share one central count.
"""

import asyncio
from typing import Any, Protocol

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Refused
from scenarios.incidents.convergence.pn_counter_oversell.counters import BoundedCounter, PnCounter
from scenarios.incidents.convergence.pn_counter_oversell.raft_inventory import RaftInventory
from scenarios.incidents.convergence.pn_counter_oversell.replicated import (
    BoundedCounterReplica,
    PnCounterReplica,
)
from scenarios.incidents.convergence.pn_counter_oversell.shop_database import ShopDatabase
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, Handler, RpcClient, serve
lazy from scenarios.backends.redis.client import RedisClient
lazy from scenarios.incidents.convergence.pn_counter_oversell.redis_inventory import RedisInventory

SOLD_OUT = 410  # the RPC status if no unit is available
UNAVAILABLE = 503  # the RPC status if the central store is unreachable
SHOPS = ("europe", "america")
RAFT_BACKEND = "kv"
REDIS_BACKEND = "redis"
WAREHOUSE = "warehouse"


class Inventory(Protocol):
    """A shop's inventory. Methods raise `Refused` on definite failure, and `OutcomeUnknown` on an unknown result."""

    async def sell(self, order: str) -> bool:
        """Sell one unit for an order. Return False if none is available."""

    async def read_stock(self) -> dict[str, Any]:
        """Return the data for the product page.

        `stock` is the total that this shop knows of, and `may_sell` the units that it may sell itself. `exchanges` is
        the number of completed syncs with the other shop.
        """


class CentralInventory(Inventory, Protocol):
    """An inventory with a single count that all shops share."""

    async def initialize(self, units: int) -> None:
        """Initialize the stock, unless another shop already has."""


async def main(process: Process) -> None:
    database = ShopDatabase(process.work_dir / f"{process.name}.sqlite")
    inventory, methods = await _open_inventory(process, database)
    shop = Shop(process, inventory, database)
    await serve(process.socket_path(process.name), {**methods, "buy": shop.buy, "look": shop.read_stock}, process.tasks)
    process.tasks.create_task(shop.forward_orders(RpcClient(process.socket_path(WAREHOUSE))))
    await process.serve_forever()


async def _open_inventory(process: Process, database: ShopDatabase) -> tuple[Inventory, dict[str, Handler]]:
    """Open the inventory that the `inventory` setting selects. Return it with its RPC handlers for the peer."""
    args = process.args
    units = dict(zip(SHOPS, map(int, args["split"].split("+")), strict=True))
    if (central := await _open_central_inventory(process)) is not None:
        await central.initialize(sum(units.values()))
        return central, {}
    replica = (
        PnCounterReplica(process, database, _with_initial_stock(PnCounter(), units))
        if process.setting("inventory") == "pn"
        else BoundedCounterReplica(process, database, _with_initial_stock(BoundedCounter(), units))
    )
    process.tasks.create_task(replica.sync_forever())
    return replica, replica.peer_handlers


async def _open_central_inventory(process: Process) -> CentralInventory | None:
    """Connect to the central inventory. Return None if each shop has its own replica."""
    timeout_ms = process.args["patience_ms"]
    if process.setting("inventory") == "cp":
        return RaftInventory(await open_kv(process, RAFT_BACKEND, timeout_ms=timeout_ms), process.key_prefix)
    if process.setting("inventory") == "redis":
        redis = RedisClient(process.backends[REDIS_BACKEND][0])
        await redis.connect()
        return RedisInventory(redis, process.key_prefix, timeout_ms)
    return None


def _with_initial_stock[CounterT: (PnCounter, BoundedCounter)](
    counter: CounterT, units_by_shop: dict[str, int]
) -> CounterT:
    """Return the counter with every shop's initial allocation added."""
    for shop, count in units_by_shop.items():
        counter = counter.increment(shop, count)
    return counter


class Shop:
    """The shop's RPC handlers for customers."""

    def __init__(self, process: Process, inventory: Inventory, database: ShopDatabase) -> None:
        self._process = process
        self._inventory = inventory
        self._database = database
        self._order_confirmed = asyncio.Event()
        self._order_confirmed.set()  # orders from before a restart may still be unsent

    async def buy(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Confirm an order if a unit is available.

        A 503 response has the field `certain`: True if nothing was sold, and False if the outcome is unknown.
        """
        order = args["order"]
        try:
            sold = self._database.has_order(order) or await self._inventory.sell(order)
        except Refused:
            return UNAVAILABLE, {"certain": True}
        except OutcomeUnknown:
            return UNAVAILABLE, {"certain": False}
        if not sold:
            return SOLD_OUT, {}
        self._database.confirm_order(order)
        self._order_confirmed.set()
        await self._process.failpoint("shop.before_answer", order=order)
        return OK, {}

    async def read_stock(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return the stock that the product page shows."""
        try:
            return OK, await self._inventory.read_stock()
        except Refused:
            return UNAVAILABLE, {}

    async def forward_orders(self, warehouse: RpcClient) -> None:
        """Forward each confirmed order to the warehouse, retrying until it is acknowledged."""
        while True:
            await self._order_confirmed.wait()
            self._order_confirmed.clear()
            for order in self._database.unsent_orders():
                await warehouse.call_until_answered("pack", order=order, shop=self._process.name)
                self._database.mark_sent(order)
