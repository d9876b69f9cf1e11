"""One of five API gateways that limit each user to 1,000 requests per minute.

Runs as the processes `gw1` to `gw5`.

Broken variant: each gateway counts locally. Fixed variant: all gateways share one counter in Redis. The test cases in
`play.py` also try the other values of the `limiter` setting.

Process args:
    service: The upstream process.
    period_ms: The length of a rate-limit window.
    lease: The number of requests that the leased limiter reserves at a time.
    sync_ms: The interval between syncs of the async_sync limiter.
    patience_ms: The timeout for Redis calls.

Settings:
    limiter: Where requests are counted.
        - "local": In this gateway.
        - "local_fifth": In this gateway, with a fifth of the limit.
        - "central": In Redis, on every request (`central_limiter.py`).
        - "leased": In Redis, by reserving batches of requests (`leased_limiter.py`).
        - "async_sync": In this gateway, with periodic syncs to Redis (`synced_limiter.py`).
    window: "fixed" or "sliding". The "leased" and "async_sync" limiters support only "fixed".
    atomic_expire: "lua" increments a central counter and sets its TTL in one script.
    fail_mode: "open" admits requests while Redis is unreachable; otherwise they are rejected.
"""

from collections import Counter
from collections.abc import Callable

from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.aggregation.rate_limit_bypass.central_limiter import (
    CentralFixedWindowLimiter,
    CentralSlidingWindowLimiter,
)
from scenarios.incidents.aggregation.rate_limit_bypass.leased_limiter import LeasedLimiter
from scenarios.incidents.aggregation.rate_limit_bypass.shared_counters import FailModeLimiter, SharedCounters
from scenarios.incidents.aggregation.rate_limit_bypass.synced_limiter import SyncedLimiter
from scenarios.kit import gateway
from scenarios.kit.limiter import FixedWindows, Limit, Limiter, SlidingWindows
from scenarios.kit.process import Process

GATEWAY_COUNT = 5
REQUESTS_PER_WINDOW_MAX = 1_000  # per user
TRACE_EVERY_REQUESTS = 100  # admitted requests of one user between trace events


async def main(process: Process) -> None:
    args = process.args
    redis = RedisClient(process.backends["redis"][0])
    await redis.connect()
    counters = SharedCounters(redis, process.key_prefix, args["patience_ms"])
    limit = Limit(REQUESTS_PER_WINDOW_MAX, args["period_ms"])
    synced = SyncedLimiter(counters, limit)
    process.tasks.create_task(synced.keep_synced(args["sync_ms"], lambda: process.wall_us() / 1_000))

    def log_outage(error: str, is_admitted: bool) -> None:
        process.trace("quota.check_failed", error=error, admitted=is_admitted)

    def with_fail_mode(limiter: Limiter) -> Limiter:
        return FailModeLimiter(limiter, lambda: process.setting("fail_mode") == "open", log_outage)

    def atomic() -> bool:
        return process.setting("atomic_expire") == "lua"

    limiters: dict[tuple[str, str], Limiter] = {
        ("local", "fixed"): FixedWindows(limit),
        ("local", "sliding"): SlidingWindows(limit),
        ("local_fifth", "fixed"): FixedWindows(Limit(REQUESTS_PER_WINDOW_MAX // GATEWAY_COUNT, limit.period_ms)),
        ("local_fifth", "sliding"): SlidingWindows(Limit(REQUESTS_PER_WINDOW_MAX // GATEWAY_COUNT, limit.period_ms)),
        ("central", "fixed"): with_fail_mode(
            CentralFixedWindowLimiter(counters, limit, atomic, lambda: process.failpoint("limit.after_incr"))
        ),
        ("central", "sliding"): with_fail_mode(CentralSlidingWindowLimiter(counters, limit)),
        ("leased", "fixed"): with_fail_mode(LeasedLimiter(counters, limit, int(args["lease"]))),
        ("async_sync", "fixed"): synced,
    }
    traced = UsageTracer(process, lambda: limiters[process.setting("limiter"), process.setting("window")])
    await gateway.run(process, lambda: traced)


class UsageTracer:
    """Wraps the current limiter, and traces how many requests of each user this gateway has admitted since startup."""

    def __init__(self, process: Process, get_limiter: Callable[[], Limiter]) -> None:
        self._process = process
        self._get_limiter = get_limiter
        self._admitted = Counter[str]()

    async def admit(self, user: str, now_ms: float) -> bool:
        if not await self._get_limiter().admit(user, now_ms):
            return False
        if not self._admitted:
            self._process.trace("quota.first_request")
        self._admitted[user] += 1
        if self._admitted[user] % TRACE_EVERY_REQUESTS == 0:
            limiter = self._process.setting("limiter")
            self._process.trace(
                "quota.usage", user=user, admitted=self._admitted[user], quota=REQUESTS_PER_WINDOW_MAX, limiter=limiter
            )
        return True
