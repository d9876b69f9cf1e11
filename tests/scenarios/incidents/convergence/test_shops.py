"""Two shops in one process, over real sockets: sales, syncing and persistence."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, cast

import pytest

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Refused
from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.convergence.pn_counter_oversell import shop, warehouse
from scenarios.incidents.convergence.pn_counter_oversell.raft_inventory import RaftInventory
from scenarios.incidents.convergence.pn_counter_oversell.redis_inventory import RedisInventory
from scenarios.incidents.convergence.pn_counter_oversell.shop import SHOPS, SOLD_OUT
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient
from scenarios.records import Records
from tests.scenarios.fake_process import FakeProcess, Over
from tests.scenarios.memory_kv import MemoryKv

SETTINGS = {"local_check": "on", "rights_transfer": "on", "tells": "state", "saves": "each_sale", "reclaim": "never"}
Scenario = Callable[[dict[str, RpcClient]], Awaitable[None]]


class ShopProcess(FakeProcess):
    def __init__(self, name: str, *args: Any) -> None:
        super().__init__(*args)
        self.name = name
        self.ledger_path = self.work_dir / "ledger" / f"{name}.jsonl"
        self.is_partitioned = False

    async def serve_forever(self) -> None:
        """Keep serving while the process's tasks run."""

    def socket_path(self, process: str) -> str:
        return super().socket_path(
            "nobody" if self.is_partitioned and process in SHOPS and process != self.name else process
        )


async def run_shops(
    root: Path, inventory: str, scenario: Scenario, *, partitioned: bool = False, **changed: str
) -> None:
    """Run both shops and the warehouse. The shops sync at startup, unless `partitioned` is set."""
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            toggles = {**SETTINGS, "inventory": inventory, **changed}
            warehouse_process = ShopProcess("warehouse", root, {"units": 20}, tasks, toggles)
            await warehouse.main(cast(Process, warehouse_process))
            for name, peer in (SHOPS, SHOPS[::-1]):
                args = {"peer": peer, "split": "10+10", "exchange_ms": 1e9, "patience_ms": 5_000.0}
                process = ShopProcess(name, root, args, tasks, toggles)
                process.is_partitioned = partitioned
                await shop.main(cast(Process, process))
            await scenario({name: RpcClient(warehouse_process.socket_path(name)) for name in SHOPS})
            raise Over


async def place_orders(caller: RpcClient, name: str, customers: int) -> int:
    """Place orders and return how many are confirmed."""
    responses = [await caller.call("buy", order=f"{name}-{number}") for number in range(customers)]
    assert {response.status for response in responses} <= {OK, SOLD_OUT}
    return sum(response.status == OK for response in responses)


async def stock(callers: dict[str, RpcClient]) -> list[int]:
    return [(await caller.call("look")).body["stock"] for caller in callers.values()]


async def sync_shops(callers: dict[str, RpcClient]) -> None:
    """Sync the shops in both directions."""
    first = await callers["europe"].call("merge", state={})
    response = await callers["america"].call("merge", state=first.body["state"])
    await callers["europe"].call("merge", state=response.body["state"])


async def test_each_shop_sells_by_its_local_replica(tmp_path: Path) -> None:
    async def scenario(callers: dict[str, RpcClient]) -> None:
        assert [await place_orders(callers[name], name, 25 - 10 * i) for i, name in enumerate(SHOPS)] == [20, 15]
        assert await stock(callers) == [0, 5]
        for _ in range(3):  # repeated syncs change nothing
            await sync_shops(callers)
            assert await stock(callers) == [-15, -15]

    await run_shops(tmp_path, "pn", scenario)


async def test_shop_sells_its_own_and_transferred_rights(tmp_path: Path) -> None:
    async def scenario(callers: dict[str, RpcClient]) -> None:
        assert await place_orders(callers["europe"], "europe", 25) == 20
        assert await place_orders(callers["america"], "america", 5) == 0
        await sync_shops(callers)
        assert await stock(callers) == [0, 0]

    await run_shops(tmp_path, "bounded", scenario)


async def test_without_rights_transfer_units_stay_unsold(tmp_path: Path) -> None:
    async def scenario(callers: dict[str, RpcClient]) -> None:
        assert [await place_orders(callers[name], name, 25 - 20 * i) for i, name in enumerate(SHOPS)] == [10, 5]
        await sync_shops(callers)
        assert await stock(callers) == [5, 5]

    await run_shops(tmp_path, "bounded", scenario, rights_transfer="off")


async def test_restarted_shop_keeps_its_remaining_units(tmp_path: Path) -> None:
    async def first(callers: dict[str, RpcClient]) -> None:
        assert await place_orders(callers["europe"], "europe", 8) == 8

    async def second(callers: dict[str, RpcClient]) -> None:
        assert await place_orders(callers["europe"], "europe", 12) == 10  # eight of these orders are already confirmed

    await run_shops(tmp_path / "one", "bounded", first, rights_transfer="off")
    (tmp_path / "one" / "ledger" / "warehouse.jsonl").unlink()
    await run_shops(tmp_path / "one", "bounded", second, rights_transfer="off")


@pytest.mark.parametrize(("reclaim", "sold"), [("never", [10, 10]), ("when_silent", [20, 15])])
async def test_reclaiming_an_unreachable_shops_rights_oversells(tmp_path: Path, reclaim: str, sold: list[int]) -> None:
    async def scenario(callers: dict[str, RpcClient]) -> None:
        assert [await place_orders(callers[name], name, 20 - 5 * i) for i, name in enumerate(SHOPS)] == sold
        await sync_shops(callers)
        assert await stock(callers) == [20 - sum(sold)] * 2

    await run_shops(tmp_path, "bounded", scenario, partitioned=True, reclaim=reclaim)


async def test_unpersisted_sales_are_repeated_after_a_crash(tmp_path: Path) -> None:
    async def scenario(callers: dict[str, RpcClient]) -> None:
        sales.append(await place_orders(callers["europe"], f"life-{len(sales)}", 12))

    sales = list[int]()
    for _ in range(2):
        await run_shops(tmp_path, "bounded", scenario, rights_transfer="off", saves="each_exchange")
    assert sales == [10, 10]


async def test_retransmitted_increments_are_counted_twice(tmp_path: Path) -> None:
    async def scenario(callers: dict[str, RpcClient]) -> None:
        for _ in range(2):
            await callers["america"].call("add_up", shop="europe", sold=3)
        assert await stock(callers) == [20, 14]

    await run_shops(tmp_path, "pn", scenario, tells="news")


async def test_warehouse_packs_each_order_once_and_records_shortages(tmp_path: Path) -> None:
    async def scenario(_callers: dict[str, RpcClient]) -> None:
        warehouse_client = RpcClient(str(tmp_path / "warehouse.sock"))
        for number in (*range(22), 3, 21):
            await warehouse_client.call("pack", order=f"order-{number}", shop="europe")

    await run_shops(tmp_path, "pn", scenario)
    lines = Records(tmp_path).ledger("warehouse")
    assert [line["kind"] for line in lines] == ["packed"] * 20 + ["missing"] * 2
    assert len({line["unit"] for line in lines[:20]}) == 20


async def test_raft_inventory_sells_once_despite_a_lost_response() -> None:
    kv = MemoryKv()
    shops = [RaftInventory(kv, "run:") for _ in SHOPS]
    for inventory in shops:
        await inventory.initialize(3)
    kv.lost_answers = 1
    with pytest.raises(OutcomeUnknown):
        await shops[0].sell("a")
    await assert_sells_three_of_four(*shops)


@pytest.mark.processes
async def test_redis_inventory_sells_each_order_once(port: RedisClient) -> None:
    shops = [RedisInventory(port, "run:", 20_000.0) for _ in SHOPS]
    for inventory in shops:
        await inventory.initialize(3)
    assert await shops[0].sell("a")
    await assert_sells_three_of_four(*shops)


async def assert_sells_three_of_four(left: Any, right: Any) -> None:
    """Place four orders for three units. The first order is already sold."""
    assert [await left.sell("a"), await right.sell("b"), await left.sell("c"), await right.sell("d")] == [
        True,
        True,
        True,
        False,
    ]
    assert (await left.read_stock())["stock"] == 0


@pytest.mark.parametrize("method", ["sell", "read_stock"])
async def test_unreachable_redis_fails_within_the_timeout(method: str) -> None:
    class UnresponsiveRedis:
        async def script(self, *_values: Any) -> None:
            await asyncio.get_running_loop().create_future()

        get = script

    stock = RedisInventory(cast(RedisClient, UnresponsiveRedis()), "run:", 20.0)
    with pytest.raises(OutcomeUnknown if method == "sell" else Refused):
        await (stock.sell("a") if method == "sell" else stock.read_stock())
