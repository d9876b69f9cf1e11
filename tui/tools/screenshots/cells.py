"""Turns recorded terminal output into coloured cells, with the terminal emulator pyte."""

import re
from itertools import groupby
from typing import NamedTuple

from rich.style import Style
from rich.text import Text

from tui.tools.screenshots.svg import require_package
from tui.tools.screenshots.terminal_recording import TerminalRecording

FOREGROUND = "#d5dde6"
BACKGROUND = "#0b1017"
# pyte reports the 16 ANSI colours by name, and all others as hex digits. The values are xterm's defaults.
_ANSI_COLOURS = {
    "black": "#000000",
    "red": "#cd0000",
    "green": "#00cd00",
    "brown": "#cdcd00",
    "blue": "#0000ee",
    "magenta": "#cd00cd",
    "cyan": "#00cdcd",
    "white": "#e5e5e5",
    "brightblack": "#7f7f7f",
    "brightred": "#ff0000",
    "brightgreen": "#00ff00",
    "brightbrown": "#ffff00",
    "brightblue": "#5c5cff",
    "brightmagenta": "#ff00ff",
    "bfightmagenta": "#ff00ff",  # pyte misspells this background colour
    "brightcyan": "#00ffff",
    "brightwhite": "#ffffff",
}
_LEGIBLE_RED = "#ff6b6b"  # xterm's red is too dark to read on `BACKGROUND`
# Terminal queries and modes that pyte does not support. None of them has a visible effect.
_UNSUPPORTED_SEQUENCES = re.compile(
    rb"\x1b\[[<>=][0-9;]*[a-zA-Z]|\x1b\[\?[0-9;]*\$p|\x1b[P_][^\x1b]*\x1b\\|\x1b\]1[0-9];[^\x07\x1b]*(?:\x07|\x1b\\)"
)


class Cell(NamedTuple):
    """A character, with its colours as `#rrggbb`. Underline and italics are not kept."""

    letter: str
    foreground: str
    background: str
    is_bold: bool


class CellScreen:
    """The screen of an emulated terminal."""

    def __init__(self, size: tuple[int, int]) -> None:
        pyte = require_package("pyte")
        self._screen = pyte.Screen(*size)
        self._stream = pyte.ByteStream(self._screen)

    def feed(self, output: bytes) -> None:
        """Apply `output`, which must not end within an escape sequence."""
        self._stream.feed(_UNSUPPORTED_SEQUENCES.sub(b"", output))

    def take_changed_rows(self) -> list[int]:
        """Return the numbers of the rows that may have changed since the last call."""
        changed = sorted(self._screen.dirty)
        self._screen.dirty.clear()
        return changed

    def read_row(self, y: int) -> list[Cell]:
        cells = []
        for x in range(self._screen.columns):
            char = self._screen.buffer[y][x]
            fore, back = _to_hex(char.fg, FOREGROUND), _to_hex(char.bg, BACKGROUND)
            if char.reverse:
                fore, back = back, fore
            cells.append(Cell(char.data or " ", fore, back, char.bold))
        return cells


def render_last_screen(recording: TerminalRecording) -> Text:
    """Return the screen at the end of the recording."""
    screen = CellScreen(recording.size)
    screen.feed(b"".join(data for _, data in recording.chunks))
    return Text("\n").join(_style_row(screen.read_row(y)) for y in range(recording.size[1]))


def _style_row(cells: list[Cell]) -> Text:
    runs = groupby(cells, key=lambda cell: Style(color=cell.foreground, bgcolor=cell.background, bold=cell.is_bold))
    return Text.assemble(*(("".join(cell.letter for cell in run), style) for style, run in runs))


def _to_hex(colour: str, default: str) -> str:
    if colour == "default":
        return default
    code = _ANSI_COLOURS.get(colour, f"#{colour}")
    return _LEGIBLE_RED if code == _ANSI_COLOURS["red"] else code
