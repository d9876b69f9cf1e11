"""A rate limiter that counts locally and periodically syncs its counts with Redis.

Requests never wait for Redis. In exchange the limit can be exceeded, because a gateway does not know what the others
have admitted since the last sync.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import msgspec

from scenarios.aggregation.rate_limit_bypass.shared import CountersUnavailable, SharedCounts
from scenarios.kit.limiter import Limit

# ARGV: new local requests, window in ms. Returns the global count and the window's remaining ms.
ADD = """
local count = redis.call('INCRBY', KEYS[1], ARGV[1])
if count == tonumber(ARGV[1]) then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
return {count, redis.call('PTTL', KEYS[1])}
"""


class _Count(msgspec.Struct):
    """One user's count: `known` is the global count at the last sync, `unsynced` the local requests since then."""

    until_ms: float
    known: int = 0
    unsynced: int = 0


class SyncedLimiter:
    """A fixed-window limiter that decides from the last synced count plus its own recent requests."""

    def __init__(self, counts: SharedCounts, limit: Limit) -> None:
        self._counts = counts
        self._limit = limit
        self._users: dict[str, _Count] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        count = self._users.get(user)
        if count is None or now_ms >= count.until_ms:
            count = self._users[user] = _Count(now_ms + self._limit.period_ms)
        if count.known + count.unsynced >= self._limit.requests:
            return False
        count.unsynced += 1
        return True

    async def sync(self, now_ms: float) -> None:
        """Push each user's local count and fetch the global one. Raise `CountersUnavailable` on failure."""
        for user, count in tuple(self._users.items()):
            if now_ms >= count.until_ms:
                continue
            pushed = count.unsynced
            count.known, ttl_ms = await self._counts.script(ADD, user, pushed, round(self._limit.period_ms))
            count.unsynced -= pushed
            count.until_ms = now_ms + ttl_ms

    async def keep_synced(self, every_ms: float, now_ms: Callable[[], float]) -> None:
        while True:
            await asyncio.sleep(every_ms / 1_000)
            try:
                await self.sync(now_ms())
            except CountersUnavailable:
                continue
