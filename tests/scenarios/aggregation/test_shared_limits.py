"""Rate limiters that share a counter in a real Redis server."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, cast

import pytest

from cluster.backends.redis.client import RedisClient
from scenarios.aggregation.rate_limit_bypass.central import CentralCounter, CentralSlidingLog
from scenarios.aggregation.rate_limit_bypass.leased import LeasedLimiter
from scenarios.aggregation.rate_limit_bypass.shared import CountersUnavailable, FailModeLimiter, SharedCounts
from scenarios.aggregation.rate_limit_bypass.synced import SyncedLimiter
from scenarios.kit.limiter import Limit, Limiter

pytestmark = pytest.mark.processes

LIMIT = Limit(100, 60_000.0)


async def nothing() -> None:
    pass


def central(
    counts: SharedCounts, *, atomic: bool = True, counted: Callable[[], Awaitable[None]] = nothing
) -> CentralCounter:
    return CentralCounter(counts, LIMIT, lambda: atomic, counted)


KINDS: dict[str, Callable[[SharedCounts], Limiter]] = {
    "count": central,
    "log": lambda counts: CentralSlidingLog(counts, LIMIT),
    "leased": lambda counts: LeasedLimiter(counts, LIMIT, 15),
}


@pytest.mark.parametrize("kind", list(KINDS))
async def test_five_gateways_together_admit_exactly_the_limit(port: RedisClient, kind: str) -> None:
    gateways = [KINDS[kind](SharedCounts(port, "run:", 20_000.0)) for _ in range(5)]

    async def lane(gateway: Limiter) -> int:
        return sum([await gateway.admit("ann", 0.0) for _ in range(60)])

    assert sum(await asyncio.gather(*(lane(gateway) for gateway in gateways))) == LIMIT.requests
    assert await gateways[0].admit("bob", 0.0)
    assert 0 < await port.left_ms("run:rl:ann") <= LIMIT.period_ms


async def test_leased_budget_is_reserved_once_and_expires_with_its_window(port: RedisClient) -> None:
    first, second = (LeasedLimiter(SharedCounts(port, "run:", 20_000.0), LIMIT, 60) for _ in range(2))
    assert all([await first.admit("ann", 0.0) for _ in range(10)])
    assert await port.get("run:rl:ann") == "60"
    # The remaining quota, not the requested lease size.
    assert sum([await second.admit("ann", 0.0) for _ in range(60)]) == 40
    assert await port.get("run:rl:ann") == "120"
    assert not await second.admit("ann", 1.0)
    assert await port.get("run:rl:ann") == "120"  # an exhausted budget makes no more Redis calls
    await port.remove(["run:rl:ann"])
    assert await first.admit("ann", LIMIT.period_ms + 1)
    assert await port.get("run:rl:ann") == "60"  # the previous window's budget has expired


async def test_periodic_sync_exceeds_the_limit(port: RedisClient) -> None:
    gateways = [SyncedLimiter(SharedCounts(port, "run:", 20_000.0), LIMIT) for _ in range(5)]
    let_through = 0
    for _ in range(10):
        for gateway in gateways:
            let_through += sum([await gateway.admit("ann", 0.0) for _ in range(15)])
        for gateway in (*gateways, *gateways):
            await gateway.sync(0.0)
    assert let_through == 150  # 75 twice: each gateway knew of 75 and had room for 25 more
    assert await port.get("run:rl:ann") == "150"


async def test_only_the_atomic_script_sets_the_ttl_with_the_first_increment(port: RedisClient) -> None:
    left = list[int]()

    async def look() -> None:
        left.append(await port.left_ms("run:rl:ann"))

    for atomic in (False, True):
        await central(SharedCounts(port, "run:", 20_000.0), atomic=atomic, counted=look).admit("ann", 0.0)
        assert await port.left_ms("run:rl:ann") > 0
        await port.remove(["run:rl:ann"])
    assert left[0] == -1
    assert left[1] > 0


@pytest.mark.parametrize("fails_open", [True, False])
async def test_unresponsive_redis_costs_only_one_timeout(fails_open: bool) -> None:
    asked = list[str]()

    class Deaf:
        async def script(self, _text: str, keys: tuple[str, ...], *_values: Any) -> None:
            asked.extend(keys)
            await asyncio.get_running_loop().create_future()

    counts = SharedCounts(cast(RedisClient, Deaf()), "run:", 50.0)
    limiter = FailModeLimiter(central(counts), lambda: fails_open)
    assert [await limiter.admit("ann", 0.0) for _ in range(50)] == [fails_open] * 50
    assert len(asked) < 50
    with pytest.raises(CountersUnavailable):
        await counts.script("", "ann")
