"""A Redis client for Lua scripts, simple reads and replication commands.

This module loads redis-py, so import it only in processes that use Redis.

Commands have no socket timeout, so that the connections of a paused client process are still usable when it resumes.
Callers apply their own timeouts.
"""

import asyncio
import secrets
from typing import Any, cast

from redis.asyncio import Redis
from redis.exceptions import AuthenticationError, RedisError, ResponseError
from redis.exceptions import ConnectionError as Disconnected
from redis.exceptions import TimeoutError as ConnectTimedOut

from cluster.core.errors import EnvironmentFailed

CONNECT_TIMEOUT_S = 5.0
CONNECTIONS_MAX = 64
RETRY_S = 0.05  # far below the shortest TTL of an incident's locks
# The prefix of every key that faultline writes. The Redis user needs access to no other keys.
KEY_PREFIX = "faultline:"
_WRITE_TEST_SCRIPT = "redis.call('set', KEYS[1], '', 'PX', 1000) return redis.call('del', KEYS[1])"


class RedisClient:
    """The subset of Redis commands that incidents use. redis-py's errors propagate unchanged."""

    def __init__(self, url: str) -> None:
        self._redis = Redis.from_url(
            url,
            decode_responses=True,
            max_connections=CONNECTIONS_MAX,
            socket_timeout=None,
            socket_connect_timeout=CONNECT_TIMEOUT_S,
            retry=None,
        )

    async def connect(self) -> None:
        """Wait until the server responds. A process can start while a fault has taken the server down."""
        while True:
            try:
                await cast(Any, self._redis.ping())
                return
            except AuthenticationError:  # a subclass of `Disconnected`
                raise
            except Disconnected, ConnectTimedOut, OSError:
                await asyncio.sleep(RETRY_S)

    async def script(self, text: str, keys: tuple[str, ...], *values: str | int) -> Any:
        """Run the Lua script `text` atomically (EVAL), with `keys` as KEYS and `values` as ARGV."""
        return await cast(Any, self._redis.eval(text, len(keys), *keys, *map(str, values)))

    async def get(self, key: str) -> str | None:
        return cast("str | None", await self._redis.get(key))

    async def keys(self, prefix: str) -> list[str]:
        """Return the sorted keys that start with `prefix`. Uses SCAN, which unlike KEYS does not block the server."""
        return sorted([key async for key in self._redis.scan_iter(match=f"{prefix}*")])

    async def remove(self, keys: list[str]) -> None:
        """Delete keys of any type."""
        if keys:
            await self._redis.delete(*keys)

    async def ttl_ms(self, key: str) -> int:
        """Return the key's remaining TTL in milliseconds (PTTL): -1 if it never expires, -2 if it does not exist."""
        return await self._redis.pttl(key)

    # ---- replication --------------------------------------------------------------------------------------------

    async def is_primary(self) -> bool:
        """Return whether the server reports itself as a primary."""
        return cast(str, (await cast(Any, self._redis.role()))[0]) == "master"

    async def promote(self) -> None:
        """Stop replicating and become a primary, keeping the current data."""
        await cast(Any, self._redis.replicaof("NO", "ONE"))

    async def replicate_from(self, host: str, port: int) -> None:
        """Become a replica of the given server, discarding the current data."""
        await cast(Any, self._redis.replicaof(host, port))

    async def script_on_replicas(
        self, text: str, keys: tuple[str, ...], *values: str | int, replicas: int, timeout_ms: int
    ) -> tuple[Any, int]:
        """Run a script, then WAIT up to `timeout_ms` for `replicas` replicas to acknowledge its writes.

        Return `(script result, number of replicas that acknowledged)`.
        """
        # A pipeline uses one connection, and WAIT covers only the writes of its own connection.
        pipe = self._redis.pipeline(transaction=False)
        pipe.eval(text, len(keys), *keys, *map(str, values))
        pipe.wait(replicas, timeout_ms)
        result, count = await pipe.execute()
        return result, count

    async def is_cluster_node(self) -> bool:
        """Return whether the server is a Redis Cluster node, which holds only part of the keyspace."""
        try:
            return bool((await self._redis.info("cluster")).get("cluster_enabled"))
        except ResponseError:  # INFO may be forbidden; a cluster's later errors are clear enough
            return False

    async def close(self) -> None:
        await self._redis.aclose()


async def check(url: str) -> int:
    """Verify that faultline can write keys at `url`, or raise `EnvironmentFailed`.

    Return the server's minimum lease TTL, as the check for etcd does. Redis has no minimum, so the result is 0.
    """
    client = RedisClient(url)
    try:
        if await client.is_cluster_node():
            raise EnvironmentFailed("Redis cluster mode is not supported: use a standalone server, or omit --backend")
        await client.script(_WRITE_TEST_SCRIPT, (f"{KEY_PREFIX}check:{secrets.token_hex(8)}",))
    except (RedisError, OSError) as error:
        reason = " ".join(str(error).split())  # allow(prose): normalizes Redis's error text
        if reason.startswith(("HELLO must be called", "Authentication required")):  # allow(prose): Redis's error text
            reason = "authentication required: use redis://USER:PASSWORD@HOST:PORT"
        raise EnvironmentFailed(f"Redis rejected the request: {reason}") from None
    finally:
        await client.close()
    return 0
