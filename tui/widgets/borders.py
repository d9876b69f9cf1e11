"""Prepares rows of styled text for a bordered pane: masks control characters, fits their width and draws the border.

Widths are in terminal cells.
"""

from functools import lru_cache

from rich.cells import cell_len

from cluster.text.plaintext import mask_controls
from tui.state import Row, Span
from tui.widgets.drawing.glyphs import translate_if_ascii
from tui.widgets.drawing.spans import first_cells, width_of

# ASCII forms of the glyphs in borders and key hints. `translate_if_ascii` handles the others.
_BORDER_ASCII_TRANSLATION = str.maketrans("╭╮╰╯╌⇧↑←→", "++++-^^<>")


def to_ascii(text: str) -> str:
    return text if text.isascii() else translate_if_ascii(text.translate(_BORDER_ASCII_TRANSLATION), True)


def make_printable(text: str) -> str:
    """Make control characters visible, and replace undecodable bytes (from file names) that Textual cannot write."""
    return text if text.isprintable() else mask_controls(text).encode(errors="replace").decode()


def make_row_printable(row: Row) -> Row:
    return (
        row
        if "".join([text for text, _ in row]).isprintable()
        else tuple(Span(make_printable(text), style) for text, style in row)
    )


def fill_to_width(row: Row, width: int) -> Row:
    """Pad or truncate a row to exactly `width` cells, so that the right border lines up."""
    missing = width - width_of(row)
    if missing == 0:
        return row
    if missing > 0:
        return (*row, Span(" " * missing))
    kept: list[Span] = []
    left = width
    for text, style in row:
        prefix = first_cells(text, left)
        kept.append(Span(prefix, style))
        left -= cell_len(prefix)
        if prefix != text:
            break
    return (*kept, Span(" " * left))


@lru_cache(maxsize=64)
def border_row(left_corner: str, right_corner: str, title: Row, footer: Row, width: int, style: str) -> Row:
    """Build a top or bottom border: `╭─ title ───── footer ─╮`."""
    available = width - 8
    title = _clip_with_ellipsis(make_row_printable(title), available)
    footer = _clip_with_ellipsis(make_row_printable(footer), available - width_of(title))
    before: Row = (Span("─ ", style), *title, Span(" ", style)) if title else (Span("──", style),)
    after: Row = (Span(" ", style), *footer, Span(" ─", style)) if footer else (Span("──", style),)
    line = width - 2 - width_of(before) - width_of(after)
    return (Span(left_corner, style), *before, Span("─" * max(0, line), style), *after, Span(right_corner, style))


def _clip_with_ellipsis(row: Row, max_width: int) -> Row:
    """Truncate a row with an ellipsis, so that a partial value is not mistaken for a complete one."""
    if width_of(row) <= max_width or max_width < 1:
        return row if max_width > 0 else ()
    return (*fill_to_width(row, max_width - 1), Span("…", "dim"))
