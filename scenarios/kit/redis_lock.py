"""A single-server Redis lock: `SET NX PX` with a compare-and-delete release, as the Redis documentation recommends.

Invariants:
- One script acquires the lock and increments the fencing token, so a server never gives two holders the same token.
- Commands are retried until the server is reachable. If the response to a successful acquisition is lost, the retry
  finds the lock held, and the lock stays unavailable until its TTL expires.
- Callers must never reuse an owner ID. Otherwise a delayed release could delete a later lock with the same owner.
"""

import asyncio
from collections.abc import Awaitable, Callable

from redis.exceptions import ConnectionError as Disconnected

from scenarios.backends.redis.client import RETRY_S
from scenarios.kit.redis_keys import EXTEND, RELEASE, OwnedRedisKeys

# KEYS: lock, token counter. ARGV: owner, TTL in milliseconds. Returns the new fencing token, or 0 if the lock is held.
ACQUIRE = """
if redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return redis.call('incr', KEYS[2]) end
return 0
"""


class RedisLock(OwnedRedisKeys):
    """Named locks with a TTL and fencing tokens. Create it with `await RedisLock.open(url, prefix)`."""

    async def acquire(self, name: str, owner: str, ttl_ms: int) -> int | None:
        """Try once to acquire the lock. Return its fencing token, or None if the lock is held."""
        keys = (self._key(name), self._key(f"{name}:token"))
        token: int = await _retry_until_connected(lambda: self._client.script(ACQUIRE, keys, owner, ttl_ms))
        return token or None

    async def extend(self, name: str, owner: str, ttl_ms: int) -> bool:
        """Reset the lock's TTL to `ttl_ms`. Return False if `owner` does not hold it."""
        return bool(
            await _retry_until_connected(lambda: self._client.script(EXTEND, (self._key(name),), owner, ttl_ms))
        )

    async def release(self, name: str, owner: str) -> bool:
        """Release the lock. Return False if `owner` does not hold it."""
        return bool(await _retry_until_connected(lambda: self._client.script(RELEASE, (self._key(name),), owner)))

    async def holder(self, name: str) -> str | None:
        """Return the lock's current owner, or None if it is free."""
        return await _retry_until_connected(lambda: self._client.get(self._key(name)))

    def _key(self, name: str) -> str:
        return f"{self._prefix}lock:{name}"


async def _retry_until_connected[T](command: Callable[[], Awaitable[T]]) -> T:
    while True:
        try:
            return await command()
        except Disconnected, OSError:
            await asyncio.sleep(RETRY_S)
