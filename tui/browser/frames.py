"""`Frame`, the content of a screen at one moment, and the JSON encoding in which it is sent to a browser.

Each line is encoded as a list of *runs*. A run is a piece of text in one style: `[text, foreground, background,
attributes]`. For example, `["n1", 255, -1, 1]` is "n1" in bold blue on the default background. Colours are 0xRRGGBB.

The browser has no Unicode width tables, and assumes one cell per code point. A wide or combined character therefore
gets its own run with a fifth element: its width in cells.
"""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Final, NamedTuple

import msgspec
from rich.cells import cell_len
from rich.color import Color
from rich.segment import Segment
from rich.style import Style

from tui.state import Row
from tui.widgets.themes import ThemeStyles

# In a run, stands for the frame's default foreground or background.
DEFAULT_COLOUR: Final = -1
# The bits of a run's attributes, from the lowest.
ATTRIBUTES: Final = ("bold", "dim", "italic", "underline", "strike", "reverse")

Span = Segment | tuple[str, Style | None]
_EncodedStyle = tuple[int, int, int]


class Frame(NamedTuple):
    """The content of a screen.

    Attributes:
        columns: The width in cells. Shorter lines are padded with the background colour.
        lines: The spans of each line: `(text, style)` pairs, Rich segments, or a Textual `Strip`.
        foreground: The default text colour, as 0xRRGGBB.
        background: The default background colour, which also fills the page around the screen.
    """

    columns: int
    lines: Sequence[Iterable[Span]]
    foreground: int = 0xE0E0E0
    background: int = 0x121212


def build_frame(rows: Iterable[Row], columns: int, styles: ThemeStyles) -> Frame:
    """Apply a theme to the rows of panes."""
    lines = [[(text, styles.style_for_span(text, name)) for text, name in row] for row in rows]
    return Frame(columns, lines, _encode_colour(styles.base.color), _encode_colour(styles.base.bgcolor))


def encode_row(spans: Iterable[Span]) -> bytes:
    """Encode one line as a JSON list of runs. Adjacent spans of the same style are merged."""
    merged: list[tuple[str, _EncodedStyle]] = []
    for span in spans:
        style = _encode_style(span[1])
        if merged and merged[-1][1] == style:
            merged[-1] = (merged[-1][0] + span[0], style)
        elif span[0]:
            merged.append((span[0], style))
    runs: list[tuple[str | int, ...]] = []
    for text, style in merged:
        if text.isascii() or all(map(_fills_one_cell, set(text))):
            runs.append((text, *style))
        else:
            runs += _split_by_width(text, style)
    return msgspec.json.encode(runs)


def encode_update(frame: Frame, rows: Iterable[tuple[int, bytes]]) -> bytes:
    """Encode the message that updates a browser's screen to `frame`.

    `rows` holds the lines to replace, as pairs of a line number and the result of `encode_row`.
    """
    changed = b",".join([b"[%d,%b]" % row for row in rows])
    return b'{"type":"frame","columns":%d,"rows":%d,"foreground":%d,"background":%d,"changed":[%b]}' % (
        frame.columns,
        len(frame.lines),
        frame.foreground,
        frame.background,
        changed,
    )


def _split_by_width(text: str, style: _EncodedStyle) -> list[tuple[str | int, ...]]:
    """Split text into runs, giving each wide or combined character its own run."""
    text = text.encode(errors="replace").decode()  # JSON cannot contain the lone surrogates of undecodable file names
    runs: list[tuple[str | int, ...]] = []
    for is_narrow, graphemes in groupby(_split_graphemes(text), lambda each: len(each) == 1 == cell_len(each)):
        if is_narrow:
            runs.append(("".join(graphemes), *style))
        else:
            runs += [(grapheme, *style, cell_len(grapheme)) for grapheme in graphemes]
    return runs


def _split_graphemes(text: str) -> list[str]:
    """Split text into characters, each with the zero-width code points and joined emoji that follow it."""
    graphemes: list[str] = []
    for character in text:
        if graphemes and (cell_len(character) == 0 or graphemes[-1].endswith("\N{ZERO WIDTH JOINER}")):
            graphemes[-1] += character
        else:
            graphemes.append(character)
    return graphemes


@lru_cache(maxsize=4096)
def _fills_one_cell(character: str) -> bool:
    return character.isprintable() and cell_len(character) == 1


@lru_cache(maxsize=4096)
def _encode_style(style: Style | None) -> _EncodedStyle:
    if style is None:
        return DEFAULT_COLOUR, DEFAULT_COLOUR, 0
    attributes = sum(1 << bit for bit, name in enumerate(ATTRIBUTES) if getattr(style, name))
    return _encode_colour(style.color), _encode_colour(style.bgcolor), attributes


def _encode_colour(colour: Color | None) -> int:
    if colour is None or colour.is_default:
        return DEFAULT_COLOUR
    return int.from_bytes(colour.get_truecolor())
