"""The machine's monotonic clock, which has the same value in every process and never stops.

It keeps running during a freeze; `lab_clock` is the clock that stops. Pure code uses `cluster.core.clock` instead.
"""

from __future__ import annotations

import time

from cluster.core.types import Micros


def now_us() -> Micros:
    """Return the kernel's monotonic time in microseconds."""
    return time.monotonic_ns() // 1_000
