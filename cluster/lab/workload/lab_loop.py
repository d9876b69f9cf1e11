"""An asyncio event loop whose sleeps and timeouts run on lab time."""

import asyncio
import selectors

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros


class LabLoop(asyncio.SelectorEventLoop):
    """An event loop whose `time()` comes from `clock`.

    If the clock speeds up while the loop is waiting, that wait is not shortened.
    """

    def __init__(self, clock: LabClock) -> None:
        self._clock = clock
        super().__init__(_LabSelector(clock))
        self._clock_resolution = 1 / SECOND  # a timer this close to its deadline is due

    def time(self) -> float:
        return self._clock.now(now_us()) / SECOND


class _LabSelector(selectors.DefaultSelector):
    """A selector that converts timeouts from lab time to real time."""

    def __init__(self, clock: LabClock) -> None:
        super().__init__()
        self._clock = clock

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout is not None and timeout > 0:
            timeout = self._clock.to_machine_duration_us(round(timeout * SECOND)) / SECOND
        return super().select(timeout)


def loop_time_us() -> Micros:
    """Return the running loop's time, which is lab time in a `LabLoop`."""
    return round(asyncio.get_running_loop().time() * SECOND)
