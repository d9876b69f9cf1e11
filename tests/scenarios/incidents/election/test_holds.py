"""Stock holds and the reaper, against a real Redis server."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.election.lock_leak_crash.holds import Holds
from scenarios.incidents.election.lock_leak_crash.reaper import Reaper
from scenarios.kit.rpc import OK, RpcClient, serve

pytestmark = pytest.mark.processes

LONG_MS = 600_000


class Over(Exception):
    pass


async def test_hold_is_exclusive_and_never_expires_without_a_ttl(port: RedisClient) -> None:
    holds = Holds(port, "run:")
    assert await holds.acquire("sku3.u1", "w1/1/1", None)
    assert not await holds.acquire("sku3.u1", "w2/2/1", LONG_MS)
    assert await holds.acquire("sku3.u2", "w2/2/1", LONG_MS)
    assert await holds.held_units() == ["sku3.u1", "sku3.u2"]
    assert await holds.owner_of("sku3.u1") == "w1/1/1"
    assert await port.ttl_ms("run:hold:sku3.u1") == -1
    assert 0 < await port.ttl_ms("run:hold:sku3.u2") <= LONG_MS
    assert await port.ttl_ms("run:hold:sku3.u3") == -2
    assert await Holds(port, "another run:").held_units() == []


async def test_owner_check_protects_other_workers_holds(port: RedisClient) -> None:
    holds = Holds(port, "run:")
    await holds.acquire("sku3.u1", "w1/1/1", None)
    assert not await holds.extend("sku3.u1", LONG_MS, "w2/2/1")
    assert not await holds.release("sku3.u1", "w2/2/1")
    assert await port.ttl_ms("run:hold:sku3.u1") == -1
    assert await holds.extend("sku3.u1", LONG_MS, "w1/1/1")
    assert await port.ttl_ms("run:hold:sku3.u1") > 0
    assert await holds.release("sku3.u1", None)
    assert await holds.owner_of("sku3.u1") is None
    assert not await holds.extend("sku3.u1", LONG_MS, None)


async def test_hold_with_a_ttl_expires(port: RedisClient) -> None:
    holds = Holds(port, "run:")
    assert await holds.acquire("sku3.u1", "w1/1/1", 1)
    async with asyncio.timeout(20):
        while not await holds.acquire("sku3.u1", "w2/2/1", LONG_MS):
            pass
    assert await holds.owner_of("sku3.u1") == "w2/2/1"


async def test_reaper_releases_only_dead_workers_holds(port: RedisClient, tmp_path: Path) -> None:
    holds = Holds(port, "run:")
    end_requests: asyncio.Queue[dict[str, Any]] = asyncio.Queue()

    async def end(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        end_requests.put_nowait(args)
        return OK, {}

    await holds.acquire("sku3.u1", "w1/1/7", None)  # this owner never had a lease
    await holds.acquire("sku3.u2", "w2/2/1", None)
    await holds.acquire("sku3.u3", "w3/3/1", None)
    await holds.renew_lease("w3/3", LONG_MS)
    with pytest.RaisesGroup(Over):
        async with asyncio.timeout(20), asyncio.TaskGroup() as tasks:
            await serve(str(tmp_path / "s"), {"end": end}, tasks)
            await Reaper("w2/2", holds, await RpcClient.connect(str(tmp_path / "s")), lease_ms=2_000).open(tasks)
            assert await end_requests.get() == {"how": "reaped", "unit": "sku3.u1", "owner": "w1/1/7"}
            raise Over
    assert await holds.held_units() == ["sku3.u2", "sku3.u3"]
    assert end_requests.empty()
