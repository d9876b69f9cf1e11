"""A grid with one large colored cell per row, for showing many nodes converge.

Invariants:
- Color is never the only signal: each cell has a name and a glyph or value.
- All cells have the largest size at which all fit. They are ordered by name, identically on both sides.
- The cell of a paused or dead process shows only that state.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from scenarios.watch.differences import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import process_glyph, state_of
from tui.modes.incidents.panes.values import glyph_and_style
from tui.state import Span, UiState

FILLED = "+caret"  # style modifier: use the color as the background
WIDEST = 12
ROOMY = 7  # text width from which a cell gets a leading space
# Pairs of cell height and minimum width. In a three-line cell, the last line is the gap.
SHAPES = ((3, 9), (2, 7), (1, 0))


class Layout(msgspec.Struct, frozen=True):
    """The number of cells per line, and the size of a cell including its gaps."""

    across: int  # cells per line
    wide: int  # cell width
    tall: int  # cell height


def layout(names: Sequence[str], width: int, room: int) -> Layout | None:
    """Return the largest layout that fits below a title line, or None if a name and glyph per cell do not fit."""
    min_width = max(map(len, names), default=0) + 2
    for tall, from_wide in SHAPES:
        for wide in range(WIDEST, max(min_width, from_wide) - 1, -1):
            across = (width - 1) // wide
            if across and (line_count := -(-len(names) // across)) * tall <= room - 1:
                return Layout(-(-len(names) // line_count), wide, tall) if line_count else None
    return None


def names_of(both: Sequence[RunView]) -> list[str]:
    return sorted({name for side_run in both for name in side_run.rows}, key=lambda name: (len(name), name))


def rows(run: RunView, both: Sequence[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    """Render the title and the grid, aligned across the runs in `both`. `layout` must not be None."""
    names = names_of(both)
    plan = layout(names, width, room)
    assert plan is not None
    correct = sum(glyph_and_style(run, name, 0)[1] == "good" for name in names)
    lines: list[list[Span]] = [[(f" {run.view.column[0].title} ", "axis"), _correct_count(correct, len(names))]]
    for at in range(0, len(names), plan.across):
        block: list[list[Span]] = [[(" ", "")] for _ in range(plan.tall)]
        for name in names[at : at + plan.across]:
            text, style = _cell(run, name, ui, plan.wide - 1)
            for number, line in enumerate(block):
                gap = number == 2
                line += [((text if not number else "").ljust(plan.wide - 1), "" if gap else style), (" ", "")]
        lines += block
    return lines


def _correct_count(correct: int, number: int) -> Span:
    """Count the correct rows. Use the check mark and its color only if all are correct."""
    return (f"{number} of {number} ✓", "good") if correct == number else (f"{correct} of {number}", "title")


def _cell(run: RunView, name: str, ui: UiState, width: int) -> Span:
    process = run.processes.get(name)
    if process is not None and state_of(process, run) in ("gone", "paused"):
        shape, like = process_glyph(process, run, ascii=ui.ascii)
        return _cell_text(name, shape, width), like
    glyph, style = glyph_and_style(run, name, 0)
    cell = run.rows.get(name, {}).get(0)
    value = format_cell(cell.value) if cell is not None else ""
    if not value:
        return _cell_text(name, "·", width), "faint"
    return _cell_text(name, "✓" if style == "good" else value, width, glyph or "…"), style + FILLED if style else "text"


def _cell_text(name: str, value: str, width: int, glyph: str = "") -> str:
    """Label a cell with its value if it fits, or else its glyph. An unspaced digit would look like part of the name."""
    short = glyph or value
    label = next((text for text in (f"{name} {value}", f"{name} {short}") if len(text) <= width), f"{name}{short}")
    return f" {label}" if width >= ROOMY else label
