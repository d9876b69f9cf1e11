"""`Channel`: renders one screen and broadcasts it to any number of viewers.

A new viewer receives the whole screen, and after that only the rows that changed in each frame. Each frame is rendered
and encoded once for all viewers. Without a viewer, nothing is rendered.

A slow viewer never delays the others. While an earlier message to it is still unsent, the viewer is *congested* and
skips frames. It then receives the whole screen again.
"""

import asyncio
import time
from collections.abc import Callable
from typing import Final, Protocol

from tui.browser.frames import Frame, Span, encode_row, encode_update

# The time between frames grows with the number of viewers, which bounds the CPU time spent on sending.
FRAME_INTERVAL_S_MIN: Final = 1 / 30
FRAME_INTERVAL_S_PER_VIEWER: Final = 0.001
# How often to check whether a viewer that skipped frames can receive again.
CATCH_UP_INTERVAL_S: Final = 0.25


class Subscriber(Protocol):
    """The parts of a viewer that a channel uses."""

    @property
    def is_congested(self) -> bool: ...
    def send(self, message: bytes, /) -> None: ...


class RenderBudget:
    """Limits the CPU time that a group of channels spends on rendering to the fraction `core_share` of one core."""

    def __init__(self, core_share: float) -> None:
        self._core_share = core_share
        self._reserved_until_s = float("-inf")

    def reserve(self, now_s: float, cost_s: float) -> float:
        """Return the earliest time at which a frame that takes `cost_s` of CPU time may be rendered."""
        start_s = max(now_s, self._reserved_until_s)
        self._reserved_until_s = start_s + cost_s / self._core_share
        return start_s


class Channel:
    """Broadcasts the frames that `render` returns. Call `invalidate` whenever the screen may have changed.

    `render` returns None if there is no frame yet. With a `budget`, frames are delayed to limit their CPU time.

    Attributes:
        skipped_frames: The number of frames that congested viewers have skipped, summed over all viewers.
    """

    def __init__(self, render: Callable[[], Frame | None], budget: RenderBudget | None = None) -> None:
        self._render = render
        self._budget = budget
        self._render_cost_s = 0.0  # the CPU time of the latest frame, as an estimate for the next
        self._subscribers: dict[Subscriber, bool] = {}  # whether each has received the latest frame
        self._frame: Frame | None = None
        self._lines: list[tuple[Span, ...]] = []
        self._encoded_rows: list[bytes] = []
        self._is_stale = True
        self._timer: asyncio.TimerHandle | None = None
        self._catch_up_timer: asyncio.TimerHandle | None = None
        self._broadcast_s = float("-inf")
        self.skipped_frames = 0

    def invalidate(self) -> None:
        """Render and broadcast a frame soon, if there is a viewer."""
        self._is_stale = True
        self._schedule()

    def subscribe(self, subscriber: Subscriber) -> None:
        """Send the whole screen to `subscriber` with the next frame, and changed rows after that."""
        self._subscribers[subscriber] = False
        self._schedule()

    def unsubscribe(self, subscriber: Subscriber) -> None:
        self._subscribers.pop(subscriber, None)

    def _schedule(self) -> None:
        if self._subscribers and self._timer is None:
            loop = asyncio.get_running_loop()
            interval_s = max(FRAME_INTERVAL_S_MIN, FRAME_INTERVAL_S_PER_VIEWER * len(self._subscribers))
            due_s = max(loop.time(), self._broadcast_s + interval_s)
            if self._budget is not None and self._is_stale:
                due_s = max(due_s, self._budget.reserve(loop.time(), self._render_cost_s))
            self._timer = loop.call_at(due_s, self._broadcast)

    def _broadcast(self) -> None:
        loop = asyncio.get_running_loop()
        self._timer = None
        if not self._subscribers:
            return
        update = None
        if self._is_stale:
            cpu_before_s = time.thread_time()
            update = self._render_update()
            self._render_cost_s = time.thread_time() - cpu_before_s
        if self._frame is None:
            return
        whole_screen = b""
        for subscriber, is_current in list(self._subscribers.items()):
            if is_current and update is None:
                continue
            if subscriber.is_congested:
                self._subscribers[subscriber] = False
                self.skipped_frames += update is not None
                continue
            self._broadcast_s = loop.time()
            self._subscribers[subscriber] = True
            if is_current and update is not None:
                subscriber.send(update)
            else:
                whole_screen = whole_screen or encode_update(self._frame, enumerate(self._encoded_rows))
                subscriber.send(whole_screen)
        if self._catch_up_timer is None and not all(self._subscribers.values()):
            self._catch_up_timer = loop.call_later(CATCH_UP_INTERVAL_S, self._catch_up)

    def _catch_up(self) -> None:
        self._catch_up_timer = None
        self._schedule()

    def _render_update(self) -> bytes | None:
        """Render a frame. Return the message with its changed rows, or None if nothing has changed."""
        self._is_stale = False
        # If this raises an exception, the event loop logs it and viewers keep the previous frame.
        frame = self._render()
        if frame is None:
            return None
        lines = [tuple(line) for line in frame.lines]
        rows = [
            self._encoded_rows[y] if y < len(self._lines) and line == self._lines[y] else encode_row(line)
            for y, line in enumerate(lines)
        ]
        is_same_layout = self._frame is not None and _layout(frame) == _layout(self._frame)
        changed = [(y, row) for y, row in enumerate(rows) if not is_same_layout or row != self._encoded_rows[y]]
        self._frame = frame._replace(lines=lines)
        self._lines = lines
        self._encoded_rows = rows
        return encode_update(frame, changed) if changed else None


def _layout(frame: Frame) -> tuple[int, int, int, int]:
    return frame.columns, len(frame.lines), frame.foreground, frame.background
