"""A node's local clock with injected skew and drift, and detection of process pauses.

*True time*, which the caller passes in, is unaffected by clock faults. *Protocol time* is the monotonic time that the
node's state machines see. *Skew* steps the clock by a fixed amount, and *drift* multiplies its rate. The *offset* is
the sum of the skew and the accumulated drift. A backward step changes the offset, but not protocol time.

Invariants:
- Protocol time never decreases or stops. A backward step does not affect it, so running timers fire on schedule.
- A forward step advances protocol time by the full amount at once.
- The offset that drift has accumulated remains after the drift ends. It is never corrected.
- Pauses are detected on the true clock, before any input that was queued during the pause is processed.
"""

from __future__ import annotations

from typing import Final

from cluster.core.types import Micros

_DRIFT_MIN: Final = 0.01
_DRIFT_MAX: Final = 100.0


class NodeClock:
    """Converts true time to a node's protocol time and clock offset by applying skew and drift."""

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
        """Step the clock by the change in skew, and run it at `drift` times the true rate from this point."""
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
    """Detects process pauses (SIGSTOP, long garbage collection, system suspend) from gaps in the event loop.

    A gap of more than `threshold_us` between two calls of `tick` is a pause. Call `tick` at least every `interval_us`,
    which is a third of the threshold. The remaining margin absorbs scheduling delays on a busy machine.
    """

    def __init__(self, threshold_us: Micros, now_us: Micros) -> None:
        self._threshold_us = threshold_us
        self._last_us = now_us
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
