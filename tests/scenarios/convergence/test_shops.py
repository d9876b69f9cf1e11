"""Two shops in one process, over real sockets: sales, syncing and persistence."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, cast

import pytest

from cluster.backends.etcd.interface import Refused
from cluster.backends.redis.client import RedisClient
from cluster.core.errors import OutcomeUnknown
from scenarios.convergence.pn_counter_oversell import shop, warehouse
from scenarios.convergence.pn_counter_oversell.central import RaftInventory
from scenarios.convergence.pn_counter_oversell.central_redis import RedisInventory
from scenarios.convergence.pn_counter_oversell.shop import SHOPS, SOLD_OUT
from scenarios.kit.calls import OK, Caller
from scenarios.kit.process import Process
from scenarios.records import Records
from tests.scenarios.fake_process import FakeProcess, Over
from tests.scenarios.memory_kv import MemoryKv

TOGGLES = {"local_check": "on", "rights_transfer": "on", "tells": "state", "saves": "each_sale", "reclaim": "never"}
Town = Callable[[dict[str, Caller]], Awaitable[None]]


class Known(FakeProcess):
    def __init__(self, name: str, *given: Any) -> None:
        super().__init__(*given)
        self.name = name
        self.ledger_path = self.work / "ledger" / f"{name}.jsonl"
        self.alone = False

    async def for_ever(self) -> None:
        """Keep serving while the process's tasks run."""

    def socket_of(self, process: str) -> str:
        return super().socket_of("nobody" if self.alone and process in SHOPS and process != self.name else process)


async def town(root: Path, inventory: str, then: Town, *, cut: bool = False, **changed: str) -> None:
    """Run both shops and the warehouse. The shops sync at startup, unless `cut` is set."""
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            toggles = {**TOGGLES, "inventory": inventory, **changed}
            stores = Known("warehouse", root, {"units": 20}, tasks, toggles)
            await warehouse.main(cast(Process, stores))
            for name, peer in (SHOPS, SHOPS[::-1]):
                args = {"peer": peer, "split": "10+10", "exchange_ms": 1e9, "patience_ms": 5_000.0}
                process = Known(name, root, args, tasks, toggles)
                process.alone = cut
                await shop.main(cast(Process, process))
            await then({name: Caller(stores.socket_of(name)) for name in SHOPS})
            raise Over


async def sells(caller: Caller, name: str, customers: int) -> int:
    """Place orders and return how many are confirmed."""
    answers = [await caller.call("buy", order=f"{name}-{number}") for number in range(customers)]
    assert {answer.status for answer in answers} <= {OK, SOLD_OUT}
    return sum(answer.status == OK for answer in answers)


async def stock(callers: dict[str, Caller]) -> list[int]:
    return [(await caller.call("look")).body["stock"] for caller in callers.values()]


async def talk(callers: dict[str, Caller]) -> None:
    """Sync the shops in both directions."""
    first = await callers["europe"].call("merge", state={})
    answer = await callers["america"].call("merge", state=first.body["state"])
    await callers["europe"].call("merge", state=answer.body["state"])


async def test_each_shop_sells_by_its_local_replica(tmp_path: Path) -> None:
    async def then(callers: dict[str, Caller]) -> None:
        assert [await sells(callers[name], name, 25 - 10 * i) for i, name in enumerate(SHOPS)] == [20, 15]
        assert await stock(callers) == [0, 5]
        for _ in range(3):  # repeated syncs change nothing
            await talk(callers)
            assert await stock(callers) == [-15, -15]

    await town(tmp_path, "pn", then)


async def test_shop_sells_its_own_and_transferred_rights(tmp_path: Path) -> None:
    async def then(callers: dict[str, Caller]) -> None:
        assert await sells(callers["europe"], "europe", 25) == 20
        assert await sells(callers["america"], "america", 5) == 0
        await talk(callers)
        assert await stock(callers) == [0, 0]

    await town(tmp_path, "bounded", then)


async def test_without_rights_transfer_units_stay_unsold(tmp_path: Path) -> None:
    async def then(callers: dict[str, Caller]) -> None:
        assert [await sells(callers[name], name, 25 - 20 * i) for i, name in enumerate(SHOPS)] == [10, 5]
        await talk(callers)
        assert await stock(callers) == [5, 5]

    await town(tmp_path, "bounded", then, rights_transfer="off")


async def test_restarted_shop_keeps_its_remaining_units(tmp_path: Path) -> None:
    async def first(callers: dict[str, Caller]) -> None:
        assert await sells(callers["europe"], "europe", 8) == 8

    async def second(callers: dict[str, Caller]) -> None:
        assert await sells(callers["europe"], "europe", 12) == 10  # eight of these orders are already confirmed

    await town(tmp_path / "one", "bounded", first, rights_transfer="off")
    (tmp_path / "one" / "ledger" / "warehouse.jsonl").unlink()
    await town(tmp_path / "one", "bounded", second, rights_transfer="off")


@pytest.mark.parametrize(("reclaim", "sold"), [("never", [10, 10]), ("when_silent", [20, 15])])
async def test_reclaiming_an_unreachable_shops_rights_oversells(tmp_path: Path, reclaim: str, sold: list[int]) -> None:
    async def then(callers: dict[str, Caller]) -> None:
        assert [await sells(callers[name], name, 20 - 5 * i) for i, name in enumerate(SHOPS)] == sold
        await talk(callers)
        assert await stock(callers) == [20 - sum(sold)] * 2

    await town(tmp_path, "bounded", then, cut=True, reclaim=reclaim)


async def test_unpersisted_sales_are_repeated_after_a_crash(tmp_path: Path) -> None:
    async def then(callers: dict[str, Caller]) -> None:
        found.append(await sells(callers["europe"], f"life-{len(found)}", 12))

    found = list[int]()
    for _ in range(2):
        await town(tmp_path, "bounded", then, rights_transfer="off", saves="each_exchange")
    assert found == [10, 10]


async def test_retransmitted_increments_are_counted_twice(tmp_path: Path) -> None:
    async def then(callers: dict[str, Caller]) -> None:
        for _ in range(2):
            await callers["america"].call("add_up", shop="europe", sold=3)
        assert await stock(callers) == [20, 14]

    await town(tmp_path, "pn", then, tells="news")


async def test_warehouse_packs_each_order_once_and_records_shortages(tmp_path: Path) -> None:
    async def then(_callers: dict[str, Caller]) -> None:
        stores = Caller(str(tmp_path / "warehouse.sock"))
        for number in (*range(22), 3, 21):
            await stores.call("pack", order=f"order-{number}", shop="europe")

    await town(tmp_path, "pn", then)
    lines = Records(tmp_path).ledger("warehouse")
    assert [line["kind"] for line in lines] == ["packed"] * 20 + ["missing"] * 2
    assert len({line["unit"] for line in lines[:20]}) == 20


async def test_raft_inventory_sells_once_despite_a_lost_response() -> None:
    kv = MemoryKv()
    shops = [RaftInventory(kv, "run:") for _ in SHOPS]
    for one in shops:
        await one.stock_up(3)
    kv.lost_answers = 1
    with pytest.raises(OutcomeUnknown):
        await shops[0].sell("a")
    await three_of_four(*shops)


@pytest.mark.processes
async def test_redis_inventory_sells_each_order_once(port: RedisClient) -> None:
    shops = [RedisInventory(port, "run:", 20_000.0) for _ in SHOPS]
    for one in shops:
        await one.stock_up(3)
    assert await shops[0].sell("a")
    await three_of_four(*shops)


async def three_of_four(left: Any, right: Any) -> None:
    """Place four orders for three units. The first order is already sold."""
    assert [await left.sell("a"), await right.sell("b"), await left.sell("c"), await right.sell("d")] == [
        True,
        True,
        True,
        False,
    ]
    assert (await left.look())["stock"] == 0


@pytest.mark.parametrize("ask", ["sell", "look"])
async def test_unreachable_redis_fails_within_the_timeout(ask: str) -> None:
    class Deaf:
        async def script(self, *_values: Any) -> None:
            await asyncio.get_running_loop().create_future()

        get = script

    stock = RedisInventory(cast(RedisClient, Deaf()), "run:", 20.0)
    with pytest.raises(OutcomeUnknown if ask == "sell" else Refused):
        await (stock.sell("a") if ask == "sell" else stock.look())
