"""A rate limiter that counts locally and periodically syncs its counts with Redis.

Requests never wait for Redis. In exchange the limit can be exceeded, because a gateway does not know what the others
have admitted since the last sync.
"""

import asyncio
from collections.abc import Callable

import msgspec

from scenarios.incidents.aggregation.rate_limit_bypass.shared_counters import CountersUnavailable, SharedCounters
from scenarios.kit.limiter import Limit

# ARGV: new local requests, window in ms. Returns the global count and the window's remaining ms.
ADD_SCRIPT = """
local count = redis.call('INCRBY', KEYS[1], ARGV[1])
if count == tonumber(ARGV[1]) then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
return {count, redis.call('PTTL', KEYS[1])}
"""


class _WindowCount(msgspec.Struct):
    """One user's count: `synced` is the global count at the last sync, `unsynced` the local requests since then."""

    window_end_ms: float
    synced: int = 0
    unsynced: int = 0


class SyncedLimiter:
    """A fixed-window limiter that decides from the last synced count plus its own recent requests."""

    def __init__(self, counters: SharedCounters, limit: Limit) -> None:
        self._counters = counters
        self._limit = limit
        self._count_by_user: dict[str, _WindowCount] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        count = self._count_by_user.get(user)
        if count is None or now_ms >= count.window_end_ms:
            count = self._count_by_user[user] = _WindowCount(now_ms + self._limit.period_ms)
        if count.synced + count.unsynced >= self._limit.requests:
            return False
        count.unsynced += 1
        return True

    async def sync(self, now_ms: float) -> None:
        """Push each user's local count and fetch the global one. Raise `CountersUnavailable` if the call fails."""
        for user, count in tuple(self._count_by_user.items()):
            if now_ms >= count.window_end_ms:
                continue
            pushed = count.unsynced
            count.synced, ttl_ms = await self._counters.run_script(
                ADD_SCRIPT, user, pushed, round(self._limit.period_ms)
            )
            count.unsynced -= pushed
            count.window_end_ms = now_ms + ttl_ms

    async def keep_synced(self, interval_ms: float, clock_ms: Callable[[], float]) -> None:
        """Sync every `interval_ms` forever, ignoring failed attempts."""
        while True:
            await asyncio.sleep(interval_ms / 1_000)
            try:
                await self.sync(clock_ms())
            except CountersUnavailable:
                continue
