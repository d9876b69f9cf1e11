"""`RowPane`: the widget that displays rows of styled text and repaints only those that changed.

The caller passes all rows to `show` for each frame. Each row fills one *line* of the pane, and is rendered into a
`Strip`, Textual's type for a rendered line. Strips are cached by row content, so a row that only moves is not rendered
again.

Invariants:
- The pane knows nothing about clusters. It reports where the user clicked, and the app interprets that.
- Control characters in a row never reach the terminal.
- The pane draws its own border, and uses none of Textual's borders, padding or opacity. Its lines can therefore be
  handed to the compositor without further processing.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import zip_longest
from typing import Self

from rich.segment import Segment
from rich.style import Style
from textual import events
from textual.filter import ANSIToTruecolor, LineFilter
from textual.geometry import Offset, Region, Size
from textual.message import Message
from textual.strip import Strip
from textual.widget import Widget

from tui.state import Row, Span
from tui.widgets.borders import border_row, fill_to_width, make_row_printable, to_ascii
from tui.widgets.control_filter import ControlFilter
from tui.widgets.selection import CellPosition, Selection
from tui.widgets.themes import ThemeStyles

BLANK_ROW: Row = ()
SELECTION_STYLE = Style(reverse=True)
CACHED_STRIPS_MAX = 500  # the size of the line cache: several screenfuls


class RowPane(Widget):
    """Displays rows, with a titled border if `framed`. The content area is `content_width` by `content_height`.

    `pane` is the name that the widget's messages carry, and `theme_styles` resolves the style names in its rows.
    """

    ALLOW_SELECT = False
    can_focus = False

    class Clicked(Message):
        """A click, with the text of the row and the position in the pane. `click_count` is 2 for a double click."""

        def __init__(self, pane: str, text: str, column: int, line: int, click_count: int) -> None:
            super().__init__()
            self.pane = pane
            self.text = text
            self.column = column
            self.line = line
            self.click_count = click_count

    class Resized(Message):
        """The pane needs new rows, usually because its size changed."""

    class Wheeled(Message):
        """The mouse wheel scrolled up by `lines` (down if negative)."""

        def __init__(self, pane: str, lines: int) -> None:
            super().__init__()
            self.pane = pane
            self.lines = lines

    class Selected(Message):
        """The user selected `text` with the mouse."""

        def __init__(self, text: str) -> None:
            super().__init__()
            self.text = text

    def __init__(self, pane: str, theme_styles: ThemeStyles, *, framed: bool = False, classes: str = "") -> None:
        super().__init__(id=pane, classes=f"{'framed ' if framed else ''}{classes}".strip())
        self.pane = pane
        self.framed = framed
        self.has_rule = False  # whether a pane without a border has a line with its title on top
        self._theme_styles = theme_styles
        self._rows: list[Row] = []
        # Whether to translate glyphs to ASCII.
        self.ascii_only = False
        self._framed_rows: dict[Row, Row] = {}  # each row with its side borders added
        self._frame_key: tuple[int, str] = (0, "")
        self._shown_size: Size | None = None  # the pane's size at the last `show`
        self._strips: dict[tuple[Row, tuple[int, int]], Strip] = {}  # by row and selected columns
        self._drag_start: CellPosition | None = None  # set while the mouse button is down
        self._selection: Selection | None = None

    @property
    def content_width(self) -> int:
        return max(0, self.outer_size.width - (2 if self.framed else 0))

    @property
    def content_height(self) -> int:
        return max(0, self.outer_size.height - (2 if self.framed else int(self.has_rule)))

    def set_framed(self, framed: bool, *, has_rule: bool = False) -> None:
        """Turn the border on or off."""
        if (framed, has_rule) != (self.framed, self.has_rule):
            self.framed = framed
            self.has_rule = has_rule
            self._framed_rows = {}
            self.refresh()

    @property
    def is_up_to_date(self) -> bool:
        """Whether the rows were computed for the current size."""
        return self._shown_size == self.outer_size

    def restyle(self, theme_styles: ThemeStyles) -> None:
        """Apply a new theme and repaint everything."""
        self._theme_styles = theme_styles
        self.refresh()

    def show(
        self, rows: Sequence[Row], title: Row = BLANK_ROW, footer: Row = BLANK_ROW, is_focused: bool = False
    ) -> int:
        """Replace the pane's rows, and return the number of changed lines.

        `title` and `footer` go into the top and bottom border. `is_focused` highlights the border of the focused pane.
        """
        if self._drag_start is not None and self._selection is not None:
            return 0  # keep the content still during a mouse selection
        self._shown_size = self.outer_size
        kept = list(rows[: self.content_height])
        lines = (
            list(map(make_row_printable, kept))
            if not self.framed
            else self._add_border(kept, title, footer, is_focused)
        )
        width = self.outer_size.width
        if self.has_rule:
            lines.insert(0, border_row(" ", " ", title, footer, width, "frame.lit" if is_focused else "frame"))
        old = self._rows
        self._rows = lines
        changed = [y for y, (new, previous) in enumerate(zip_longest(lines, old)) if new != previous]
        if self._selection is not None and any(self._selection.columns_on_line(y) != (0, 0) for y in changed):
            self.deselect()  # the selected text has changed
        # Request at most one refresh from Textual, however many lines have changed.
        if changed and width:
            self.refresh(*_merge_into_regions(changed, width))
        return len(changed)

    def _add_border(self, rows: list[Row], title: Row, footer: Row, is_focused: bool) -> list[Row]:
        style = "frame.lit" if is_focused else "frame"
        edge = Span("│", style)
        width = self.outer_size.width
        available = self.content_height
        content_width = self.content_width
        if width < 2 or self.outer_size.height < 2:
            return list(map(make_row_printable, rows))
        rows += [BLANK_ROW] * (available - len(rows))
        key = (width, style)
        cache = self._framed_rows if key == self._frame_key else {}
        self._framed_rows = {
            row: cache.get(row) or (edge, *fill_to_width(make_row_printable(row), content_width), edge) for row in rows
        }
        self._frame_key = key
        body = [self._framed_rows[row] for row in rows]
        # The top and the bottom are ordinary rows, so a new title repaints only one line.
        return [border_row("╭", "╮", title, (), width, style), *body, border_row("╰", "╯", (), footer, width, style)]

    def refresh(self, *regions: Region, repaint: bool = True, layout: bool = False, recompose: bool = False) -> Self:
        if not regions or len(self._strips) > CACHED_STRIPS_MAX:
            self._strips.clear()
        return super().refresh(*regions, repaint=repaint, layout=layout, recompose=recompose)

    def render_lines(self, crop: Region) -> list[Strip]:
        """Render the region `crop`. Skip Textual's border and padding pass, which costs more than the rendering."""
        strips = self.render_strips(crop.line_range)
        return (
            strips
            if crop.column_span == (0, self.outer_size.width)
            else [strip.crop(*crop.column_span) for strip in strips]
        )

    def render_strips(self, lines: Collection[int]) -> list[Strip]:
        """Render whole lines as strips, using the cache."""
        width = self.outer_size.width
        keys = [(self._rows[y] if y < len(self._rows) else BLANK_ROW, self._selected_columns(y)) for y in lines]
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
        """Return the line filters that a pane needs. Its colours are already RGB, and its rows are already masked."""
        return [each for each in self.get_line_filters() if not isinstance(each, ANSIToTruecolor | ControlFilter)]

    def _selected_columns(self, y: int) -> tuple[int, int]:
        """Return the start and end column of the selection on line `y`."""
        return self._selection.columns_on_line(y) if self._selection is not None else (0, 0)

    def render_line(self, y: int) -> Strip:
        theme_styles = self._theme_styles
        width = self.outer_size.width
        if y >= len(self._rows):
            return Strip.blank(width, theme_styles.base)
        row = self._rows[y] if not self.ascii_only else tuple((to_ascii(text), name) for text, name in self._rows[y])
        segments = [Segment(text, theme_styles.style_for_span(text, name)) for text, name in row]
        is_padded = self.framed and 0 < y < len(self._rows) - 1  # already padded to the full width
        strip = Strip(segments, width) if is_padded else Strip(segments).adjust_cell_length(width, theme_styles.base)
        start, end = self._selected_columns(y)
        if start == end:
            return strip
        return Strip.join(
            (strip.crop(0, start), strip.crop(start, end).apply_style(SELECTION_STYLE), strip.crop(end, width))
        )

    def text_rows(self) -> list[str]:
        """Return the displayed lines without styles."""
        rows = ["".join(text for text, _ in row) for row in self._rows]
        return [to_ascii(row) for row in rows] if self.ascii_only else rows

    def cursor_position(self) -> Offset | None:
        """Return the screen position of the caret or of the selected row, if there is one."""
        for y, row in enumerate(self._rows):
            x = 0
            for text, style in row:
                if style.endswith("caret") or (style.endswith(("cursor", "selected")) and not text.isspace()):
                    return self.region.offset + Offset(x, y)
                x += len(text)
        return None

    def on_resize(self) -> None:
        self.post_message(self.Resized())

    # ---- mouse input ------------------------------------------------------------------------------------------------

    def _position_of(self, event: events.MouseEvent) -> CellPosition:
        edge = int(self.framed)
        line = min(max(event.y, edge), max(edge, self.outer_size.height - 1 - edge))
        return CellPosition(line, min(max(event.x, edge), max(edge, self.outer_size.width - 1 - edge)))

    def on_mouse_down(self, event: events.MouseDown) -> None:
        self.deselect()
        if event.button == 1:
            self._drag_start = self._position_of(event)
            self.capture_mouse()

    def on_mouse_move(self, event: events.MouseMove) -> None:
        if self._drag_start is not None and (
            self._selection is not None or self._position_of(event) != self._drag_start
        ):
            self._selection = Selection(
                self._drag_start, self._position_of(event), int(self.framed), self.outer_size.width - int(self.framed)
            )
            self.refresh()

    def on_mouse_up(self, event: events.MouseUp) -> None:
        self.release_mouse()
        self._drag_start = None
        if self._selection is not None:
            self.post_message(self.Selected(self._selection.text(self.text_rows())))
            self.post_message(self.Resized())  # updates were skipped during the drag

    def deselect(self) -> None:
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


def _merge_into_regions(lines: Sequence[int], width: int) -> Iterator[Region]:
    """Merge adjacent lines into regions, because Textual iterates over the regions several times."""
    first = 0
    for index, y in enumerate(lines):
        if index + 1 == len(lines) or lines[index + 1] != y + 1:
            yield Region(0, lines[first], width, y + 1 - lines[first])
            first = index + 1
