"""A picture is written when it is whole: every pane that can be seen has rows for the size that it has by then.

Law 1: what is held back is painted with the next picture, and nothing is held back for long: a late picture is better than none.
"""

from __future__ import annotations

import time
from typing import Any

from textual.screen import Screen

from tui.terminal.changed_lines import changed_lines
from tui.widgets.rows import RowPane

HELD_S_MAX = 0.25


class CompleteFrames(Screen[Any]):
    """A screen of row panes. After a resize, and when it comes up, Textual would write it before anybody could give it rows."""

    _held_since_s = 0.0
    _panes: tuple[RowPane, ...] = ()

    @property
    def panes(self) -> tuple[RowPane, ...]:
        """They are made with the screen, and stay."""
        if not self._panes:
            self._panes = tuple(self.query(RowPane))
        return self._panes

    @property
    def whole(self) -> bool:
        return all(pane.fits or not pane.region.area for pane in self.panes)

    def _compositor_refresh(self) -> None:
        if self.is_current and not self.whole:
            now_s = time.monotonic()
            self._held_since_s = self._held_since_s or now_s
            if now_s - self._held_since_s < HELD_S_MAX:
                return  # its regions stay dirty
        self._held_since_s = 0.0
        picture = self._compositor
        ours = self.app.screen is self and picture._dirty_regions
        lines = changed_lines(picture._dirty_regions, picture.visible_widgets, self.app.console) if ours else None
        if lines is None:
            super()._compositor_refresh()
        else:
            picture._dirty_regions.clear()
            self._dirty_widgets.clear()  # or a picture without news would go before the next one
            self.app._display(self, lines)  # type: ignore[arg-type]

    def write_delayed_frame(self) -> None:
        """After rows were given: what was held back is due, also where no row has changed."""
        if self._held_since_s:
            self.refresh()

    def lay_out_now(self) -> None:
        """Sizes follow from classes at once, so that rows can be made for them in the same picture."""
        self.app.stylesheet.update(self)
        self._refresh_layout()
