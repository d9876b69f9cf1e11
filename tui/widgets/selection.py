"""A mouse selection of text in a pane, which runs from one cell to another in reading order."""

from textwrap import dedent
from typing import NamedTuple

from rich.cells import cell_len


class CellPosition(NamedTuple):
    """A position in a pane. Cells sort in reading order."""

    line: int
    column: int


class Selection(NamedTuple):
    """The cells from `first` to `last` inclusive. `last` may come before `first`.

    A fully selected line extends from column `left` up to, but not including, column `right`.
    """

    first: CellPosition
    last: CellPosition
    left: int
    right: int

    def columns_on_line(self, line: int) -> tuple[int, int]:
        """Return the start and end column of the selection on `line`, or (0, 0) if it has none."""
        top, bottom = sorted((self.first, self.last))
        if not top.line <= line <= bottom.line:
            return 0, 0
        start = top.column if line == top.line else self.left
        end = bottom.column + 1 if line == bottom.line else self.right
        return start, end

    def text(self, rows: list[str]) -> str:
        """Return the selected text, without trailing spaces and common indentation."""
        top, bottom = sorted((self.first, self.last))
        first, *more = [
            _slice_by_columns(row, *self.columns_on_line(line)).rstrip()
            for line, row in enumerate(rows)
            if top.line <= line <= bottom.line
        ] or [""]
        before = _slice_by_columns(rows[top.line], self.left, top.column) if top.line < len(rows) else ""
        if before.strip():  # the selection starts mid-line, so dedent only the following lines
            return "\n".join((first, dedent("\n".join(more)))).strip("\n")
        return dedent("\n".join((before + first, *more))).strip("\n")


def _slice_by_columns(text: str, start: int, end: int) -> str:
    if text.isascii():
        return text[start:end]
    kept = []
    column = 0
    for character in text:
        if start <= column < end:
            kept.append(character)
        column += cell_len(character)
    return "".join(kept)
