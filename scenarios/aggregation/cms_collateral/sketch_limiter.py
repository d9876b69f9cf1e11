"""A fixed-window rate limiter that counts all clients in one Count-Min sketch, with optional exact counters.

Part of the cms-collateral incident, in which an undersized Count-Min sketch rate-limits ordinary visitors.

Invariants:
- Every request is counted, even a rejected one. A request is admitted while the client's estimate is within its limit.
- The window ends for all clients at once and resets the sketch. Changing the sketch's shape or update rule also resets
  it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

import msgspec

from scenarios.kit.limiter import Limit
from scenarios.kit.sketch.count_min import CountMin, Shape


class Settings(msgspec.Struct, frozen=True):
    """Limiter settings that can change during a run.

    Attributes:
        conservative: Use conservative update, which increments only the lowest counters.
        exact: Give allowlisted clients exact counters instead of counting them in the sketch.
    """

    shape: Shape
    conservative: bool
    exact: bool


class SketchLimiter:
    """The sketch-based limiter. `quota_of` returns an allowlisted client's quota, or None if `limit` applies."""

    def __init__(self, limit: Limit, quota_of: Callable[[str], int | None], settings: Callable[[], Settings]) -> None:
        self._limit = limit
        self._quota_of = quota_of
        self._settings = settings
        self._window_end_ms = 0.0
        self._reset(settings())

    def _reset(self, settings: Settings) -> None:
        self._active_settings = settings
        self.sketch = CountMin(settings.shape, conservative=settings.conservative)
        self._exact_counts: Counter[str] = Counter()

    async def admit(self, user: str, now_ms: float) -> bool:
        """Count a request and return whether it is within the client's limit."""
        settings = self._settings()
        window_ended = now_ms >= self._window_end_ms
        if window_ended or (settings.shape, settings.conservative) != (
            self._active_settings.shape,
            self._active_settings.conservative,
        ):
            self._reset(settings)
        if window_ended:
            self._window_end_ms = now_ms + self._limit.period_ms
        quota = self._quota_of(user)
        if quota is not None and settings.exact:
            self._exact_counts[user] += 1
            return self._exact_counts[user] <= quota
        return self.sketch.add(user) <= (quota or self._limit.requests)
