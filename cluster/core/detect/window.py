"""The failure detector's sliding window of heartbeat intervals, with their mean and standard deviation.

The window follows Hayashibara 2004, §IV. The *first estimate* is the interval that is assumed before any is measured.
All sums are integers, so the statistics are identical on every platform and accumulate no rounding error.
"""

from collections import deque
from math import isqrt

from cluster.core.types import Micros

# An interval longer than this multiple of the first estimate is an *outlier*. It is left out of the window, because it
# results from an outage and would make the detector slow to notice the next one. Cassandra's `MAX_INTERVAL` is 2 s for
# 1 s heartbeats; ours is wider because heartbeats are relayed over several hops.
MAX_INTERVAL_FACTOR = 10


class ArrivalWindow:
    """The last `size` intervals. The window is seeded with two samples: the first estimate plus and minus 25%."""

    __slots__ = ("_interval_max_us", "_intervals", "_size", "_squares", "_sum", "mean_us", "outlier_count", "std_us")

    def __init__(self, size: int, first_estimate_us: Micros) -> None:
        assert size >= 2
        assert first_estimate_us > 0
        self._size = size
        self._intervals: deque[Micros] = deque()
        self._sum = self._squares = 0
        self._interval_max_us = MAX_INTERVAL_FACTOR * first_estimate_us
        self.outlier_count = 0
        self.mean_us = self.std_us = 0
        spread = first_estimate_us // 4
        self.add(first_estimate_us - spread)
        self.add(first_estimate_us + spread)

    def __len__(self) -> int:
        return len(self._intervals)

    def rescaled(self, size: int, first_estimate_us: Micros) -> ArrivalWindow:
        """Return a window of `size` for another first estimate, with the newest intervals scaled in proportion."""
        window = ArrivalWindow(size, first_estimate_us)
        window._intervals.clear()
        window._sum = window._squares = 0
        window.outlier_count = self.outlier_count
        for interval_us in self._intervals:
            window.add(interval_us * window._interval_max_us // self._interval_max_us)
        return window

    def add(self, interval_us: Micros) -> None:
        """Add an interval, evicting the oldest if the window is full. Outliers are only counted, in `outlier_count`."""
        if not 0 <= interval_us <= self._interval_max_us:
            self.outlier_count += 1
            return
        intervals = self._intervals
        if len(intervals) >= self._size:
            oldest = intervals.popleft()
            self._sum -= oldest
            self._squares -= oldest * oldest
        intervals.append(interval_us)
        self._sum += interval_us
        self._squares += interval_us * interval_us
        count = len(intervals)
        self.mean_us = self._sum // count
        # With integers, n·Σx² − (Σx)² is never negative (Cauchy–Schwarz). With floats, rounding could make it so.
        self.std_us = isqrt(count * self._squares - self._sum * self._sum) // count
