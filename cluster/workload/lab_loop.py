"""An event loop that lives by the lab's time: while the lab stands no time-out passes, and at half its pace all take twice as long.

Law 1: `time()` is the lab's, so every sleep, deadline and rate of a client is, too.
"""

from __future__ import annotations

import asyncio
import selectors

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros


class LabLoop(asyncio.SelectorEventLoop):
    """By `clock`. When that begins to run faster, the loop must hear of something to notice."""

    def __init__(self, clock: LabClock) -> None:
        self._clock = clock
        super().__init__(_LabSelector(clock))
        self._clock_resolution = 1 / SECOND  # of `time()`: a timer that is due within it is due

    def time(self) -> float:
        return self._clock.now(now_us()) / SECOND


class _LabSelector(selectors.DefaultSelector):
    """Waits as long as the lab's time needs."""

    def __init__(self, clock: LabClock) -> None:
        super().__init__()
        self._clock = clock

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout is not None and timeout > 0:
            timeout = self._clock.lasts_us(round(timeout * SECOND)) / SECOND
        return super().select(timeout)


def loop_time_us() -> Micros:
    """The running loop's time: the lab's in a client of a lab."""
    return round(asyncio.get_running_loop().time() * SECOND)
