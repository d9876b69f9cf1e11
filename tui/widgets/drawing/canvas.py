"""`Canvas`: a grid of cells that can be drawn in any order and then converted to rows."""

from functools import lru_cache

from rich.cells import cell_len

from tui.state import Row, Span

Point = tuple[int, int]  # x, y


@lru_cache(maxsize=1024)  # an animation draws the same glyphs and labels in every frame
def _split_into_cells(text: str) -> list[str]:
    """Return the text of each cell. A wide character is followed by an empty cell, and an accent joins its letter."""
    cells: list[str] = []
    for character in text:
        if width := cell_len(character):
            cells += [character, *[""] * (width - 1)]
        elif cells:
            cells[-1] += character
    return cells


class Canvas:
    """A grid of styled characters. `put` overwrites cells."""

    def __init__(self, width: int, height: int) -> None:
        self.width = width
        self.height = height
        self._cells: list[dict[int, Span]] = [{} for _ in range(height)]

    def put(self, x: int, y: int, text: str, style: str) -> None:
        """Write text from (x, y). Characters outside the canvas are dropped."""
        if 0 <= y < self.height:
            for offset, character in enumerate(text if text.isascii() else _split_into_cells(text)):
                if 0 <= x + offset < self.width:
                    self._cells[y][x + offset] = Span(character, style)

    def put_cell(self, cell: Point, character: str, style: str) -> None:
        """Write one narrow character, several times faster than `put`."""
        x, y = cell
        if 0 <= x < self.width and 0 <= y < self.height:
            self._cells[y][x] = Span(character, style)

    def is_blank(self, x: int, y: int, length: int) -> bool:
        """Return whether nothing has been drawn in `length` cells from (x, y)."""
        return not any(x + offset in self._cells[y] for offset in range(length))

    def style_at(self, x: int, y: int) -> str | None:
        """Return the style of a cell, or None if nothing has been drawn in it."""
        return self._cells[y][x].style if x in self._cells[y] else None

    def character_at(self, x: int, y: int) -> str:
        return self._cells[y].get(x, Span(" "))[0]

    def overlay_style(self, x: int, y: int, length: int, style: str) -> None:
        """Layer `style` over `length` cells from (x, y), including empty ones."""
        cells = self._cells[y]
        for column in range(max(0, x), min(self.width, x + length)):
            character, old_style = cells.get(column, Span(" "))
            cells[column] = Span(character, f"{old_style}+{style}" if old_style else style)

    def to_rows(self) -> list[Row]:
        """Convert the grid to rows, merging adjacent cells of the same style."""
        return [self._to_row(cells) for cells in self._cells]

    def _to_row(self, cells: dict[int, Span]) -> Row:
        spans: list[Span] = []
        text = ""
        style = ""
        end = 0
        for x in sorted(cells):
            character, cell_style = cells[x]
            gap = " " * (x - end)
            if cell_style != style or gap:
                if text:
                    spans.append(Span(text, style))
                if gap:
                    spans.append(Span(gap))
                text = ""
                style = cell_style
            text = text + character
            end = x + 1
        return (*spans, Span(text, style)) if text else tuple(spans)
