"""A base class and atomic Lua scripts for Redis keys whose value names their owner, such as locks and leases."""

from typing import Self

from scenarios.backends.redis.client import RedisClient

# Resets the TTL. ARGV: owner, new TTL in milliseconds. Returns 0 if that owner does not hold the key.
EXTEND = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end return 0"
# Deletes the key. ARGV: owner. Returns 0 if that owner does not hold the key.
RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"


class OwnedRedisKeys:
    """Base class for clients of owned keys on one server. `prefix` separates runs that share the server."""

    def __init__(self, port: RedisClient, prefix: str) -> None:
        self._client = port
        self._prefix = prefix

    @classmethod
    async def open(cls, url: str, prefix: str) -> Self:
        """Wait for the server at `url`."""
        port = RedisClient(url)
        await port.connect()
        return cls(port, prefix)

    async def close(self) -> None:
        await self._client.close()
