"""A pane of rows: gets rows, paints those that changed.

Law 1: a row is its own key: equal rows are never painted twice, wherever they stand, and all that changed go to the screen in one refresh.
Law 2: styles are looked up once per theme and name; nothing is parsed while painting.
Law 3: the pane knows nothing of clusters: it says which row and which word were clicked, and others know what that means.
Law 4: whatever the rows hold, the terminal gets signs to be seen, and no orders.
Law 5: a pane has no border, padding or opacity of Textual's, so that its lines are written as they are.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from functools import lru_cache
from itertools import zip_longest
from typing import Self

from rich.cells import cell_len
from rich.console import Console
from rich.segment import Segment
from rich.style import Style
from textual import events
from textual.filter import ANSIToTruecolor, LineFilter
from textual.geometry import Offset, Region, Size
from textual.message import Message
from textual.strip import Strip
from textual.widget import Widget

from cluster.text.plaintext import seen
from tui.state import Row
from tui.widgets.drawing.glyphs import plain
from tui.widgets.selection import Cell, Selection
from tui.widgets.themes import ThemeStyles

BLANK: Row = ()
MARKED = Style(reverse=True)
STRIPS_MAX = 500  # some screenfuls: a row that moves is not painted again


class RowPane(Widget):
    """`framed`: with a border and a title in it. `cells` × `lines` is the room inside."""

    ALLOW_SELECT = False
    can_focus = False

    class Clicked(Message):
        """The text of the row that was clicked, and where in it."""

        def __init__(self, pane: str, text: str, column: int, line: int, times: int) -> None:
            super().__init__()
            self.pane = pane
            self.text = text
            self.column = column
            self.line = line
            self.times = times

    class Resized(Message):
        """The pane has another size now: it wants rows."""

    class Wheeled(Message):
        """The wheel turned over a pane: so many lines back (negative: on)."""

        def __init__(self, pane: str, lines: int) -> None:
            super().__init__()
            self.pane = pane
            self.lines = lines

    class Selected(Message):
        """The text that was dragged over."""

        def __init__(self, text: str) -> None:
            super().__init__()
            self.text = text

    def __init__(self, pane: str, sheet: ThemeStyles, *, framed: bool = False, classes: str = "") -> None:
        super().__init__(id=pane, classes=f"{'framed ' if framed else ''}{classes}".strip())
        self.pane = pane
        self.framed = framed
        self._sheet = sheet
        self._rows: list[Row] = []
        # Only ASCII goes to the terminal, whatever the rows hold.
        self.plain = False
        self._framed: dict[Row, Row] = {}  # the rows as they were given, and in their frame
        self._frame_key: tuple[int, str] = (0, "")
        self._shown_at: Size | None = None  # how large it was when it was given its rows
        self._strips: dict[tuple[Row, tuple[int, int]], Strip] = {}  # by row, and what of it is marked
        self._written: dict[Row, str] = {}  # rows in their frame, as the terminal gets them
        self._drag_start: Cell | None = None  # where the button went down, while it is down
        self._selection: Selection | None = None

    @property
    def cells(self) -> int:
        """Width of the room for rows."""
        return max(0, self.outer_size.width - (2 if self.framed else 0))

    @property
    def lines_free(self) -> int:
        """Height of the room for rows."""
        return max(0, self.outer_size.height - (2 if self.framed else 0))

    def frame(self, framed: bool) -> None:
        """With a frame from now on, or without."""
        if framed != self.framed:
            self.framed = framed
            self._framed = {}
            self.refresh()

    @property
    def fits(self) -> bool:
        """It has rows for its present size."""
        return self._shown_at == self.outer_size

    def restyle(self, sheet: ThemeStyles) -> None:
        """Another theme: everything is painted anew."""
        self._sheet = sheet
        self.refresh()

    def show(self, rows: Sequence[Row], head: Row = BLANK, foot: Row = BLANK, lit: bool = False) -> int:
        """What the pane holds from now on; returns how many lines are painted again.

        `head` and `foot` stand in the border, `lit` is the border of the chosen pane.
        """
        if self._drag_start is not None and self._selection is not None:
            return 0  # what is being dragged over stays where it is
        self._shown_at = self.outer_size
        kept = list(rows[: self.lines_free])
        lines = list(map(_legible, kept)) if not self.framed else self._in_frame(kept, head, foot, lit)
        width = self.outer_size.width
        old = self._rows
        self._rows = lines
        changed = [y for y, (new, was) in enumerate(zip_longest(lines, old)) if new != was]
        if self._selection is not None and any(self._selection.on(y) != (0, 0) for y in changed):
            self.deselect()  # what was marked is not there any more
        if changed and width:
            self.refresh(*_regions(changed, width))
        return len(changed)

    def _in_frame(self, rows: list[Row], head: Row, foot: Row, lit: bool) -> list[Row]:
        """The frame's lines are rows too, so that a title that changes costs one line."""
        style = "frame.lit" if lit else "frame"
        edge = ("│", style)
        width = self.outer_size.width
        room = self.lines_free
        cells = self.cells
        if width < 2 or self.outer_size.height < 2:
            return rows
        rows += [BLANK] * (room - len(rows))
        key = (width, style)
        known = self._framed if key == self._frame_key else {}
        self._framed = {row: known.get(row) or (edge, *_fill_to_width(_legible(row), cells), edge) for row in rows}
        self._frame_key = key
        body = [self._framed[row] for row in rows]
        return [_border_row("╭", "╮", head, (), width, style), *body, _border_row("╰", "╯", (), foot, width, style)]

    def refresh(self, *regions: Region, repaint: bool = True, layout: bool = False, recompose: bool = False) -> Self:
        if not regions or len(self._strips) + len(self._written) > STRIPS_MAX:
            self._strips.clear()
            self._written.clear()
        return super().refresh(*regions, repaint=repaint, layout=layout, recompose=recompose)

    def render_lines(self, crop: Region) -> list[Strip]:
        """Law 5: Textual's own way draws a box around every line, and costs more than the lines."""
        strips = self.strips(crop.line_range)
        return (
            strips
            if crop.column_span == (0, self.outer_size.width)
            else [strip.crop(*crop.column_span) for strip in strips]
        )

    def strips(self, lines: Collection[int]) -> list[Strip]:
        """Whole lines as they go to the screen."""
        width = self.outer_size.width
        keys = [(self._rows[y] if y < len(self._rows) else BLANK, self._marked(y)) for y in lines]
        missing = {
            key: y
            for key, y in zip(keys, lines, strict=True)
            if key not in self._strips or self._strips[key].cell_length != width
        }
        if missing:
            filters = self._colour_filters()
            for key, y in missing.items():
                strip = self.render_line(y)
                for line_filter in filters:
                    strip = strip.apply_filter(line_filter, self.background_colors[1])
                self._strips[key] = strip
        return [self._strips[key] for key in keys]

    def _colour_filters(self) -> list[LineFilter]:
        """Every colour of ours is a true one already."""
        return [each for each in self.get_line_filters() if not isinstance(each, ANSIToTruecolor)]

    def written(self, lines: Collection[int], console: Console) -> list[str]:
        """Whole lines as the terminal gets them. Most are rows in a frame, and need no strip to be made for them."""
        if not self.framed or self.plain or self._selection is not None or self._colour_filters():
            return [strip.render(console) for strip in self.strips(lines)]
        texts = []
        for y in lines:
            if not 0 < y < len(self._rows) - 1:
                texts.append(self.strips((y,))[0].render(console))
                continue
            row = self._rows[y]
            text = self._written.get(row)
            if text is None:
                text = self._written[row] = self._sheet.written(row, console)
            texts.append(text)
        return texts

    def _marked(self, y: int) -> tuple[int, int]:
        """(from, to) of the cells of a line that are dragged over."""
        return self._selection.on(y) if self._selection is not None else (0, 0)

    def render_line(self, y: int) -> Strip:
        sheet = self._sheet
        width = self.outer_size.width
        if y >= len(self._rows):
            return Strip.blank(width, sheet.base)
        row = self._rows[y] if not self.plain else tuple((_ascii(text), name) for text, name in self._rows[y])
        segments = [Segment(text, sheet.style_of(text, name)) for text, name in row]
        whole = self.framed and 0 < y < len(self._rows) - 1  # its frame stands on both sides
        strip = Strip(segments, width) if whole else Strip(segments).adjust_cell_length(width, sheet.base)
        start, end = self._marked(y)
        if start == end:
            return strip
        return Strip.join((strip.crop(0, start), strip.crop(start, end).apply_style(MARKED), strip.crop(end, width)))

    def text_rows(self) -> list[str]:
        """What stands on the pane, without styles."""
        rows = ["".join(text for text, _ in row) for row in self._rows]
        return [_ascii(row) for row in rows] if self.plain else rows

    def chosen_cell(self) -> Offset | None:
        """Where on the screen the caret or the chosen row begins."""
        for y, row in enumerate(self._rows):
            x = 0
            for text, style in row:
                if style.endswith("caret") or (style.endswith("cursor") and not text.isspace()):
                    return self.region.offset + Offset(x, y)
                x += len(text)
        return None

    def on_resize(self) -> None:
        self.post_message(self.Resized())

    # ---- dragging over text, without the frame ----------------------------------------------------------------------

    def _cell(self, event: events.MouseEvent) -> Cell:
        edge = int(self.framed)
        line = min(max(event.y, edge), max(edge, self.outer_size.height - 1 - edge))
        return Cell(line, min(max(event.x, edge), max(edge, self.outer_size.width - 1 - edge)))

    def on_mouse_down(self, event: events.MouseDown) -> None:
        self.deselect()
        if event.button == 1:
            self._drag_start = self._cell(event)
            self.capture_mouse()

    def on_mouse_move(self, event: events.MouseMove) -> None:
        if self._drag_start is not None and (self._selection is not None or self._cell(event) != self._drag_start):
            self._selection = Selection(
                self._drag_start, self._cell(event), int(self.framed), self.outer_size.width - int(self.framed)
            )
            self.refresh()

    def on_mouse_up(self, event: events.MouseUp) -> None:
        self.release_mouse()
        self._drag_start = None
        if self._selection is not None:
            self.post_message(self.Selected(self._selection.text(self.text_rows())))
            self.post_message(self.Resized())  # it has missed some rows

    def deselect(self) -> None:
        """Nothing is marked any more."""
        if self._selection is not None:
            self._selection = None
            self.refresh()

    def on_click(self, event: events.Click) -> None:
        if self._selection is None and event.y < len(self._rows):
            self.post_message(self.Clicked(self.pane, self.text_rows()[event.y], event.x, event.y, event.chain))

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        event.stop()
        self.post_message(self.Wheeled(self.pane, 3))

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        event.stop()
        self.post_message(self.Wheeled(self.pane, -3))


def _regions(lines: Sequence[int], width: int) -> Iterator[Region]:
    """Lines that follow each other are one region: Textual goes through them one by one, several times."""
    first = 0
    for place, y in enumerate(lines):
        if place + 1 == len(lines) or lines[place + 1] != y + 1:
            yield Region(0, lines[first], width, y + 1 - lines[first])
            first = place + 1


# Corners and ticks that only frames have; the panes' own signs are translated by their alphabet.
_EDGES = str.maketrans("╭╮╰╯╌⇧↑←→", "++++-^^<>")


def _ascii(text: str) -> str:
    return text if text.isascii() else plain(text.translate(_EDGES), True)


def legible(text: str) -> str:
    """Law 4. The name of a file may hold bytes that are no text: Textual could not write them."""
    return text if text.isprintable() else seen(text).encode(errors="replace").decode()


def _legible(row: Row) -> Row:
    return (
        row
        if "".join([text for text, _ in row]).isprintable()
        else tuple((legible(text), style) for text, style in row)
    )


def width_of(row: Row) -> int:
    """Cells that a row takes."""
    return sum([len(text) if text.isascii() else cell_len(text) for text, _ in row])


def _fill_to_width(row: Row, width: int) -> Row:
    """The row, exactly `width` cells wide: a frame's right edge must stand under itself."""
    missing = width - width_of(row)
    if missing == 0:
        return row
    if missing > 0:
        return (*row, (" " * missing, ""))
    kept: list[tuple[str, str]] = []
    left = width
    for text, style in row:
        cut = text[:left]
        while cell_len(cut) > left:
            cut = cut[:-1]
        kept.append((cut, style))
        left -= cell_len(cut)
        if cut != text:
            break
    return (*kept, (" " * left, ""))


@lru_cache(maxsize=64)
def _border_row(left: str, right: str, head: Row, foot: Row, width: int, style: str) -> Row:
    """`╭─ head ───── foot ─╮`."""
    room = width - 8
    head, foot = _clipped(head, room), _clipped(foot, room - width_of(head))
    before: Row = (("─ ", style), *head, (" ", style)) if head else (("──", style),)
    after: Row = ((" ", style), *foot, (" ─", style)) if foot else (("──", style),)
    line = width - 2 - width_of(before) - width_of(after)
    return ((left, style), *before, ("─" * max(0, line), style), *after, (right, style))


def _clipped(row: Row, room: int) -> Row:
    """What is missing shows as an ellipsis: half a toggle's value would be another one."""
    if width_of(row) <= room or room < 1:
        return row if room > 0 else ()
    return (*_fill_to_width(row, room - 1), ("…", "dim"))
