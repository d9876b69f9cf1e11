"""One count of a user for all gateways: every request asks Redis.

Law 1: a count has an end, or its user is locked out for ever. `INCR` and `EXPIRE` in one script cannot be torn apart; in two they can.

Source: Redis documentation, INCR, "Pattern: Rate limiter", which names the leak.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from scenarios.aggregation.rate_limit_bypass.shared import SharedCounts
from scenarios.kit.limiter import Limit

# The count, and on the first one the milliseconds that the key shall live.
COUNT = """
local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count
"""
INCR = "return redis.call('INCR', KEYS[1])"
EXPIRE = "return redis.call('PEXPIRE', KEYS[1], ARGV[1])"
# The limit, and the milliseconds for which it holds: 1 if the request may pass. By the server's clock, in microseconds.
SLIDE = """
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - ARGV[2] * 1000)
local passed = redis.call('ZCARD', KEYS[1])
if passed >= tonumber(ARGV[1]) then return 0 end
redis.call('ZADD', KEYS[1], now, string.format('%d:%d', now, passed))
redis.call('PEXPIRE', KEYS[1], ARGV[2])
return 1
"""


class CentralCounter:
    """A fixed window, opened by the user's first request. `counted` is waited for after the first count of a window, wherever that leaves
    the expiry: `atomic` says whether it is there already.
    """

    def __init__(
        self, counts: SharedCounts, limit: Limit, atomic: Callable[[], bool], counted: Callable[[], Awaitable[None]]
    ) -> None:
        self._counts = counts
        self._limit = limit
        self._atomic = atomic
        self._counted = counted

    async def admit(self, user: str, _now_ms: float) -> bool:
        period_ms = round(self._limit.period_ms)
        atomic = self._atomic()
        count: int = await self._counts.script(*((COUNT, user, period_ms) if atomic else (INCR, user)))
        if count == 1:
            await self._counted()
            if not atomic:
                await self._counts.script(EXPIRE, user, period_ms)
        return count <= self._limit.requests


class CentralLog:
    """A sliding window: the times of what passed, in a sorted set."""

    def __init__(self, counts: SharedCounts, limit: Limit) -> None:
        self._counts = counts
        self._limit = limit

    async def admit(self, user: str, _now_ms: float) -> bool:
        return bool(await self._counts.script(SLIDE, user, self._limit.requests, round(self._limit.period_ms)))
