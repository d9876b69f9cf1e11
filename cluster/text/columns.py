"""Aligns the cells of a plain-text table."""

from collections.abc import Callable, Sequence


def align_columns(
    rows: Sequence[Sequence[str]], sides: str = "<", *, indent: str = "", width_of: Callable[[str], int] = len
) -> list[str]:
    """Return one line per row, with two spaces between columns.

    `sides` has "<" for a left-aligned column and ">" for a right-aligned one. Its last character also applies to all
    further columns. `width_of` measures a cell on the screen.
    """
    widths = [max(map(width_of, column)) for column in zip(*rows, strict=True)]
    sides = sides.ljust(len(widths), sides[-1])
    lines = []
    for row in rows:
        cells = []
        for cell, side, width in zip(row, sides, widths, strict=False):
            padding = " " * (width - width_of(cell))
            cells.append(cell + padding if side == "<" else padding + cell)
        lines.append((indent + "  ".join(cells)).rstrip())
    return lines
