"""What was dragged over in a pane: from one cell to another, line after line as one reads."""

from __future__ import annotations

from textwrap import dedent
from typing import NamedTuple

from rich.cells import cell_len


class Cell(NamedTuple):
    line: int
    column: int


class Selection(NamedTuple):
    """From `first` to `last`, both included, whichever way the mouse went; `left` and `right` are the pane's own edges."""

    first: Cell
    last: Cell
    left: int
    right: int

    def on(self, line: int) -> tuple[int, int]:
        """(from, to) of the selected cells of a line; an empty stretch where there are none."""
        top, bottom = sorted((self.first, self.last))
        if not top.line <= line <= bottom.line:
            return 0, 0
        return (top.column if line == top.line else self.left), (
            bottom.column + 1 if line == bottom.line else self.right
        )

    def text(self, rows: list[str]) -> str:
        """As it stands on the pane, without what is blank at its ends, and without the pane's own margin before its lines."""
        top, bottom = sorted((self.first, self.last))
        first, *more = [
            _cells(row, *self.on(line)).rstrip() for line, row in enumerate(rows) if top.line <= line <= bottom.line
        ] or [""]
        before = _cells(rows[top.line], self.left, top.column) if top.line < len(rows) else ""
        if before.strip():  # it begins within a line: only those below begin at the margin
            return "\n".join((first, dedent("\n".join(more)))).strip("\n")
        return dedent("\n".join((before + first, *more))).strip("\n")


def _cells(text: str, start: int, end: int) -> str:
    if text.isascii():
        return text[start:end]
    kept = []
    place = 0
    for character in text:
        if start <= place < end:
            kept.append(character)
        place += cell_len(character)
    return "".join(kept)
