"""One clock for the whole screen: changes ask for a frame, and frames come at most so often.

Law 1: leading edge: the first change after a quiet spell is painted at once; those that follow wait for the next slot together.
       A hand on the keyboard waits less: for what its key does to the screen, and for what its command does to the cluster.
Law 2: while nobody looks (the terminal has lost its focus) frames come less often.
Law 3: no change, no frame: an idle dashboard costs nothing.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

FPS = 12.0
# When nothing but counters move: nobody reads twelve figures a second, and fifty nodes always have new ones.
FPS_COUNTING = 6.0
FPS_UNFOCUSED = 5.0
FPS_REDUCED = 4.0  # for whom motion is a burden
# A key is answered sooner than telemetry: a hand makes few changes, and notices how late each comes.
FPS_HAND = 60.0
# A key that is held: its repeats come closer together than any finger presses, and are seen as one motion, like everything that moves.
HELD_GAP_S = 0.06
# So long after a key the supervisor's word on processes and faults is taken for the answer to it.
KEY_ANSWER_WINDOW_S = 1.0


class Cancellable(Protocol):
    def cancel(self) -> None: ...


class Timers(Protocol):
    """What the clock needs of an event loop."""

    def time(self) -> float: ...
    def call_later(self, delay: float, callback: Callable[[], None], /) -> Cancellable: ...


class FrameClock:
    """`request()` after a change; `paint()` is called in the loop, never re-entrantly."""

    def __init__(self, paint: Callable[[], None], timers: Timers, fps: float = FPS) -> None:
        self._paint = paint
        self._timers = timers
        self._fps = fps
        self._period_s = 1.0 / fps
        self._last_s = self._last_key_s = float("-inf")
        self._due: Cancellable | None = None
        self._due_counting = False  # what is due may wait for as long as counters may
        self.frames = 0

    @property
    def due(self) -> bool:
        """A frame is coming."""
        return self._due is not None

    def focus(self, focused: bool) -> None:
        """Whether somebody looks."""
        self._period_s = 1.0 / (self._fps if focused else min(self._fps, FPS_UNFOCUSED))
        if focused:
            self.request()

    def request(self, *, by_hand: bool = False, counting: bool = False) -> None:
        """Something changed; `by_hand`: because a key was pressed; `counting`: only by how much there is of something."""
        if by_hand:
            before_s = self._last_key_s
            self._last_key_s = self._timers.time()
            self._schedule_frame(1.0 / (FPS if self._last_key_s - before_s <= HELD_GAP_S else FPS_HAND))
        elif self._due is None or (self._due_counting and not counting):
            self._schedule_frame(max(self._period_s, 1.0 / FPS_COUNTING) if counting else self._period_s)
            self._due_counting = counting

    def answer(self, *, news: bool = False) -> None:
        """Something changed of the sort that keys bring about: painted as soon as a key, if one was pressed lately, or if it is `news`."""
        if news or self._timers.time() - self._last_key_s <= KEY_ANSWER_WINDOW_S:
            self._schedule_frame(1.0 / FPS_HAND)
        else:
            self.request()

    def _schedule_frame(self, period_s: float) -> None:
        self.stop()
        self._due_counting = False
        wait_s = max(0.0, self._last_s + period_s - self._timers.time())
        self._due = self._timers.call_later(wait_s, self._paint_frame)

    def stop(self) -> None:
        """No frame is due any more."""
        if self._due is not None:
            self._due.cancel()
            self._due = None

    def _paint_frame(self) -> None:
        self._due = None
        self._last_s = self._timers.time()
        self.frames += 1
        self._paint()
