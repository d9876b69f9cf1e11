"""A fixed-window rate limiter that counts the requests of all clients in one Count-Min sketch.

Invariants:
- Every request is counted, even a rejected one. A request is admitted if the sketch's estimate of the client's
  request count is within the client's limit.
- The window ends for all clients at once and resets the sketch. Changing the sketch's shape or update rule also resets
  it.
"""

from collections import Counter
from collections.abc import Callable

import msgspec

from scenarios.kit.limiter import Limit
from scenarios.kit.sketch.count_min import CountMin, Shape


class LimiterSettings(msgspec.Struct, frozen=True):
    """Limiter settings that can change during a run.

    Attributes:
        shape: The width and depth of the sketch.
        uses_conservative_update: Increment only the lowest of a client's counters.
        counts_allowlist_exactly: Give allowlisted clients exact counters instead of counting them in the sketch.
    """

    shape: Shape
    uses_conservative_update: bool
    counts_allowlist_exactly: bool


class SketchLimiter:
    """A `Limiter` that counts requests in a Count-Min sketch.

    Args:
        limit: The limit for clients that are not on the allowlist.
        allowlist_quota: Returns a client's own quota per window, or None if the client is not on the allowlist.
        get_settings: Returns the current settings.
    """

    def __init__(
        self, limit: Limit, allowlist_quota: Callable[[str], int | None], get_settings: Callable[[], LimiterSettings]
    ) -> None:
        self._limit = limit
        self._allowlist_quota = allowlist_quota
        self._get_settings = get_settings
        self._window_end_ms = 0.0
        self._reset(get_settings())

    def _reset(self, settings: LimiterSettings) -> None:
        self._active_settings = settings
        self.sketch = CountMin(settings.shape, conservative=settings.uses_conservative_update)
        self._exact_counts: Counter[str] = Counter()
        self.true_counts: Counter[str] = Counter()  # of the clients in the sketch; only the picture uses them

    async def admit(self, user: str, now_ms: float) -> bool:
        """Count a request and return whether it is within the client's limit."""
        settings = self._get_settings()
        window_ended = now_ms >= self._window_end_ms
        if window_ended or (settings.shape, settings.uses_conservative_update) != (
            self._active_settings.shape,
            self._active_settings.uses_conservative_update,
        ):
            self._reset(settings)
        if window_ended:
            self._window_end_ms = now_ms + self._limit.period_ms
        quota = self._allowlist_quota(user)
        if quota is not None and settings.counts_allowlist_exactly:
            self._exact_counts[user] += 1
            return self._exact_counts[user] <= quota
        self.true_counts[user] += 1
        return self.sketch.add(user) <= (quota or self._limit.requests)
