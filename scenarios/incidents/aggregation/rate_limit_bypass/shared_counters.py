"""Access to the per-user counters in Redis, with a timeout, a circuit breaker and a fail-open or fail-closed policy.

Invariant: after a failure, calls to Redis are skipped for a while, so that requests do not each wait for the timeout.
"""

import asyncio
from collections.abc import Callable
from typing import Any

from redis.exceptions import ConnectionError as Disconnected

from cluster.core.errors import FaultlineError
from scenarios.backends.redis.client import RedisClient
from scenarios.kit.limiter import Limiter


class CountersUnavailable(FaultlineError):
    """Redis did not respond, or the circuit breaker is open."""


class SharedCounters:
    """A client for the shared counters.

    A call times out after `timeout_ms`. After a failure, further calls fail immediately for another `timeout_ms` (the
    circuit breaker is open).
    """

    def __init__(self, redis: RedisClient, prefix: str, timeout_ms: float) -> None:
        self._redis = redis
        self._prefix = prefix
        self._timeout_s = timeout_ms / 1_000
        self._retry_at_s = 0.0

    async def run_script(self, script: str, user: str, *script_args: int) -> Any:
        """Run a Lua script atomically on the user's key.

        Raise `CountersUnavailable` if Redis cannot be reached. After a timeout, the script may or may not have run.
        """
        clock = asyncio.get_running_loop().time
        if clock() < self._retry_at_s:
            raise CountersUnavailable("Redis call skipped: backing off after a recent failure")
        try:
            async with asyncio.timeout(self._timeout_s):
                return await self._redis.script(script, (f"{self._prefix}rl:{user}",), *script_args)
        except (Disconnected, OSError, TimeoutError) as error:
            self._retry_at_s = clock() + self._timeout_s
            raise CountersUnavailable(f"no response from Redis: {error}") from None


class FailModeLimiter:
    """A wrapper that admits (fail open) or rejects (fail closed) requests when its limiter cannot reach Redis.

    `on_outage` receives the error and the decision, for the first request of each outage.
    """

    def __init__(
        self,
        limiter: Limiter,
        fails_open: Callable[[], bool],
        on_outage: Callable[[str, bool], None] = lambda error, is_admitted: None,
    ) -> None:
        self._limiter = limiter
        self._fails_open = fails_open
        self._on_outage = on_outage
        self._is_in_outage = False

    async def admit(self, user: str, now_ms: float) -> bool:
        try:
            is_admitted = await self._limiter.admit(user, now_ms)
        except CountersUnavailable as error:
            is_admitted = self._fails_open()
            if not self._is_in_outage:
                self._on_outage(str(error), is_admitted)
            self._is_in_outage = True
        else:
            self._is_in_outage = False
        return is_admitted
