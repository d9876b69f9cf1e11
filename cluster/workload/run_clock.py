"""The process-wide clock of an incident's processes: the machine's clock, or a lab clock that can be frozen.

Measure durations with this module or with the event loop's time. Both exclude the time for which the run was frozen.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from cluster.clock import monotonic
from cluster.clock.lab_clock import LabClock
from cluster.core.types import Micros
from cluster.workload.lab_loop import LabLoop

LoopFactory = Callable[[], asyncio.AbstractEventLoop]


class _ProcessClock:
    """Holds the process-wide lab clock, if any."""

    clock: LabClock | None = None


def install_clock(clock: LabClock) -> None:
    """Use `clock` for this process from now on."""
    _ProcessClock.clock = clock


def loop_with_lab_clock(path: str, otherwise: LoopFactory = asyncio.new_event_loop) -> LoopFactory:
    """Install the lab clock at `path` and return a factory for loops that use it; without a path, `otherwise`."""
    if not path:
        return otherwise
    clock = LabClock(path)
    install_clock(clock)
    return lambda: LabLoop(clock)


def has_lab_clock() -> bool:
    """Return whether this process uses a lab clock."""
    return _ProcessClock.clock is not None


def now_us() -> Micros:
    true_us = monotonic.now_us()
    return true_us if _ProcessClock.clock is None else _ProcessClock.clock.now(true_us)


def to_run_time_us(true_us: Micros) -> Micros:
    """Convert a machine timestamp, such as one from another process, to the run's time."""
    return true_us if _ProcessClock.clock is None else _ProcessClock.clock.past_lab_time(true_us)


def wall_us() -> Micros:
    """Return the wall-clock time, excluding the time for which the run was frozen."""
    true_us = monotonic.now_us()
    return time.time_ns() // 1_000 - (0 if _ProcessClock.clock is None else true_us - _ProcessClock.clock.now(true_us))
