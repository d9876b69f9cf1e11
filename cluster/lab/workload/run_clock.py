"""The clock that each process of an incident run uses for timestamps and durations.

The user can freeze a run, or slow it down. Timeouts must then stop or slow down too, so the processes of such a run
share a *lab clock* (`LabClock`), which stops and slows down with the run.

*Run time* is the time of the lab clock if this process has installed one, and machine time otherwise.

Measure durations with this module or with the event loop's time. After `loop_with_lab_clock` has installed a lab clock,
both exclude freezes.
"""

import asyncio
import time
from collections.abc import Callable

from cluster.clock import monotonic
from cluster.clock.lab_clock import LabClock
from cluster.core.types import Micros
from cluster.lab.workload.lab_loop import LabLoop

LoopFactory = Callable[[], asyncio.AbstractEventLoop]


class _ProcessClock:
    """Holds the process-wide lab clock, if any."""

    clock: LabClock | None = None


def install_clock(clock: LabClock) -> None:
    """Use `clock` for this process from now on."""
    _ProcessClock.clock = clock


def loop_with_lab_clock(path: str, fallback: LoopFactory = asyncio.new_event_loop) -> LoopFactory:
    """Install the lab clock that is shared through the file `path`, and return a factory for event loops that use it.

    If `path` is "", install nothing and return `fallback`.
    """
    if not path:
        return fallback
    clock = LabClock(path)
    install_clock(clock)
    return lambda: LabLoop(clock)


def has_lab_clock() -> bool:
    return _ProcessClock.clock is not None


def now_us() -> Micros:
    """Return the current run time."""
    machine_us = monotonic.now_us()
    return machine_us if _ProcessClock.clock is None else _ProcessClock.clock.now(machine_us)


def to_run_time_us(machine_us: Micros) -> Micros:
    """Convert a machine timestamp, such as one from another process, to run time."""
    return machine_us if _ProcessClock.clock is None else _ProcessClock.clock.past_lab_time(machine_us)


def wall_us() -> Micros:
    """Return a Unix timestamp that stops and slows down with the run: wall-clock time minus the lab clock's lag."""
    machine_us = monotonic.now_us()
    return time.time_ns() // 1_000 - (
        0 if _ProcessClock.clock is None else machine_us - _ProcessClock.clock.now(machine_us)
    )
