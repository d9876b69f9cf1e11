"""A diagram for the run panel that condenses a table with too many rows to list, such as 100 keys on three replicas.

Each table column (a replica) becomes a tile: a grid with one glyph per table row (a key). A key has the same position
in every tile, even across the runs that are compared. The glyphs are:
- ✖ or ✓ if the value meets the column's `bad` or `good` condition (see `scenarios.spec.view`).
- A dot if there is no value.
- Otherwise, the value's first letter.

If the grid is too small, each glyph shows the worst of several keys, and the title gives the ratio (`1:4`). If a column
is named after a server, its tile also shows the state of that process.

Below, "row" means a table row (a key), and "line" means a line on the screen.
"""

from collections.abc import Sequence

from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import process_glyph
from tui.modes.incidents.panes.values import cell_mark
from tui.state import Span, UiState
from tui.widgets.drawing.spans import clip, pad, width_of

# Minimum size of a tile.
MIN_WIDTH = 10
MIN_HEIGHT = 3
TILE_GAP = 2
# A tile's title counts the values of one display style: the first of these that occurs. "" is the neutral style.
STYLE_PRIORITY = ("bad", "warn", "good", "")


def render_tiles(run: RunView, all_runs: Sequence[RunView], ui: UiState, width: int, height: int) -> list[list[Span]]:
    """Render the title line and the tiles, aligned across `all_runs`."""
    row_names = list(dict.fromkeys(name for each_run in all_runs for name in each_run.rows))
    count = len(run.view_spec.column)
    grid_height = height - 1
    # Narrow the gap if that gives every row its own position.
    gap = next(
        (gap for gap in (TILE_GAP, 1) if len(row_names) <= _tile_width(width, count, gap) * grid_height), TILE_GAP
    )
    tile_width = _tile_width(width, count, gap)
    # Space the glyphs out if there is room.
    glyph_width = 2 if -(-len(row_names) // (tile_width // 2)) <= grid_height else 1
    glyphs_per_line = tile_width // glyph_width
    rows_per_glyph = -(-len(row_names) // (glyphs_per_line * grid_height)) or 1
    row_groups = [row_names[start : start + rows_per_glyph] for start in range(0, len(row_names), rows_per_glyph)]
    titles = _render_titles(run, row_names, ui, rows_per_glyph, tile_width)
    lines: list[list[Span]] = [[] for _ in range(1 + -(-len(row_groups) // glyphs_per_line))]
    for column_index in range(count):
        tile = [titles[column_index]]
        tile += [
            [
                _choose_glyph(run, names, column_index, glyph_width)
                for names in row_groups[start : start + glyphs_per_line]
            ]
            for start in range(0, len(row_groups), glyphs_per_line)
        ]
        for line, spans in zip(lines, tile, strict=True):
            pad(line, 1 + column_index * (tile_width + gap))
            line += clip(spans, tile_width)
    return lines


def _tile_width(width: int, tile_count: int, gap: int) -> int:
    return (width - 1 - gap * (tile_count - 1)) // tile_count


def _render_titles(
    run: RunView, row_names: Sequence[str], ui: UiState, rows_per_glyph: int, tile_width: int
) -> list[list[Span]]:
    """Render the tile titles. If a glyph covers several rows, add "worst of 4", or "1:4" if that does not fit."""
    titles = [_render_title(run, row_names, column_index, ui) for column_index in range(len(run.view_spec.column))]
    # Omit a count that would be truncated.
    titles = [title if width_of(title) <= tile_width else title[:-1] for title in titles]
    if rows_per_glyph == 1:
        return titles
    long = f" worst of {rows_per_glyph}"
    short = f" 1:{rows_per_glyph}"
    note = long if all(width_of(title) + len(long) <= tile_width for title in titles) else short
    return [[*title, Span(note, "dim")] if width_of(title) + len(note) <= tile_width else title for title in titles]


def _render_title(run: RunView, row_names: Sequence[str], column_index: int, ui: UiState) -> list[Span]:
    """Render a tile's title, followed by a count of the values in its column.

    Only the values of one style are counted: the first style in `STYLE_PRIORITY` that occurs in the column.
    """
    column = run.view_spec.column[column_index]
    process = run.processes.get(column.title)
    glyphs = [
        cell_mark(run, name, column_index) for name in row_names if _table_value(run, name, column_index) is not None
    ]
    worst = min(glyphs, key=lambda glyph: STYLE_PRIORITY.index(glyph.style), default=Span(""))
    spans = [process_glyph(process, run, ascii=ui.ascii)] if process is not None else []
    return [
        *spans,
        Span(column.title, "axis"),
        Span(f" {glyphs.count(worst)} {worst.text}".rstrip(), worst.style or "title"),
    ]


def _table_value(run: RunView, row_name: str, column_index: int) -> object:
    cell = run.rows.get(row_name, {}).get(column_index)
    return cell.value if cell is not None and cell.value != "" else None


def _choose_glyph(run: RunView, row_names: Sequence[str], column_index: int, glyph_width: int) -> Span:
    """Return the glyph of the worst value in a group of rows. A bad value is worst, followed by a missing value."""
    candidates = [(*cell_mark(run, name, column_index), _table_value(run, name, column_index)) for name in row_names]
    glyph, style, value = next((candidate for candidate in candidates if candidate[1] == "bad"), None) or min(
        candidates, key=lambda candidate: candidate[2] is not None
    )
    return (
        Span("·".ljust(glyph_width), "faint")
        if value is None
        else Span((glyph or format_cell(value)[:1]).ljust(glyph_width), style)
    )
