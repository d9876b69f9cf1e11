"""Redlock: a lock that is held by setting the same value on a majority of independent Redis servers.

Invariants:
- The lock is acquired only if a majority granted it and some of its TTL remains after allowing for clock drift.
- It provides no fencing token, because the servers' counters are independent. A resource therefore cannot reject a
  stale holder, which is the weakness that this incident demonstrates.
- A server that times out does not count towards the majority, so a minority may be down.

Source: "Distributed Locks with Redis", the algorithm for N servers.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Iterable
from itertools import islice

from redis.exceptions import RedisError

from scenarios.backends.redis.client import RedisClient
from scenarios.kit.redis_lock import RedisLock
from scenarios.record_writer import now_ns

NO_TOKEN = 0  # what a successful `acquire` returns instead of a fencing token
_DRIFT_FRACTION = 0.01  # The allowance for clock drift is this fraction of the TTL, plus `_DRIFT_MS`.
_DRIFT_MS = 2
# A call to one server times out after `TIMEOUT_S`, or after `_TIMEOUT_FRACTION` of the lock TTL if that is shorter.
TIMEOUT_S = 0.5
_TIMEOUT_FRACTION = 0.25


class Redlock:
    """A `Lock` on an odd number of independent servers."""

    def __init__(self, servers: Iterable[RedisLock]) -> None:
        self._servers = tuple(servers)
        self._majority = len(self._servers) // 2 + 1

    @classmethod
    async def open(cls, urls: Iterable[str], prefix: str) -> Redlock:
        """Wait until a majority of the servers respond."""
        clients = [RedisClient(url) for url in urls]
        lock = cls(RedisLock(client, prefix) for client in clients)
        async with asyncio.TaskGroup() as tasks:
            connections = asyncio.as_completed([tasks.create_task(client.connect()) for client in clients])
            for connection in islice(connections, lock._majority):
                await connection
            tasks.cancel()
        return lock

    async def acquire(self, name: str, owner: str, ttl_ms: int) -> int | None:
        start_ns = now_ns()
        tokens = await self._call_all(lambda server: server.acquire(name, owner, ttl_ms), ttl_ms)
        validity_ms = ttl_ms - (now_ns() - start_ns) / 1e6 - ttl_ms * _DRIFT_FRACTION - _DRIFT_MS
        if sum(token is not None for token in tokens) >= self._majority and validity_ms > 0:
            return NO_TOKEN
        await self.release(name, owner)
        return None

    async def extend(self, name: str, owner: str, ttl_ms: int) -> bool:
        return self._is_majority(await self._call_all(lambda server: server.extend(name, owner, ttl_ms), ttl_ms))

    async def release(self, name: str, owner: str) -> bool:
        return self._is_majority(await self._call_all(lambda server: server.release(name, owner)))

    async def holder(self, name: str) -> str | None:
        """Return the owner that a majority of servers report, or None."""
        owners = await self._call_all(lambda server: server.holder(name))
        return next((owner for owner in owners if owner is not None and owners.count(owner) >= self._majority), None)

    async def close(self) -> None:
        for server in self._servers:
            await server.close()

    async def _call_all[T](self, call: Callable[[RedisLock], Awaitable[T]], ttl_ms: float = math.inf) -> list[T | None]:
        """Call all servers concurrently. The result is None for a server that fails or times out."""
        timeout_s = min(TIMEOUT_S, ttl_ms * _TIMEOUT_FRACTION / 1_000)

        async def call_one(server: RedisLock) -> T | None:
            try:
                async with asyncio.timeout(timeout_s):
                    return await call(server)
            except RedisError, OSError, TimeoutError:
                return None

        return await asyncio.gather(*map(call_one, self._servers))

    def _is_majority(self, agreed: Iterable[bool | None]) -> bool:
        return sum(map(bool, agreed)) >= self._majority
