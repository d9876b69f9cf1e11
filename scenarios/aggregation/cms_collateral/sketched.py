"""A limit of requests that is kept by one Count-Min sketch for all callers, and for listed ones by counts of their own.

Law 1: every request is counted, also one that is refused: a caller passes while his estimate is within his limit.
Law 2: a window is over for everybody at once, and a new sketch begins; so it does when another size is chosen.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

import msgspec

from scenarios.kit.limiter import Limit
from scenarios.kit.sketch.count_min import CountMin, Shape


class Settings(msgspec.Struct, frozen=True):
    """`conservative`: how the sketch is updated. `exact`: whether listed callers are counted one by one, and not in the sketch."""

    shape: Shape
    conservative: bool
    exact: bool


class SketchedWindows:
    """`listed`: the limit of a caller with whom there is a contract; None of everybody else, whose limit is `limit`."""

    def __init__(self, limit: Limit, listed: Callable[[str], int | None], settings: Callable[[], Settings]) -> None:
        self._limit = limit
        self._listed = listed
        self._settings = settings
        self._until_ms = 0.0
        self._begin(settings())

    def _begin(self, settings: Settings) -> None:
        self._settings_in_force = settings
        self.sketch = CountMin(settings.shape, conservative=settings.conservative)
        self._exact: Counter[str] = Counter()

    async def admit(self, user: str, now_ms: float) -> bool:
        settings = self._settings()
        is_over = now_ms >= self._until_ms
        if is_over or (settings.shape, settings.conservative) != (
            self._settings_in_force.shape,
            self._settings_in_force.conservative,
        ):
            self._begin(settings)
        if is_over:
            self._until_ms = now_ms + self._limit.period_ms
        contract = self._listed(user)
        if contract is not None and settings.exact:
            self._exact[user] += 1
            return self._exact[user] <= contract
        return self.sketch.add(user) <= (contract or self._limit.requests)
