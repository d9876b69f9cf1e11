"""Where the stamps of cells come from: a clock, and what has been seen.

Law 1: the stamps of one clock rise, also while the wall clock falls.
Law 2: a hybrid clock is ahead of every stamp that it has seen (Kulkarni et al. 2014); one from far in the future is refused, or a single
broken clock would carry all others away.
"""

from __future__ import annotations

from cluster.core.types import SECOND, Micros

WALL = "wall"
NTP = "ntp"
HYBRID = "hlc"
CLOCKS = (WALL, NTP, HYBRID)
AHEAD_MAX_US: Micros = 10 * SECOND


class Stamps:
    """`offset_us`: how far the wall clock was found to be ahead of true time; only `NTP` takes it away. `refused` counts Law 2's."""

    def __init__(self, clock: str) -> None:
        assert clock in CLOCKS, f"unknown clock {clock!r}"
        self._clock = clock
        self._last = 0
        self.offset_us: Micros = 0
        self.refused = 0

    def next(self, wall: Micros, after: int = 0) -> int:
        """A stamp greater than any before, and than `after`."""
        now = wall - self.offset_us if self._clock == NTP else wall
        self._last = max(self._last + 1, now, after + 1)
        return self._last

    def seen(self, stamp: int, wall: Micros) -> None:
        """A cell or an answer carried it."""
        if self._clock != HYBRID:
            return
        if stamp > wall + AHEAD_MAX_US:
            self.refused += 1
        else:
            self._last = max(self._last, stamp)
