"""Draws the nodes of an incident run as a grid of colored boxes, for example to show fifty nodes converging.

The grid replaces the run's table, which has one row per node, if the incident spec sets `cells = true` under [view].
Each node's box is called a *cell*. Its color shows whether the spec rates the node's first table value as good or bad.
Color is never the only signal: a cell also shows the node's name and a glyph or the value.

A node has the same position in the grids of the broken and the fixed run. Parameters named `all_runs` hold those runs.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import display_state, process_glyph
from tui.modes.incidents.panes.values import cell_mark
from tui.state import Span, UiState

FILLED_STYLE_SUFFIX = "+caret"  # style modifier: use the color as the background
CELL_WIDTH_MAX = 12
PADDED_WIDTH_MIN = 7  # a cell at least this wide starts with a space
# The possible cell sizes as (height, minimum width). The last line of a three-line cell is a blank separator.
CELL_SIZES = ((3, 9), (2, 7), (1, 0))


class GridLayout(msgspec.Struct, frozen=True):
    """The number of cells per line, and the size of a cell including its gaps."""

    cells_per_line: int
    cell_width: int
    cell_height: int


def find_grid_layout(names: Sequence[str], width: int, height: int) -> GridLayout | None:
    """Return the layout with the largest cells that fits below a title line.

    Return None if there is not enough room to give every cell a name and a glyph.
    """
    min_width = max(map(len, names), default=0) + 2
    for cell_height, size_min_width in CELL_SIZES:
        for cell_width in range(CELL_WIDTH_MAX, max(min_width, size_min_width) - 1, -1):
            cells_per_line = (width - 1) // cell_width
            if cells_per_line and (line_count := -(-len(names) // cells_per_line)) * cell_height <= height - 1:
                return GridLayout(-(-len(names) // line_count), cell_width, cell_height) if line_count else None
    return None


def sorted_row_names(all_runs: Sequence[RunView]) -> list[str]:
    """Return the row names of all runs, with shorter names first so that n2 precedes n10."""
    return sorted({name for each_run in all_runs for name in each_run.rows}, key=lambda name: (len(name), name))


def render_grid(run: RunView, all_runs: Sequence[RunView], ui: UiState, width: int, height: int) -> list[list[Span]]:
    """Render the title and the grid, aligned across `all_runs`.

    The caller must check that `find_grid_layout` finds a fit.
    """
    names = sorted_row_names(all_runs)
    grid = find_grid_layout(names, width, height)
    assert grid is not None
    correct = sum(cell_mark(run, name, 0)[1] == "good" for name in names)
    lines: list[list[Span]] = [
        [(f" {run.view_spec.columns[0].title} ", "axis"), _render_correct_count(correct, len(names))]
    ]
    for start in range(0, len(names), grid.cells_per_line):
        block: list[list[Span]] = [[(" ", "")] for _ in range(grid.cell_height)]
        for name in names[start : start + grid.cells_per_line]:
            text, style = _render_cell(run, name, ui, grid.cell_width - 1)
            for line_index, line in enumerate(block):
                is_gap = line_index == 2
                line += [
                    ((text if not line_index else "").ljust(grid.cell_width - 1), "" if is_gap else style),
                    (" ", ""),
                ]
        lines += block
    return lines


def _render_correct_count(correct_count: int, node_count: int) -> Span:
    """Render the number of nodes with a good value. If all nodes have one, use green and add a check mark."""
    return (
        (f"{node_count} of {node_count} ✓", "good")
        if correct_count == node_count
        else (f"{correct_count} of {node_count}", "title")
    )


def _render_cell(run: RunView, name: str, ui: UiState, width: int) -> Span:
    """Return the text and style of one node's cell. The cell of a paused or dead node shows only that state."""
    process = run.processes.get(name)
    if process is not None and display_state(process, run) in ("down", "paused"):
        shape, process_style = process_glyph(process, run, ascii=ui.ascii)
        return _format_cell_label(name, shape, width), process_style
    glyph, style = cell_mark(run, name, 0)
    cell = run.rows.get(name, {}).get(0)
    value = format_cell(cell.value) if cell is not None else ""
    if not value:
        return _format_cell_label(name, "·", width), "faint"
    return _format_cell_label(
        name, "✓" if style == "good" else value, width, glyph or "…"
    ), style + FILLED_STYLE_SUFFIX if style else "text"


def _format_cell_label(name: str, value: str, width: int, glyph: str = "") -> str:
    """Return a label with the node's name and its value. If `value` does not fit, show the shorter `glyph`."""
    short = glyph or value
    # The last resort has no space. It uses the glyph, because a numeric value would look like part of the name.
    label = next((text for text in (f"{name} {value}", f"{name} {short}") if len(text) <= width), f"{name}{short}")
    return f" {label}" if width >= PADDED_WIDTH_MIN else label
