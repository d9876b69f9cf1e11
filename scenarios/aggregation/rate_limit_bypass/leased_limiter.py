"""A rate limiter that reserves quota from the shared counter in Redis in batches. `lease` is the size of a batch.

Part of the rate-limit-bypass incident, in which five API gateways each enforce a rate limit separately.

Invariants:
- A gateway admits only requests that it has already reserved, so the gateways together never exceed the limit.
- Unused quota expires with the window. Until then, no other gateway can use it.
"""

from __future__ import annotations

import asyncio

from scenarios.aggregation.rate_limit_bypass.shared_counters import SharedCounters
from scenarios.kit.limiter import Limit

# ARGV: batch size, limit, window in ms. Returns the number of requests granted and the window's remaining ms.
RESERVE_SCRIPT = """
local wanted, limit = tonumber(ARGV[1]), tonumber(ARGV[2])
local reserved = redis.call('INCRBY', KEYS[1], wanted)
if reserved == wanted then redis.call('PEXPIRE', KEYS[1], ARGV[3]) end
return {math.max(0, math.min(wanted, limit - reserved + wanted)), redis.call('PTTL', KEYS[1])}
"""


class _Budget:
    """One user's reserved quota. `exhausted` means that Redis has no more quota for the current window."""

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.remaining = 0
        self.expires_ms = 0.0
        self.exhausted = False


class LeasedLimiter:
    """A fixed-window limiter that admits requests from a locally reserved budget."""

    def __init__(self, counters: SharedCounters, limit: Limit, lease: int) -> None:
        self._counters = counters
        self._limit = limit
        self._lease_size = lease
        self._budgets: dict[str, _Budget] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        budget = self._budgets.setdefault(user, _Budget())
        async with budget.lock:
            if now_ms >= budget.expires_ms:
                budget.remaining = 0
                budget.exhausted = False
            if not budget.remaining and not budget.exhausted:
                await self._reserve(budget, user, now_ms)
            if not budget.remaining:
                return False
            budget.remaining -= 1
            return True

    async def _reserve(self, budget: _Budget, user: str, now_ms: float) -> None:
        budget.remaining, ttl_ms = await self._counters.script(
            RESERVE_SCRIPT, user, self._lease_size, self._limit.requests, round(self._limit.period_ms)
        )
        budget.expires_ms = now_ms + ttl_ms
        budget.exhausted = budget.remaining < self._lease_size
