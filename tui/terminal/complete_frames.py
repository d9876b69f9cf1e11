"""`CompleteFrames`: the base class that keeps the dashboard's screens from flickering when they open or are resized.

Textual would draw the new layout at once, before the app has computed the rows of its panes. This class delays the
frame until it is *complete*: every visible pane has rows for its current size.

Invariant: nothing is delayed indefinitely. Delayed regions are painted with the next frame, and after `DELAY_S_MAX`
even an incomplete frame is written.
"""

import time
from typing import Any

from textual.screen import Screen

from tui.widgets.rows import RowPane

DELAY_S_MAX = 0.25


class CompleteFrames(Screen[Any]):
    """A screen of `RowPane` widgets that delays incomplete frames."""

    _delayed_since_s = 0.0
    _panes: tuple[RowPane, ...] = ()

    @property
    def panes(self) -> tuple[RowPane, ...]:
        """The screen's panes. They never change after composition, so the query is cached."""
        if not self.is_mounted:  # an early frame finds only some of them
            return tuple(self.query(RowPane))
        if not self._panes:
            self._panes = tuple(self.query(RowPane))
        return self._panes

    @property
    def is_complete(self) -> bool:
        """Whether every visible pane has rows for its current size."""
        return all(pane.is_up_to_date or not pane.region.area for pane in self.panes)

    @property
    def is_frame_delayed(self) -> bool:
        """Whether an incomplete frame is being withheld from the terminal."""
        return bool(self._delayed_since_s) and not self.is_complete

    def _compositor_refresh(self) -> None:
        if self.is_current and not self.is_complete:
            now_s = time.monotonic()
            self._delayed_since_s = self._delayed_since_s or now_s
            if now_s - self._delayed_since_s < DELAY_S_MAX:
                return  # its regions stay dirty
        self._delayed_since_s = 0.0
        super()._compositor_refresh()

    def write_delayed_frame(self) -> None:
        """Write a delayed frame, even if no row has changed. Call this after updating the panes."""
        if self._delayed_since_s:
            self.refresh()

    def lay_out_now(self) -> None:
        """Apply CSS class changes synchronously, so that rows for the new sizes can be painted in the same frame."""
        self.app.stylesheet.update(self)
        self._refresh_layout()
