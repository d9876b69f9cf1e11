"""The rate limiter interface, and exact in-memory fixed-window and sliding-window limiters.

Invariants:
- An admitted request is counted atomically with the decision. A rejected request uses no quota.
- Limiters read no clock: the caller passes the time in milliseconds, from any clock.
"""

from collections import deque
from typing import Protocol

import msgspec

USERS_MAX = 10_000  # once a limiter tracks this many users, it drops those whose windows have expired


class Limiter(Protocol):
    """A per-user rate limiter, as used by `scenarios.kit.gateway`."""

    async def admit(self, user: str, now_ms: float) -> bool:
        """Return whether the user may make one more request at `now_ms`, and count the request if so."""


class Limit(msgspec.Struct, frozen=True):
    """A quota of `requests` per user per `period_ms`."""

    requests: int
    period_ms: float


class _Window(msgspec.Struct):
    until_ms: float
    count: int = 0


class FixedWindows:
    """A fixed-window limiter, which counts each user's requests in windows of `period_ms`.

    A request opens a new window if its user has none or the last one has expired. Around a window boundary, up to twice
    the limit can pass in a short time.
    """

    def __init__(self, limit: Limit) -> None:
        self._limit = limit
        self._windows: dict[str, _Window] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        window = self._windows.get(user)
        if window is None or now_ms >= window.until_ms:
            if len(self._windows) >= USERS_MAX:
                self._windows = {name: active for name, active in self._windows.items() if now_ms < active.until_ms}
            window = self._windows[user] = _Window(now_ms + self._limit.period_ms)
        if window.count >= self._limit.requests:
            return False
        window.count += 1
        return True


class SlidingWindows:
    """A sliding-window log limiter. It never admits more than the limit in any interval of `period_ms`."""

    def __init__(self, limit: Limit) -> None:
        self._limit = limit
        self._admission_times: dict[str, deque[float]] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        since_ms = now_ms - self._limit.period_ms
        if len(self._admission_times) >= USERS_MAX:
            self._admission_times = {
                name: times for name, times in self._admission_times.items() if times and times[-1] > since_ms
            }
        admission_times = self._admission_times.setdefault(user, deque())
        while admission_times and admission_times[0] <= since_ms:
            admission_times.popleft()
        if len(admission_times) >= self._limit.requests:
            return False
        admission_times.append(now_ms)
        return True
