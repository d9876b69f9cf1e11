"""Draws the nodes of an incident run as a grid of colored boxes, for example to show fifty nodes converging.

The grid replaces the run's table, which has one row per node, if the incident spec sets `cells = true` under [view].
A box shows the node's name and the value in the first column of the node's row. The spec's conditions for that column,
such as `bad = "> 1"`, determine the color. If the value does not fit, the box shows a glyph such as ✓, so that
color is never the only signal.

Parameters named `all_runs` hold the broken and the fixed run, so that a node has the same position in both grids.
"""

from collections.abc import Sequence

import msgspec

from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import display_state, process_glyph
from tui.modes.incidents.panes.values import cell_mark
from tui.state import Span, UiState

FILLED_STYLE_SUFFIX = "+caret"  # style modifier: use the color as the background
BOX_WIDTH_MAX = 12
PADDED_WIDTH_MIN = 7  # a box at least this wide starts with a space
# The possible box sizes as (height, minimum width). The last line of a three-line box is a blank separator.
BOX_SIZES = ((3, 9), (2, 7), (1, 0))


class GridLayout(msgspec.Struct, frozen=True):
    """The number of boxes per line, and the size of a box including its gaps."""

    boxes_per_line: int
    box_width: int
    box_height: int


def find_grid_layout(names: Sequence[str], width: int, height: int) -> GridLayout | None:
    """Return the layout with the largest boxes that fits below a title line.

    Return None if there is not enough room to give every box a name and a glyph.
    """
    min_width = max(map(len, names), default=0) + 2
    for box_height, size_min_width in BOX_SIZES:
        for box_width in range(BOX_WIDTH_MAX, max(min_width, size_min_width) - 1, -1):
            boxes_per_line = (width - 1) // box_width
            if boxes_per_line and (line_count := -(-len(names) // boxes_per_line)) * box_height <= height - 1:
                return GridLayout(-(-len(names) // line_count), box_width, box_height) if line_count else None
    return None


def sorted_node_names(all_runs: Sequence[RunView]) -> list[str]:
    """Return the node names of all runs, with shorter names first so that n2 precedes n10."""
    return sorted({name for each_run in all_runs for name in each_run.rows}, key=lambda name: (len(name), name))


def render_grid(run: RunView, all_runs: Sequence[RunView], ui: UiState, width: int, height: int) -> list[list[Span]]:
    """Render the title and the grid, aligned across `all_runs`.

    The caller must check that `find_grid_layout` finds a fit.
    """
    names = sorted_node_names(all_runs)
    grid = find_grid_layout(names, width, height)
    assert grid is not None
    good_count = sum(cell_mark(run, name, 0)[1] == "good" for name in names)
    lines: list[list[Span]] = [
        [Span(f" {run.view_spec.column[0].title} ", "axis"), _render_good_count(good_count, len(names))]
    ]
    for start in range(0, len(names), grid.boxes_per_line):
        block: list[list[Span]] = [[Span(" ")] for _ in range(grid.box_height)]
        for name in names[start : start + grid.boxes_per_line]:
            text, style = _render_box(run, name, ui, grid.box_width - 1)
            for line_index, line in enumerate(block):
                is_gap = line_index == 2
                line += [
                    Span((text if not line_index else "").ljust(grid.box_width - 1), "" if is_gap else style),
                    Span(" "),
                ]
        lines += block
    return lines


def _render_good_count(good_count: int, node_count: int) -> Span:
    """Render the number of nodes with a good value. If all nodes have one, use green and add a check mark."""
    return (
        Span(f"{node_count} of {node_count} ✓", "good")
        if good_count == node_count
        else Span(f"{good_count} of {node_count}", "title")
    )


def _render_box(run: RunView, name: str, ui: UiState, width: int) -> Span:
    """Return the text and style of one node's box. The box of a paused or dead node shows only that state."""
    process = run.processes.get(name)
    if process is not None and display_state(process, run) in ("down", "paused"):
        shape, process_style = process_glyph(process, run, ascii=ui.ascii)
        return Span(_format_box_label(name, shape, width), process_style)
    glyph, style = cell_mark(run, name, 0)
    cell = run.rows.get(name, {}).get(0)
    value = format_cell(cell.value) if cell is not None else ""
    if not value:
        return Span(_format_box_label(name, "·", width), "faint")
    return Span(
        _format_box_label(name, "✓" if style == "good" else value, width, glyph or "…"),
        style + FILLED_STYLE_SUFFIX if style else "text",
    )


def _format_box_label(name: str, value: str, width: int, glyph: str = "") -> str:
    """Return a label with the node's name and its value. If `value` does not fit, show the shorter `glyph`."""
    short = glyph or value
    # The last resort has no space. It uses the glyph, because a numeric value would look like part of the name.
    label = next((text for text in (f"{name} {value}", f"{name} {short}") if len(text) <= width), f"{name}{short}")
    return f" {label}" if width >= PADDED_WIDTH_MIN else label
