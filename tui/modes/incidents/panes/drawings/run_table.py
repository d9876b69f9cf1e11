"""Draws the table of an incident run, such as one row per order with a column "charges".

The incident spec defines the table (`scenarios.spec.view`). A column can have a *condition*, such as `bad = "> 1"`,
that marks its values as bad or good.
"""

from scenarios.spec.view import Column
from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes import scrolling
from tui.modes.incidents.panes.drawings.row_selection import rows_named_by_violations, select_rows
from tui.modes.incidents.panes.drawings.servers import describe_activity
from tui.modes.incidents.panes.run_status import process_glyph
from tui.modes.incidents.panes.values import (
    cell_mark,
    format_with_gauge,
    is_fault_handled,
)
from tui.modes.incidents.state import VARIANTS
from tui.state import Line, Span, UiState
from tui.widgets.drawing.spans import duration, pad

COLUMN_GAP = 2
OMITTED_COUNT_WIDTH = 4  # the width of the count of hidden columns, such as "  +2"
NAME_WIDTH_MAX = 24


def render_table(run: RunView, all_runs: list[RunView], ui: UiState, width: int, height: int) -> list[Line]:
    """Render the table of `run`.

    `all_runs` holds the incident's runs with and without the fix. Their tables get the same rows and column widths.
    """
    all_names = list(dict.fromkeys(name for each_run in all_runs for name in each_run.rows))
    rows_are_processes = run.view_spec.rows == "process"
    all_names = sorted(all_names, key=lambda name: (len(name), name)) if rows_are_processes else all_names
    names = select_rows(all_names, all_runs, max(0, height - 1))
    hidden = len(all_names) - len(names)
    if first := scrolling.first_visible_row(ui, hidden):
        names = list(dict.fromkeys((*names, *all_names)))[first : first + len(names)]
    texts = _format_values_by_row(run, names)
    named = rows_named_by_violations(run)
    texts_by_run = [_format_values_by_row(each_run, names) for each_run in all_runs]
    first_offset = 1 + COLUMN_GAP + min(NAME_WIDTH_MAX, max([len(run.view_spec.title), *map(len, names)], default=0))
    widths = [
        max([len(column.title), *(len(rendered[name][i][0]) for rendered in texts_by_run for name in names)])
        for i, column in enumerate(run.view_spec.column)
    ]
    columns = columns_that_fit(run.view_spec.column, widths, width - first_offset)
    offsets = {i: first_offset + sum(widths[other] + COLUMN_GAP for other in columns if other < i) for i in columns}
    lines = [_render_heading(run, offsets)]
    for name in names:
        styles = {style for _, style in texts[name]}
        glyph = (
            process_glyph(run.processes[name], run, ascii=ui.ascii)
            if rows_are_processes and name in run.processes
            else Span(" ")
        )
        if name in named and not {"bad", "warn"} & styles and not rows_are_processes:
            glyph, styles = Span("✖", "bad"), {"bad"}  # a missing record has no cell to mark red
        spans: list[Span] = [glyph, Span(_truncate_name(name), "bad" if "bad" in styles else "")]
        for i, offset in offsets.items():
            pad(spans, offset)
            spans.append(texts[name][i])
        lines.append(spans)
    if ui.zoom and hidden:
        omitted = f" (additional rows not recorded: {run.omitted_rows})" if run.omitted_rows else ""
        lines.append([Span(f" {scrolling.describe_hidden_rows(ui, hidden)}{omitted}", "dim")])
    elif hidden or run.omitted_rows:
        can_zoom = not ui.zoom and ui.pane <= len(VARIANTS)  # z enlarges the focused pane
        lines.append([Span(f" … {hidden + run.omitted_rows} more{': z to enlarge' if can_zoom else ''}", "dim")])
    return lines


def _format_values_by_row(run: RunView, row_names: list[str]) -> dict[str, list[Span]]:
    """Map each row name to its formatted values, one per column."""
    now_ns = run.ended_ns or run.now_ns
    texts = {
        name: [_format_value(run, name, i, now_ns) for i in range(len(run.view_spec.column))] for name in row_names
    }
    for name in row_names if run.view_spec.rows == "process" else ():
        texts[name][0] = describe_activity(run, name) if name in run.processes else texts[name][0]
    return texts


def columns_that_fit(columns: tuple[Column, ...], widths: list[int], max_width: int) -> list[int]:
    """Return the indexes of the columns to show in `max_width`. Columns without a condition are hidden first."""
    kept = list(range(len(columns)))
    while len(kept) > 1:
        # Leave room for the "+N" that counts the hidden columns.
        reserved = OMITTED_COUNT_WIDTH if len(kept) < len(columns) else 0
        if sum(widths[i] + COLUMN_GAP for i in kept) - COLUMN_GAP <= max_width - reserved:
            break
        kept.remove(max(kept, key=lambda i: (not _has_condition(columns[i]), i)))
    return kept


def _has_condition(column: Column) -> bool:
    return bool(column.bad or column.good or column.same_as or column.until)


def _truncate_name(name: str) -> str:
    """Truncate a long name at the front, because addresses and similar names share prefixes."""
    return name if len(name) <= NAME_WIDTH_MAX else "…" + name[1 - NAME_WIDTH_MAX :]


def _render_heading(run: RunView, offsets: dict[int, int]) -> Line:
    """Render the table's heading. `offsets` maps the index of each visible column to its position in the line."""
    spans: list[Span] = [Span(f" {run.view_spec.title}", "axis")]
    for i, offset in offsets.items():
        pad(spans, offset)
        spans.append(Span(run.view_spec.column[i].title, "axis"))
    missing = len(run.view_spec.column) - len(offsets)
    return [*spans, Span(f"  +{missing}", "dim")] if missing else spans


def _format_value(run: RunView, row_name: str, column_index: int, now_ns: int) -> Span:
    """Render the value in row `row_name` and column `column_index`."""
    cell = run.rows.get(row_name, {}).get(column_index)
    column = run.view_spec.column[column_index]
    if cell is None:
        return Span("·", "faint")
    if column.until:  # such a value is pending until a later record clears it, so show its age
        return (
            Span("–", "faint")
            if cell.value is None
            else Span(f"{format_cell(cell.value)} {duration((now_ns - cell.at_ns) // 1_000)}", "warn")
        )
    glyph, style = cell_mark(run, row_name, column_index)
    glyph += " handled" if is_fault_handled(run, row_name, column_index) else ""
    return Span(f"{format_with_gauge(column, cell.value)}{f' {glyph}' if glyph else ''}", style)
