"""The machine's monotonic clock, which has the same value in every process and never stops.

It keeps running while the user freezes the whole cluster. For a clock that stops during a freeze, see `lab_clock`.
Protocol code, which does no I/O, uses `cluster.core.clock` instead.
"""

import time

from cluster.core.types import Micros


def now_us() -> Micros:
    """Return the kernel's monotonic time in microseconds."""
    return time.monotonic_ns() // 1_000
