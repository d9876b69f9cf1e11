"""The leader lock and job log on a Redis primary with a replica, using `SET NX PX` (the broken variant).

The job log is a Redis set of the completed jobs: `record` adds a job, and `recorded` returns them all.

A client uses the first reachable server that reports the primary role. If the replica is promoted during a partition,
both servers have that role, and each can grant the lock.

By default, a write does not wait for the replica. With `replicated`, each write waits for it with the `WAIT` command,
and acquiring or extending the lock fails if the wait times out. The write still exists on the primary in that case, so
a failed `acquire` deletes its key again.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, cast

from redis.exceptions import RedisError

from cluster.core.errors import FaultlineError
from scenarios.backends.redis.client import RedisClient
from scenarios.kit.redis_keys import EXTEND, RELEASE
from scenarios.kit.redis_lock import ACQUIRE

# Timeout per server: long enough for a busy machine, but short compared with the lock TTL.
TIMEOUT_S = 0.5
WAIT_MS = 100  # how long a write waits for the replica's acknowledgment
_ADD_LOG_ENTRY = "return redis.call('sadd', KEYS[1], ARGV[1])"
_READ_LOG = "return redis.call('smembers', KEYS[1])"


class NoPrimary(FaultlineError):
    """No server reported the primary role and completed the request."""


class RedisLeaderStore:
    """A `LeaderStore` on whichever Redis server is currently the primary.

    Args:
        urls: The primary and the replica.
        prefix: The run's key prefix.
        name: The name of the lock.
        replicated: Whether each write waits up to `WAIT_MS` for the replica to acknowledge it.
        on_grant: Called with the position in `urls` of each server that grants the lock.
    """

    def __init__(
        self,
        urls: Iterable[str],
        prefix: str,
        name: str,
        *,
        replicated: bool,
        on_grant: Callable[[int], None] = lambda _position: None,
    ) -> None:
        self._servers = [RedisClient(url) for url in urls]  # the most recent primary comes first
        self._original_order = tuple(self._servers)
        self._on_grant = on_grant
        self._keys = (f"{prefix}lock:{name}", f"{prefix}lock:{name}:token")
        self._log_key = f"{prefix}done"
        self._replicated = replicated

    async def acquire(self, owner: str, ttl_ms: int) -> int | None:
        token, is_replicated = await self._run_write_script(ACQUIRE, self._keys, owner, ttl_ms)
        if token and not is_replicated:
            await self.release(owner)
            return None
        if token:
            self._on_grant(self._original_order.index(self._servers[0]))
        return cast(int, token) or None

    async def extend(self, owner: str, ttl_ms: int) -> bool:
        succeeded, is_replicated = await self._run_write_script(EXTEND, self._keys[:1], owner, ttl_ms)
        return bool(succeeded) and is_replicated

    async def release(self, owner: str) -> bool:
        succeeded, _ = await self._run_write_script(RELEASE, self._keys[:1], owner)
        return bool(succeeded)

    async def holder(self) -> str | None:
        return await self._run_on_primary(lambda server: server.get(self._keys[0]))

    async def record(self, entry: str) -> None:
        await self._run_write_script(_ADD_LOG_ENTRY, (self._log_key,), entry)

    async def recorded(self) -> set[str]:
        return set(await self._run_on_primary(lambda server: server.script(_READ_LOG, (self._log_key,))))

    async def close(self) -> None:
        for server in self._servers:
            await server.close()

    async def _run_write_script(self, script: str, keys: tuple[str, ...], *script_args: str | int) -> tuple[Any, bool]:
        """Run a script on the primary, and return `(result, is_replicated)`.

        `is_replicated` is False only if the wait for the replica timed out.
        """

        async def write(server: RedisClient) -> tuple[Any, bool]:
            if not self._replicated:
                return await server.script(script, keys, *script_args), True
            result, replicas = await server.script_on_replicas(
                script, keys, *script_args, replicas=1, timeout_ms=WAIT_MS
            )
            return result, replicas >= 1

        return await self._run_on_primary(write)

    async def _run_on_primary[T](self, request: Callable[[RedisClient], Awaitable[T]]) -> T:
        """Run `request` on the primary. Check the role on every call, since clients are not notified of failovers."""
        for server in tuple(self._servers):
            try:
                async with asyncio.timeout(TIMEOUT_S):
                    if not await server.is_primary():
                        continue
                    result = await request(server)
            except RedisError, OSError, TimeoutError:
                continue
            self._servers.sort(key=lambda other: other is not server)
            return result
        raise NoPrimary("no reachable Redis primary completed the request")
