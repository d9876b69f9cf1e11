"""`FrameClock`: coalesces the dashboard's repaint requests and limits its frame rate.

Invariants:
- The first change after an idle period is painted immediately. Later changes share the next frame.
- Key presses, and the cluster events that they cause, are painted at a higher rate than telemetry.
- The rate drops while the terminal is unfocused.
- Without a change there is no frame, so an idle dashboard uses no CPU time.
"""

from collections.abc import Callable
from typing import Protocol

FPS = 12.0
# The rate when only counters change. In a large cluster, counters change constantly and faster than anyone can read.
FPS_COUNTERS_ONLY = 6.0
FPS_UNFOCUSED = 5.0
FPS_REDUCED_MOTION = 4.0  # with motion = "reduced"
# The rate after a key press. Key presses are rare, and users notice their latency.
FPS_AFTER_INPUT = 60.0
# Key presses at most this far apart are auto-repeat, which is painted at the normal rate.
AUTO_REPEAT_GAP_S = 0.06
# An event, such as the start of a fault, counts as the result of a key press if it follows within this time.
KEY_RESULT_WINDOW_S = 1.0


class Cancellable(Protocol):
    def cancel(self) -> None: ...


class Timers(Protocol):
    """The parts of an event loop that the clock uses."""

    def time(self) -> float: ...
    def call_later(self, delay: float, callback: Callable[[], None], /) -> Cancellable: ...


class FrameClock:
    """Schedules `paint` on the event loop after `request` is called. `paint` is never re-entered."""

    def __init__(self, paint: Callable[[], None], timers: Timers, fps: float = FPS) -> None:
        self._paint = paint
        self._timers = timers
        self._fps = fps
        self._period_s = 1.0 / fps
        self._last_s = self._last_key_s = float("-inf")
        self._due: Cancellable | None = None
        self._is_due_for_counters = False  # whether the scheduled frame is only for counters
        self.frames = 0

    @property
    def due(self) -> bool:
        """Whether a frame is scheduled."""
        return self._due is not None

    def focus(self, focused: bool) -> None:
        """Adjust the frame rate when the terminal gains or loses focus."""
        self._period_s = 1.0 / (self._fps if focused else min(self._fps, FPS_UNFOCUSED))
        if focused:
            self.request()

    def request(self, *, from_input: bool = False, counters_only: bool = False) -> None:
        """Schedule a frame.

        Set `from_input` if a key press caused the change, and `counters_only` if only counters changed.
        """
        if from_input:
            before_s = self._last_key_s
            self._last_key_s = self._timers.time()
            self._schedule_frame(1.0 / (FPS if self._last_key_s - before_s <= AUTO_REPEAT_GAP_S else FPS_AFTER_INPUT))
        elif self._due is None or (self._is_due_for_counters and not counters_only):
            self._schedule_frame(max(self._period_s, 1.0 / FPS_COUNTERS_ONLY) if counters_only else self._period_s)
            self._is_due_for_counters = counters_only

    def request_for_response(self, *, urgent: bool = False) -> None:
        """Schedule a frame for a cluster event that may be the result of a key press, such as the start of a fault.

        The rate is `FPS_AFTER_INPUT` if `urgent` is set or a key was pressed in the last `KEY_RESULT_WINDOW_S` seconds.
        Otherwise the normal rate applies.
        """
        if urgent or self._timers.time() - self._last_key_s <= KEY_RESULT_WINDOW_S:
            self._schedule_frame(1.0 / FPS_AFTER_INPUT)
        else:
            self.request()

    def _schedule_frame(self, period_s: float) -> None:
        self.stop()
        self._is_due_for_counters = False
        wait_s = max(0.0, self._last_s + period_s - self._timers.time())
        self._due = self._timers.call_later(wait_s, self._paint_frame)

    def stop(self) -> None:
        """Cancel the scheduled frame."""
        if self._due is not None:
            self._due.cancel()
            self._due = None

    def _paint_frame(self) -> None:
        self._due = None
        self._last_s = self._timers.time()
        self.frames += 1
        self._paint()
