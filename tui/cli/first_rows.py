"""The first two rows of the picture, while what draws the rest of it is loaded: whoever starts a lab waits for its first leader.

Law 1: they are the rows of every screen (`title`, `pulse`), made by the same code, in the terminal's own colours.
Law 2: a terminal that was taken, and not handed on to the dashboard, is given back.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType
from typing import Self

from cluster.telemetry.events import Event
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes import pulse, title
from tui.state import Row, UiState

TAKE = "\x1b[?1049h\x1b[?25l\x1b[2J"
GIVE_BACK = "\x1b[?25h\x1b[?1049l"
# The names are those of `tui.widgets.themes`; what is not here is written plainly.
_LOUDNESS = {
    "title": "1",
    "heading": "1",
    "badge": "7",
    "badge.warn": "7",
    "badge.bad": "7;1",
    "dim": "2",
    "faint": "2",
    "line": "2",
}
_COLOURS = {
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


class FirstRows:
    """`with` it, `hear` what the lab tells, and `hand_on` the terminal."""

    def __init__(self, view: ClusterView, ui: UiState) -> None:
        assert sys.__stdout__ is not None, "the dashboard requires a terminal"
        self._terminal = sys.__stdout__
        self._view = view
        self._ui = ui
        self._styles = _LOUDNESS if "NO_COLOR" in os.environ else _LOUDNESS | _COLOURS
        self._drawn = ""
        self._handed_on = self._is_over = False

    def __enter__(self) -> Self:
        self._write(TAKE)
        self._draw()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._is_over = True
        if not self._handed_on:
            self._write(GIVE_BACK)

    def hear(self, batch: tuple[Event, ...]) -> None:
        self._view = fold_all(self._view, batch)
        self._draw()

    def hand_on(self, write: Callable[[str], None]) -> None:
        """The dashboard takes the terminal, and many are cleared then: the rows come once more, after what `write` has still to send."""
        if not self._handed_on:
            self._handed_on = True
            write(self._drawn)

    def _draw(self) -> None:
        if self._is_over:
            return  # the lab may still tell something while it ends
        with suppress(OSError):  # a terminal that is gone: the dashboard finds the same, and leaves
            width = os.get_terminal_size(self._terminal.fileno()).columns
            rows = [*title.rows(self._view, self._ui, width, 1), *pulse.rows(self._view, self._ui, width, 1)]
            text = "".join([f"\x1b[{y}H{self._written(row)}\x1b[K" for y, row in enumerate(rows, 1)])
            if text != self._drawn:
                self._drawn = text
                self._write(text)

    def _written(self, row: Row) -> str:
        return "".join(
            [f"\x1b[{code}m{text}\x1b[m" if (code := self._styles.get(style)) else text for text, style in row]
        )

    def _write(self, text: str) -> None:
        with suppress(OSError):
            os.write(self._terminal.fileno(), text.encode(self._terminal.encoding, "replace"))
