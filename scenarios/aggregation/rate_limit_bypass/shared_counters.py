"""Access to the per-user counters in Redis, with a timeout, a circuit breaker and a fail-open or fail-closed policy.

Part of the rate-limit-bypass incident, in which five API gateways each enforce a rate limit separately.

Invariant: after a failure, calls to Redis are skipped for a while, so that requests do not each wait for the timeout.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from redis.exceptions import ConnectionError as Disconnected

from cluster.backends.redis.client import RedisClient
from cluster.core.errors import FaultlineError
from scenarios.kit.limiter import Limiter


class CountersUnavailable(FaultlineError):
    """Redis did not respond, or the circuit breaker is open."""


class SharedCounters:
    """A client for the shared counters. `timeout_ms` is both the call timeout and the back-off after a failure."""

    def __init__(self, redis: RedisClient, prefix: str, timeout_ms: float) -> None:
        self._redis = redis
        self._prefix = prefix
        self._timeout_s = timeout_ms / 1_000
        self._retry_at_s = 0.0

    async def script(self, source: str, user: str, *values: int) -> Any:
        """Run the Lua script `source` atomically on the user's key, with `values` as its arguments.

        Raise `CountersUnavailable` if Redis cannot be reached. After a timeout, the script may or may not have run.
        """
        clock = asyncio.get_running_loop().time
        if clock() < self._retry_at_s:
            raise CountersUnavailable("Redis call skipped: backing off after a recent failure")
        try:
            async with asyncio.timeout(self._timeout_s):
                return await self._redis.script(source, (f"{self._prefix}rl:{user}",), *values)
        except (Disconnected, OSError, TimeoutError) as error:
            self._retry_at_s = clock() + self._timeout_s
            raise CountersUnavailable(f"no response from Redis: {error}") from None


class FailModeLimiter:
    """A wrapper that admits (fail open) or rejects (fail closed) requests when its limiter cannot reach Redis."""

    def __init__(self, limiter: Limiter, fails_open: Callable[[], bool]) -> None:
        self._limiter = limiter
        self._fails_open = fails_open

    async def admit(self, user: str, now_ms: float) -> bool:
        try:
            return await self._limiter.admit(user, now_ms)
        except CountersUnavailable:
            return self._fails_open()
