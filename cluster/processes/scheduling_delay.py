"""Measures the *scheduling delay* of a lab's process: how late its event loop wakes up from a sleep."""

import asyncio
import itertools
import time
from collections.abc import Callable

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros
from cluster.telemetry.event_types.node_events import STALL_MIN_US, ProcessDelayed

_SAMPLE_INTERVAL_S = 0.1


async def sleep_and_measure_delay(duration_s: float, clock: LabClock) -> Micros:
    """Sleep, and return the part of the oversleep, on `clock`, that was not this thread's own work."""
    speed_changes = clock.speed_changes
    began_us = clock.now(now_us())
    began_cpu_s = time.thread_time()
    await asyncio.sleep(duration_s)
    explained_s = duration_s + time.thread_time() - began_cpu_s
    delay_us = max(0, clock.now(now_us()) - began_us - round(explained_s * SECOND))
    # A sleep that began in slow motion is not shortened when the clock speeds up.
    return delay_us if clock.speed_changes == speed_changes else 0


async def report_delays(process: str, clock: LabClock, emit: Callable[[ProcessDelayed], None]) -> None:
    """Emit every stall, and each shorter delay that is the longest so far, until cancelled."""
    longest_us = 0
    for sample in itertools.count(1):
        delay_us = await sleep_and_measure_delay(_SAMPLE_INTERVAL_S, clock)
        # The UI process may attach after the first samples, so start over at doubling intervals.
        if delay_us >= STALL_MIN_US or delay_us > longest_us or sample.bit_count() == 1:
            emit(ProcessDelayed(process, now_us(), delay_us))
            if delay_us < STALL_MIN_US:  # a longer one may be an injected pause, which the report leaves out
                longest_us = delay_us
