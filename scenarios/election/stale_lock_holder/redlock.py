"""Redlock: the same value set on a majority of independent servers, within a fraction of its life.

Law 1: it is held only if a majority agreed and what is left of its life, less the clocks' drift, is more than nothing.
Law 2: it has no token to give: what one server counts the others do not, so no number grows with every holder. A resource has nothing
to compare, which is what this lock is here to show.
Law 3: a server that does not answer has no vote, and is not waited for: a minority of them may be dead.

Source: "Distributed Locks with Redis", the algorithm for N servers.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

from redis.exceptions import RedisError

from cluster.backends.redis.client import CONNECT_TIMEOUT_S, RedisPort
from cluster.core.errors import EnvironmentFailed
from scenarios.kit.redis_lock import RedisLock
from scenarios.lines import now_ns

NO_TOKEN = 0
_DRIFT_SHARE = 0.01
_DRIFT_MS = 2
PATIENCE_S = 0.5
_PATIENCE_SHARE = 0.25  # of the lock's life
T = TypeVar("T")


class Redlock:
    """`servers`: an odd number that share nothing."""

    def __init__(self, servers: Iterable[RedisLock]) -> None:
        self._servers = tuple(servers)
        self._majority = len(self._servers) // 2 + 1

    @classmethod
    async def open(cls, urls: Iterable[str], prefix: str) -> Redlock:
        """Raises `EnvironmentFailed` when no majority answers."""
        ports = [RedisPort(url) for url in urls]
        lock = cls(RedisLock(port, prefix) for port in ports)
        answers = await asyncio.gather(
            *(asyncio.wait_for(port.ping(), CONNECT_TIMEOUT_S) for port in ports), return_exceptions=True
        )
        if answers.count(None) < lock._majority:
            await lock.close()
            why = next(str(answer) for answer in answers if answer is not None)
            raise EnvironmentFailed(
                f"Redlock needs a majority, but only {answers.count(None)} of {len(ports)} Redis servers responded: {why or 'timeout'}"
            )
        return lock

    async def acquire(self, name: str, owner: str, ttl_ms: int) -> int | None:
        began_ns = now_ns()
        tokens = await self._ask_all_servers(lambda server: server.acquire(name, owner, ttl_ms), ttl_ms)
        left_ms = ttl_ms - (now_ns() - began_ns) / 1e6 - ttl_ms * _DRIFT_SHARE - _DRIFT_MS
        if sum(token is not None for token in tokens) >= self._majority and left_ms > 0:
            return NO_TOKEN
        await self.release(name, owner)
        return None

    async def extend(self, name: str, owner: str, ttl_ms: int) -> bool:
        return self._is_majority(await self._ask_all_servers(lambda server: server.extend(name, owner, ttl_ms), ttl_ms))

    async def release(self, name: str, owner: str) -> bool:
        return self._is_majority(await self._ask_all_servers(lambda server: server.release(name, owner)))

    async def holder(self, name: str) -> str | None:
        """The owner that a majority names."""
        named = await self._ask_all_servers(lambda server: server.holder(name))
        return next((owner for owner in named if owner is not None and named.count(owner) >= self._majority), None)

    async def close(self) -> None:
        for server in self._servers:
            await server.close()

    async def _ask_all_servers(
        self, ask: Callable[[RedisLock], Awaitable[T]], ttl_ms: float = math.inf
    ) -> list[T | None]:
        """What each server says; None for one that is dead, or says nothing for so long that the lock's life would go by."""
        patience_s = min(PATIENCE_S, ttl_ms * _PATIENCE_SHARE / 1_000)

        async def one(server: RedisLock) -> T | None:
            try:
                async with asyncio.timeout(patience_s):
                    return await ask(server)
            except (RedisError, OSError, TimeoutError):
                return None

        return await asyncio.gather(*map(one, self._servers))

    def _is_majority(self, agreed: Iterable[bool | None]) -> bool:
        return sum(map(bool, agreed)) >= self._majority
