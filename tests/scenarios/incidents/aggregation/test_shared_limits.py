"""Rate limiters that share a counter in a real Redis server."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, cast

import pytest

from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.aggregation.rate_limit_bypass.central_limiter import (
    CentralFixedWindowLimiter,
    CentralSlidingWindowLimiter,
)
from scenarios.incidents.aggregation.rate_limit_bypass.leased_limiter import LeasedLimiter
from scenarios.incidents.aggregation.rate_limit_bypass.shared_counters import (
    CountersUnavailable,
    FailModeLimiter,
    SharedCounters,
)
from scenarios.incidents.aggregation.rate_limit_bypass.synced_limiter import SyncedLimiter
from scenarios.kit.limiter import Limit, Limiter

pytestmark = pytest.mark.processes

LIMIT = Limit(100, 60_000.0)


async def no_op() -> None:
    pass


def build_central_counter(
    counters: SharedCounters, *, atomic: bool = True, after_first_increment: Callable[[], Awaitable[None]] = no_op
) -> CentralFixedWindowLimiter:
    return CentralFixedWindowLimiter(counters, LIMIT, lambda: atomic, after_first_increment)


LIMITERS: dict[str, Callable[[SharedCounters], Limiter]] = {
    "count": build_central_counter,
    "log": lambda counters: CentralSlidingWindowLimiter(counters, LIMIT),
    "leased": lambda counters: LeasedLimiter(counters, LIMIT, 15),
}


@pytest.mark.parametrize("kind", list(LIMITERS))
async def test_five_gateways_together_admit_exactly_the_limit(port: RedisClient, kind: str) -> None:
    gateways = [LIMITERS[kind](SharedCounters(port, "run:", 20_000.0)) for _ in range(5)]

    async def count_admitted(gateway: Limiter) -> int:
        return sum([await gateway.admit("ann", 0.0) for _ in range(60)])

    assert sum(await asyncio.gather(*(count_admitted(gateway) for gateway in gateways))) == LIMIT.requests
    assert await gateways[0].admit("bob", 0.0)
    assert 0 < await port.ttl_ms("run:rl:ann") <= LIMIT.period_ms


async def test_leased_budget_is_reserved_once_and_expires_with_its_window(port: RedisClient) -> None:
    first, second = (LeasedLimiter(SharedCounters(port, "run:", 20_000.0), LIMIT, 60) for _ in range(2))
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
    gateways = [SyncedLimiter(SharedCounters(port, "run:", 20_000.0), LIMIT) for _ in range(5)]
    admitted = 0
    for _ in range(10):
        for gateway in gateways:
            admitted += sum([await gateway.admit("ann", 0.0) for _ in range(15)])
        for gateway in (*gateways, *gateways):
            await gateway.sync(0.0)
    assert admitted == 150  # 75 twice: each gateway knew of 75 and had room for 25 more
    assert await port.get("run:rl:ann") == "150"


async def test_only_the_atomic_script_sets_the_ttl_with_the_first_increment(port: RedisClient) -> None:
    ttls_ms = list[int]()

    async def record_ttl() -> None:
        ttls_ms.append(await port.ttl_ms("run:rl:ann"))

    for atomic in (False, True):
        await build_central_counter(
            SharedCounters(port, "run:", 20_000.0), atomic=atomic, after_first_increment=record_ttl
        ).admit("ann", 0.0)
        assert await port.ttl_ms("run:rl:ann") > 0
        await port.remove(["run:rl:ann"])
    assert ttls_ms[0] == -1
    assert ttls_ms[1] > 0


@pytest.mark.parametrize("fails_open", [True, False])
async def test_unresponsive_redis_costs_only_one_timeout(fails_open: bool) -> None:
    requested_keys = list[str]()

    class UnresponsiveRedis:
        async def script(self, _text: str, keys: tuple[str, ...], *_values: Any) -> None:
            requested_keys.extend(keys)
            await asyncio.get_running_loop().create_future()

    counters = SharedCounters(cast(RedisClient, UnresponsiveRedis()), "run:", 50.0)
    limiter = FailModeLimiter(build_central_counter(counters), lambda: fails_open)
    assert [await limiter.admit("ann", 0.0) for _ in range(50)] == [fails_open] * 50
    assert len(requested_keys) < 50
    with pytest.raises(CountersUnavailable):
        await counters.run_script("", "ann")
