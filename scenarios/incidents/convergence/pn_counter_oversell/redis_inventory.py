"""Stock as a single count on one Redis server, checked and decremented by a Lua script (`inventory=redis`).

Invariants:
- The count and the order's receipt change atomically, so an order can be retried safely.
- A shop that cannot reach Redis sells nothing. The count is not replicated and is lost with the server.
"""

import asyncio
from typing import Any

from redis.exceptions import RedisError

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Refused
from scenarios.backends.redis.client import RedisClient

# KEYS: stock, order receipt. Returns 1 if sold. A bare DECR would go below zero and count a retried order twice.
SELL_SCRIPT = """
if redis.call('EXISTS', KEYS[2]) == 1 then return 1 end
if tonumber(redis.call('GET', KEYS[1])) <= 0 then return 0 end
redis.call('DECR', KEYS[1])
redis.call('SET', KEYS[2], 'sold')
return 1
"""
INITIALIZE_SCRIPT = "return redis.call('SETNX', KEYS[1], ARGV[1])"


class RedisInventory:
    """Inventory in Redis, under the run's key `prefix`.

    Methods raise `Refused` if a request definitely failed, and `OutcomeUnknown` if it may have taken effect.
    """

    def __init__(self, redis: RedisClient, prefix: str, timeout_ms: float) -> None:
        self._redis = redis
        self._prefix = prefix
        self._stock_key = f"{prefix}stock"
        self._timeout_s = timeout_ms / 1_000
        self._reads = 0

    async def initialize(self, units: int) -> None:
        """Initialize the stock, unless another shop already has."""
        await self._redis.script(INITIALIZE_SCRIPT, (self._stock_key,), units)

    async def sell(self, order: str) -> bool:
        """Sell one unit. Return False if the stock is sold out."""
        try:
            async with asyncio.timeout(self._timeout_s):
                return bool(await self._redis.script(SELL_SCRIPT, (self._stock_key, f"{self._prefix}order/{order}")))
        except (RedisError, OSError, TimeoutError) as error:
            raise OutcomeUnknown(f"no response from Redis: {error}") from None

    async def read_stock(self) -> dict[str, Any]:
        """Return the stock, in the format of `shop.Inventory.read_stock`.

        The result's `exchanges` field normally counts completed syncs with the other shop. Here every read is already
        current, so the field counts reads.
        """
        try:
            async with asyncio.timeout(self._timeout_s):
                remaining = int(await self._redis.get(self._stock_key) or 0)
        except (RedisError, OSError, TimeoutError) as error:
            raise Refused(f"no response from Redis: {error}") from None
        self._reads += 1
        return {"stock": remaining, "may_sell": remaining, "exchanges": self._reads}
