"""Generates write timestamps from a wall clock, an NTP-corrected clock or a hybrid logical clock.

The ring store uses them to resolve conflicts by last-write-wins.

Invariants:
- The timestamps of one generator strictly increase, even if the wall clock steps backwards.
- A hybrid clock stays ahead of every timestamp that it has observed (Kulkarni et al. 2014). It ignores timestamps far
  in the future, because one faulty clock would otherwise drag all others forward.
"""

from cluster.core.types import SECOND, Micros

# The kinds of clock from which a generator can take its timestamps.
WALL = "wall"
NTP = "ntp"
HYBRID = "hlc"
CLOCKS = (WALL, NTP, HYBRID)
AHEAD_MAX_US: Micros = 10 * SECOND  # a hybrid clock ignores timestamps that are further ahead of the wall clock


class TimestampGenerator:
    """A source of increasing timestamps.

    Attributes:
        offset_us: The measured lead of the wall clock over true time. Only the `NTP` clock subtracts it.
    """

    def __init__(self, clock: str) -> None:
        assert clock in CLOCKS, f"unknown clock {clock!r}"
        self._clock = clock
        self._last = 0
        self.offset_us: Micros = 0

    def next(self, wall_us: Micros, after: int = 0) -> int:
        """Return a timestamp greater than all earlier ones and than `after`."""
        now = wall_us - self.offset_us if self._clock == NTP else wall_us
        self._last = max(self._last + 1, now, after + 1)
        return self._last

    def observe(self, stamp: int, wall_us: Micros) -> None:
        """Advance a hybrid clock to `stamp`, the timestamp of a value that was read. Other clocks do nothing."""
        if self._clock == HYBRID and stamp <= wall_us + AHEAD_MAX_US:
            self._last = max(self._last, stamp)
