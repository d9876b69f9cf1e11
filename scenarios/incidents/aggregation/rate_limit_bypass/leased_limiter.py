"""A rate limiter that reserves quota from the shared counter in Redis in batches, called leases.

Invariants:
- A gateway admits only requests that it has already reserved, so the gateways together never exceed the limit.
- Unused quota expires with the window. Until then, no other gateway can use it.
"""

import asyncio

from scenarios.incidents.aggregation.rate_limit_bypass.shared_counters import SharedCounters
from scenarios.kit.limiter import Limit

# ARGV: batch size, limit, window in ms. Returns the number of requests granted and the window's remaining ms.
RESERVE_SCRIPT = """
local wanted, limit = tonumber(ARGV[1]), tonumber(ARGV[2])
local reserved = redis.call('INCRBY', KEYS[1], wanted)
if reserved == wanted then redis.call('PEXPIRE', KEYS[1], ARGV[3]) end
return {math.max(0, math.min(wanted, limit - reserved + wanted)), redis.call('PTTL', KEYS[1])}
"""


class _ReservedQuota:
    """The requests that this gateway has reserved for one user in the current window, and has not used yet."""

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.remaining = 0
        self.expires_ms = 0.0
        self.is_shared_quota_exhausted = False


class LeasedLimiter:
    """A fixed-window limiter that reserves `lease_size` requests at a time, and admits them without calling Redis."""

    def __init__(self, counters: SharedCounters, limit: Limit, lease_size: int) -> None:
        self._counters = counters
        self._limit = limit
        self._lease_size = lease_size
        self._quota_by_user: dict[str, _ReservedQuota] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        budget = self._quota_by_user.setdefault(user, _ReservedQuota())
        async with budget.lock:
            if now_ms >= budget.expires_ms:
                budget.remaining = 0
                budget.is_shared_quota_exhausted = False
            if not budget.remaining and not budget.is_shared_quota_exhausted:
                await self._reserve(budget, user, now_ms)
            if not budget.remaining:
                return False
            budget.remaining -= 1
            return True

    async def _reserve(self, quota: _ReservedQuota, user: str, now_ms: float) -> None:
        quota.remaining, ttl_ms = await self._counters.run_script(
            RESERVE_SCRIPT, user, self._lease_size, self._limit.requests, round(self._limit.period_ms)
        )
        quota.expires_ms = now_ms + ttl_ms
        quota.is_shared_quota_exhausted = quota.remaining < self._lease_size
