"""A node's local clock, into which faults can be injected, and a detector for pauses of the node's process.

The caller passes in *true time*, which no fault affects. `NodeClock` converts it to *protocol time*, which drives the
node's timers. There are two faults:
- *Skew* sets the clock ahead or back. A skew of +2 s makes every running timer fire 2 s early.
- *Drift* changes the clock's rate. With a drift of 2, a 100 ms timer fires after 50 ms of true time.

Invariant: protocol time never decreases or stops, like a monotonic system clock. Setting the clock back therefore does
not affect timers. It shows only in `NodeClock.offset_us`.
"""

from typing import Final

from cluster.core.types import Micros

_DRIFT_MIN: Final = 0.01
_DRIFT_MAX: Final = 100.0


class NodeClock:
    """Converts true time to a node's protocol time by applying skew and drift."""

    def __init__(self, now_us: Micros) -> None:
        self._skew_us: Micros = 0
        self._drift = 1.0
        # `_gained_us` is the drift accumulated up to true time `_since_us`; `_stepped_us` is the sum of forward steps.
        self._since_us = now_us
        self._gained_us: Micros = 0
        self._stepped_us: Micros = 0

    def now(self, true_now_us: Micros) -> Micros:
        """Return the protocol time, which never decreases."""
        return true_now_us + self._drifted_us(true_now_us) + self._stepped_us

    def until(self, deadline_us: Micros, true_now_us: Micros) -> Micros:
        """Return the true time that remains until protocol time reaches `deadline_us`, or 0 if it has passed."""
        remaining_us = deadline_us - self.now(true_now_us)
        # Rounded up: a timer that fires a microsecond early would only have to be armed again.
        return 0 if remaining_us <= 0 else int(remaining_us / self._drift) + 1

    def offset_us(self, true_now_us: Micros) -> Micros:
        """Return how far the node's clock is ahead of true time: skew plus accumulated drift."""
        return self._drifted_us(true_now_us) + self._skew_us

    def set_fault(self, skew_us: Micros, drift: float, true_now_us: Micros) -> None:
        """Replace the current skew and drift. A skew of 0 and a drift of 1 mean no fault."""
        # The time that earlier drift has gained or lost remains. It is never corrected.
        self._gained_us = self._drifted_us(true_now_us)
        self._since_us = true_now_us
        self._stepped_us += max(0, skew_us - self._skew_us)
        self._skew_us = skew_us
        self._drift = min(max(drift, _DRIFT_MIN), _DRIFT_MAX)

    def _drifted_us(self, true_now_us: Micros) -> Micros:
        if self._drift == 1.0:
            return self._gained_us
        elapsed_us = true_now_us - self._since_us
        return self._gained_us + int(elapsed_us * self._drift) - elapsed_us


class PauseDetector:
    """Detects that the process was paused, for example by SIGSTOP, garbage collection or system suspend.

    A gap of more than `threshold_us` between two calls of `tick` is a pause. Call `tick` with true time at least every
    `interval_us`, and before processing any input that may have been queued during a pause.
    """

    def __init__(self, threshold_us: Micros, now_us: Micros) -> None:
        self._threshold_us = threshold_us
        self._last_us = now_us
        # The other two thirds of the threshold absorb scheduling delays on a busy machine.
        self.interval_us: Micros = max(1_000, threshold_us // 3)

    def gap_us(self, now_us: Micros) -> Micros:
        """Return the time since the last tick if it exceeds the threshold, otherwise 0."""
        gap_us = now_us - self._last_us
        return gap_us if gap_us > self._threshold_us else 0

    def tick(self, now_us: Micros) -> Micros:
        """Record a tick, and return the length of the pause that it ends (0 if there was none)."""
        gap_us = self.gap_us(now_us)
        self._last_us = now_us
        return gap_us
