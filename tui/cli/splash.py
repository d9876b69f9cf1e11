"""Draws the dashboard's top two rows while Textual loads, so that the user can watch the first Raft election.

Invariants:
- The rows are the dashboard's own title bar and summary bar, drawn in the terminal's default palette.
- On exit, `Splash` leaves the terminal's alternate screen, unless the dashboard has taken over (`Splash.hand_over`).
"""

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType
from typing import Self

from cluster.telemetry.events import Event
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes import summary_bar, title
from tui.state import Row, UiState
from tui.widgets.borders import make_row_printable

ENTER_ALT_SCREEN = "\x1b[?1049h\x1b[?25l\x1b[2J"
LEAVE_ALT_SCREEN = "\x1b[?25h\x1b[?1049l"
# SGR codes for the style names of `tui.widgets.themes`. Other styles are drawn as plain text.
_SGR_ATTRIBUTES = {
    "title": "1",
    "heading": "1",
    "bold": "1",
    "badge": "7",
    "badge.warn": "7",
    "badge.bad": "7;1",
    "dim": "2",
    "faint": "2",
    "line": "2",
}
_SGR_COLOURS = {
    "accent": "36",
    "key": "33;1",
    "good": "32",
    "warn": "33",
    "bad": "31;1",
    "leader": "33;1",
    "follower": "36",
    "candidate": "33;1",
    "dead": "31;1",
    "starting": "2",
}


class Splash:
    """A context manager that enters the alternate screen and redraws the top rows as events arrive."""

    def __init__(self, view: ClusterView, ui: UiState) -> None:
        assert sys.__stdout__ is not None, "the dashboard requires a terminal"
        self._terminal = sys.__stdout__
        self._view = view
        self._ui = ui
        self._styles = _SGR_ATTRIBUTES if "NO_COLOR" in os.environ else _SGR_ATTRIBUTES | _SGR_COLOURS
        self._drawn = ""
        self._handed_over = self._closed = False

    def __enter__(self) -> Self:
        self._write(ENTER_ALT_SCREEN)
        self._draw()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._closed = True
        if not self._handed_over:
            self._write(LEAVE_ALT_SCREEN)

    def feed(self, batch: tuple[Event, ...]) -> None:
        """Apply a batch of events to the view, and redraw the rows."""
        self._view = fold_all(self._view, batch)
        self._draw()

    def hand_over(self, write: Callable[[str], None]) -> None:
        """Hand the terminal over to the dashboard, whose driver writes with `write`.

        The rows are sent again, because many terminals clear the screen when the dashboard starts.
        """
        if not self._handed_over:
            self._handed_over = True
            write(self._drawn)

    def _draw(self) -> None:
        if self._closed:
            return  # events can still arrive during shutdown
        with suppress(OSError):  # the terminal is gone; the dashboard will notice and exit
            width = os.get_terminal_size(self._terminal.fileno()).columns
            rows = [*title.rows(self._view, self._ui, width, 1), *summary_bar.rows(self._view, self._ui, width, 1)]
            text = "".join([f"\x1b[{y}H{self._render_row(row)}\x1b[K" for y, row in enumerate(rows, 1)])
            if text != self._drawn:
                self._drawn = text
                self._write(text)

    def _render_row(self, row: Row) -> str:
        return "".join(self._render_span(text, style) for text, style in make_row_printable(row))

    def _render_span(self, text: str, style: str) -> str:
        codes = ";".join(self._styles[name] for name in style.split("+") if name in self._styles)
        return f"\x1b[{codes}m{text}\x1b[m" if codes else text

    def _write(self, text: str) -> None:
        with suppress(OSError):
            os.write(self._terminal.fileno(), text.encode(self._terminal.encoding, "replace"))
