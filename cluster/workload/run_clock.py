"""The clock that each process of an incident run uses for timestamps and durations.

*Machine time* is the kernel's monotonic clock, which never stops. *Lab time* stops while the run is frozen. *Run time*
is lab time if this process has installed a lab clock, and machine time otherwise.

Measure durations with this module or with the event loop's time. After `loop_with_lab_clock` has installed a lab clock,
both exclude freezes.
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


def loop_with_lab_clock(path: str, fallback: LoopFactory = asyncio.new_event_loop) -> LoopFactory:
    """Install the lab clock at `path` and return a factory for loops that use it, or `fallback` if `path` is ""."""
    if not path:
        return fallback
    clock = LabClock(path)
    install_clock(clock)
    return lambda: LabLoop(clock)


def has_lab_clock() -> bool:
    """Return whether this process uses a lab clock."""
    return _ProcessClock.clock is not None


def now_us() -> Micros:
    """Return the run's monotonic time: lab time if a lab clock is installed, else machine time."""
    machine_us = monotonic.now_us()
    return machine_us if _ProcessClock.clock is None else _ProcessClock.clock.now(machine_us)


def to_run_time_us(machine_us: Micros) -> Micros:
    """Convert a machine timestamp, such as one from another process, to the run's time."""
    return machine_us if _ProcessClock.clock is None else _ProcessClock.clock.past_lab_time(machine_us)


def wall_us() -> Micros:
    """Return the wall-clock time. With a lab clock, subtract the time that freezes and slow motion have cost."""
    machine_us = monotonic.now_us()
    return time.time_ns() // 1_000 - (
        0 if _ProcessClock.clock is None else machine_us - _ProcessClock.clock.now(machine_us)
    )
