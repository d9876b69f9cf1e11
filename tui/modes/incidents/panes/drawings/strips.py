"""Draws a table in which each row ends with an array of counters, such as one row of a Count-Min sketch.

Each array is drawn as a *strip*: a line of terminal cells in which a higher counter has a denser shade. The process
that records the array can also highlight counters, which are drawn as `HIGHLIGHT_GLYPH`. An incident spec selects this
kind of column with `strip = true` (see `scenarios.spec.view`).

Invariants:
- All strips share one scale and wrap over the same number of lines.
- A terminal cell that covers several counters shows their maximum, or `HIGHLIGHT_GLYPH` if any of them is highlighted.
"""

from collections.abc import Sequence

import msgspec

from scenarios.spec.sources import evaluate_test
from scenarios.spec.view import Column, Strip
from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes import scrolling
from tui.modes.incidents.panes.values import cell_mark
from tui.state import Span, UiState
from tui.widgets.drawing.spans import merge_spans, pad, width_of

SHADES = "·░░░▒▒▒▓▓█"
HIGHLIGHT_GLYPH = "◆"
COLUMN_GAP = 2
STRIP_WIDTH_MIN = 8
_DEFAULT_UI = UiState()


def render_strips(
    run: RunView, width: int, height: int, ui: UiState = _DEFAULT_UI, *, can_scroll: bool = True
) -> list[list[Span]]:
    """Render a heading, then each table row: its name, its ordinary columns and its strip.

    Without `can_scroll`, the heading counts the rows that fit, which leaves one more line for them.
    """
    all_names = sorted(run.rows, key=lambda name: (len(name), name))
    hidden = len(all_names) - height + 1 + can_scroll if len(all_names) > height - 1 else 0
    has_footer = hidden > 0 and can_scroll
    names = all_names[scrolling.first_visible_row(ui, hidden) :][: max(0, len(all_names) - hidden)]
    if not names:
        return []
    title = f"{len(names)} of {len(all_names)}" if hidden and not can_scroll else run.view_spec.title
    column = run.view_spec.column[-1]
    last = len(run.view_spec.column) - 1
    strips = {name: _decode_strip(run, name, last) for name in names}
    texts = {name: [_format_value(run, name, i) for i in range(last)] for name in names}
    starts = [1 + COLUMN_GAP + max(len(title), *map(len, names))]
    for i in range(last):
        starts.append(
            starts[-1]
            + COLUMN_GAP
            + max(len(run.view_spec.column[i].title), *(len(texts[name][i][0]) for name in names))
        )
    cells_per_line = max(STRIP_WIDTH_MIN, width - starts[-1] - 1)
    longest = max([1, *(len(strip.levels) for strip in strips.values())])
    lines_per_strip = min((height - 1 - has_footer) // len(names), -(-longest // cells_per_line))
    entries_per_cell = -(-longest // (cells_per_line * lines_per_strip))
    # Spread the longest strip evenly over its lines.
    cells_per_line = -(-longest // (entries_per_cell * lines_per_strip))
    lines = [
        _lay_out_columns(
            starts,
            [Span(title, "axis"), *(Span(column_spec.title, "axis") for column_spec in run.view_spec.column)],
        )
    ]
    if entries_per_cell > 1:
        notes = (f" (a cell shows the highest of {entries_per_cell})", f", max of {entries_per_cell}")
        fitting = (note for note in notes if width_of(lines[0]) + len(note) <= width)
        lines[0].append(Span(next(fitting, f" 1:{entries_per_cell}"), "dim"))
    for name in names:
        cells = _render_strip(column, strips[name], entries_per_cell)
        lines.append(
            [*_lay_out_columns(starts, [Span(name), *texts[name], Span("")]), *merge_spans(cells[:cells_per_line])]
        )
        lines += [
            [Span(" " * starts[-1]), *merge_spans(cells[start : start + cells_per_line])]
            for start in range(cells_per_line, cells_per_line * lines_per_strip, cells_per_line)
        ]
    return [*lines, [Span(f" {scrolling.describe_hidden_rows(ui, hidden)}", "dim")]] if has_footer else lines


def _decode_strip(run: RunView, name: str, column_index: int) -> Strip:
    """Decode a row's strip. Return an empty strip if the value is missing or invalid."""
    cell = run.rows.get(name, {}).get(column_index)
    try:
        return msgspec.convert(cell.value if cell is not None else {"levels": ""}, Strip)
    except msgspec.ValidationError:
        return Strip("")


def _format_value(run: RunView, row_name: str, column_index: int) -> Span:
    cell = run.rows.get(row_name, {}).get(column_index)
    glyph, style = cell_mark(run, row_name, column_index)
    return Span(f"{format_cell(cell.value)} {glyph}".rstrip(), style) if cell is not None else Span("·", "faint")


def _lay_out_columns(offsets: Sequence[int], spans: Sequence[Span]) -> list[Span]:
    """Lay out one line: the first span at the left edge, and each further span at its offset in `offsets`."""
    line: list[Span] = [Span(" "), spans[0]]
    for start, span in zip(offsets, spans[1:], strict=True):
        pad(line, start)
        line.append(span)
    return line


def _render_strip(column: Column, strip: Strip, entries_per_cell: int) -> list[Span]:
    """Render a strip with `entries_per_cell` counters in each terminal cell."""
    marked = {start // entries_per_cell for start in strip.marked}
    used = len(strip.levels) if strip.used is None else strip.used
    cells: list[Span] = []
    for cell_index, start in enumerate(range(0, len(strip.levels), entries_per_cell)):
        level = max(strip.levels[start : start + entries_per_cell])
        if cell_index in marked:
            cells.append(Span(HIGHLIGHT_GLYPH, "marked+selected"))
        elif start >= used:
            cells.append(Span(SHADES[0], "faint"))
        else:
            cells.append(Span(SHADES[int(level)], "bad" if evaluate_test(column.bad, level) else "accent"))
    return cells
