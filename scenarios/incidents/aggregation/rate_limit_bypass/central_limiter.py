"""Rate limiters that call Redis on every request, so all gateways share one count per user.

These limiters are the fix for the incident.

A counter must have a TTL, or its user is eventually locked out for good. Unless `INCR` and `EXPIRE` run in one script,
a crash between them leaves a counter without a TTL.

Source: Redis documentation, INCR, "Pattern: Rate limiter", which describes the leaked key.
"""

from collections.abc import Awaitable, Callable

from scenarios.incidents.aggregation.rate_limit_bypass.shared_counters import SharedCounters
from scenarios.kit.limiter import Limit

# Increment and return the count. The first increment sets a TTL of ARGV[1] ms.
INCR_WITH_TTL_SCRIPT = """
local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count
"""
INCR_SCRIPT = "return redis.call('INCR', KEYS[1])"
EXPIRE_SCRIPT = "return redis.call('PEXPIRE', KEYS[1], ARGV[1])"
# Return 1 if the request is admitted. ARGV: limit, window in ms. Scores are the server's time in microseconds.
SLIDING_WINDOW_SCRIPT = """
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - ARGV[2] * 1000)
local passed = redis.call('ZCARD', KEYS[1])
if passed >= tonumber(ARGV[1]) then return 0 end
redis.call('ZADD', KEYS[1], now, string.format('%d:%d', now, passed))
redis.call('PEXPIRE', KEYS[1], ARGV[2])
return 1
"""


class CentralFixedWindowLimiter:
    """A fixed-window limiter whose window starts at the user's first request.

    Args:
        sets_ttl_atomically: Returns whether to set the TTL in the same script as the increment.
        after_first_increment: Awaited after a window's first increment, and before the separate EXPIRE call if there is
            one. The incident can crash the gateway here.
    """

    def __init__(
        self,
        counters: SharedCounters,
        limit: Limit,
        sets_ttl_atomically: Callable[[], bool],
        after_first_increment: Callable[[], Awaitable[None]],
    ) -> None:
        self._counters = counters
        self._limit = limit
        self._sets_ttl_atomically = sets_ttl_atomically
        self._after_first_increment = after_first_increment

    async def admit(self, user: str, _now_ms: float) -> bool:
        period_ms = round(self._limit.period_ms)
        atomic = self._sets_ttl_atomically()
        if atomic:
            count: int = await self._counters.run_script(INCR_WITH_TTL_SCRIPT, user, period_ms)
        else:
            count = await self._counters.run_script(INCR_SCRIPT, user)
        if count == 1:
            await self._after_first_increment()
            if not atomic:
                await self._counters.run_script(EXPIRE_SCRIPT, user, period_ms)
        return count <= self._limit.requests


class CentralSlidingWindowLimiter:
    """A sliding-window limiter that stores the timestamps of admitted requests in a sorted set."""

    def __init__(self, counters: SharedCounters, limit: Limit) -> None:
        self._counters = counters
        self._limit = limit

    async def admit(self, user: str, _now_ms: float) -> bool:
        return bool(
            await self._counters.run_script(
                SLIDING_WINDOW_SCRIPT, user, self._limit.requests, round(self._limit.period_ms)
            )
        )
