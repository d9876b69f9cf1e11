"""A budget on each gateway, bought from the shared count in pieces: Redis is asked once for `lease` requests, not for each.

Law 1: what a gateway lets through was counted centrally before; so all of them together never exceed the limit.
Law 2: what it bought and nobody used ends with the window. Until then no other gateway can have it.
"""

from __future__ import annotations

import asyncio

from scenarios.aggregation.rate_limit_bypass.shared import SharedCounts
from scenarios.kit.limiter import Limit

# How many, the limit, the life of a window: how many of them there were to be had, and what is left of the window.
BUY = """
local wanted, limit = tonumber(ARGV[1]), tonumber(ARGV[2])
local sold = redis.call('INCRBY', KEYS[1], wanted)
if sold == wanted then redis.call('PEXPIRE', KEYS[1], ARGV[3]) end
return {math.max(0, math.min(wanted, limit - sold + wanted)), redis.call('PTTL', KEYS[1])}
"""


class _Budget:
    """`until_ms`: the end of the window that it is of. `sold_out`: there is nothing more to be had in it."""

    def __init__(self) -> None:
        self.buying = asyncio.Lock()
        self.left = 0
        self.until_ms = 0.0
        self.sold_out = False


class Leased:
    def __init__(self, counts: SharedCounts, limit: Limit, lease: int) -> None:
        self._counts = counts
        self._limit = limit
        self._lease = lease
        self._budgets: dict[str, _Budget] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        budget = self._budgets.setdefault(user, _Budget())
        async with budget.buying:
            if now_ms >= budget.until_ms:
                budget.left = 0
                budget.sold_out = False
            if not budget.left and not budget.sold_out:
                await self._buy(budget, user, now_ms)
            if not budget.left:
                return False
            budget.left -= 1
            return True

    async def _buy(self, budget: _Budget, user: str, now_ms: float) -> None:
        budget.left, left_ms = await self._counts.script(
            BUY, user, self._lease, self._limit.requests, round(self._limit.period_ms)
        )
        budget.until_ms, budget.sold_out = now_ms + left_ms, budget.left < self._lease
