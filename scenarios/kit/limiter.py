"""Who may pass: the port behind which every rate limiter stands, and the two that count exactly, in one process's memory.

Law 1: a request that is let through is counted in the same step; one that is refused costs its user nothing.
Law 2: time is an argument, in milliseconds of whatever clock the caller goes by.
"""

from __future__ import annotations

from collections import deque
from typing import Protocol

import msgspec

USERS_MAX = 10_000


class Limiter(Protocol):
    """One small class, which the process of an incident hands to its gateway (`kit/gateway.py`)."""

    async def admit(self, user: str, now_ms: float) -> bool:
        """Whether one more request of this user may pass now."""


class Limit(msgspec.Struct, frozen=True):
    """So many requests of one user in a time of `period_ms`."""

    requests: int
    period_ms: float


class _Window(msgspec.Struct):
    until_ms: float
    count: int = 0


class FixedWindows:
    """A user's window opens with his first request and ends `period_ms` later; the next request opens another one.

    Where two windows meet, twice the limit can pass in a short time.
    """

    def __init__(self, limit: Limit) -> None:
        self._limit = limit
        self._windows: dict[str, _Window] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        window = self._windows.get(user)
        if window is None or now_ms >= window.until_ms:
            if len(self._windows) >= USERS_MAX:
                self._windows = {name: one for name, one in self._windows.items() if now_ms < one.until_ms}
            window = self._windows[user] = _Window(now_ms + self._limit.period_ms)
        if window.count >= self._limit.requests:
            return False
        window.count += 1
        return True


class SlidingWindows:
    """The times of what passed: never more than the limit in any stretch of `period_ms`, wherever it begins."""

    def __init__(self, limit: Limit) -> None:
        self._limit = limit
        self._admission_times: dict[str, deque[float]] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        since_ms = now_ms - self._limit.period_ms
        if len(self._admission_times) >= USERS_MAX:
            self._admission_times = {
                name: times for name, times in self._admission_times.items() if times and times[-1] > since_ms
            }
        passed = self._admission_times.setdefault(user, deque())
        while passed and passed[0] <= since_ms:
            passed.popleft()
        if len(passed) >= self._limit.requests:
            return False
        passed.append(now_ms)
        return True
