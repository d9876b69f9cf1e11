"""The time by which a process of an incident's run lives: the machine's, or that of a run which can stand still as a whole.

Law 1: whoever measures a span in such a process asks here, or the loop: both leave out for how long the run stood.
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
    """One a process."""

    clock: LabClock | None = None


def live_by(clock: LabClock) -> None:
    """From now on, in this process."""
    _ProcessClock.clock = clock


def loop_with_lab_clock(path: str, otherwise: LoopFactory = asyncio.new_event_loop) -> LoopFactory:
    """This process lives by the page at `path`, and so does its loop; without one by the machine's time."""
    if not path:
        return otherwise
    clock = LabClock(path)
    live_by(clock)
    return lambda: LabLoop(clock)


def has_lab_clock() -> bool:
    """Whether this process lives by the time of a run that can stand still."""
    return _ProcessClock.clock is not None


def now_us() -> Micros:
    true_us = monotonic.now_us()
    return true_us if _ProcessClock.clock is None else _ProcessClock.clock.now(true_us)


def then_us(true_us: Micros) -> Micros:
    """The run's time when the machine's clock showed `true_us`, by which others tell when something happened."""
    return true_us if _ProcessClock.clock is None else _ProcessClock.clock.then(true_us)


def wall_us() -> Micros:
    """The time of day. That, too, leaves out for how long the run stood."""
    true_us = monotonic.now_us()
    return time.time_ns() // 1_000 - (0 if _ProcessClock.clock is None else true_us - _ProcessClock.clock.now(true_us))
