"""Draws the panel of one incident run: a state line, counters, a table or diagram, and charts.

The screen has one panel for each *side*: "broken", or "canonical" for the fixed variant. Functions draw one `run`, but
also take `all_runs`, the runs of both sides, so that they can line up the two panels.

The *state line* shows the run's progress or verdict. The [view] section of the incident spec defines the rest (see
`scenarios.spec.view`). A typical table has one row per order and a column such as "charges". A *counter* is a single
value for the whole run.

A column or counter can have a *condition*, such as `bad = "> 1"`, that rates its values as bad (red) or good (green). A
bad value also has a glyph, for terminals without color. Ratings only highlight values; they do not decide the verdict.

In docstrings, a *row* is a table row and a *line* is a screen line. The type `Row`, however, is a screen line.
"""

from __future__ import annotations

from scenarios.spec.view import Column
from scenarios.watch.cells import format_cell
from scenarios.watch.ratings import rate_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes import curves, editor_texts, node_grid, ring, scrolling, strips, tiles
from tui.modes.incidents.panes.run_status import describe_run_state, has_manual_actions, process_glyph
from tui.modes.incidents.panes.servers import describe_activity, render_racks
from tui.modes.incidents.panes.values import (
    counter_mark,
    format_with_gauge,
    is_fault_handled,
    value_mark,
)
from tui.modes.incidents.view import SIDES, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import duration, fit, group_digits, pad, width_of, wrap_to_rows

COLUMN_GAP = 2
CHART_HEIGHT_RESERVED = 3  # lines that the grid diagram (see `node_grid`) leaves for each chart, if possible
OMITTED_COUNT_WIDTH = 4  # the width of the count of hidden columns, such as "  +2"
NAME_WIDTH_MAX = 24
RACK_WIDTH_MIN = 15  # minimum width of one rack in the server rack diagram; less would truncate the server states


def render_panel(view: IncidentView, side: str, ui: UiState, width: int, height: int) -> list[Row]:
    """Render one side's panel, or a preview of the incident if that side has not run yet."""
    run = view.runs.get(side)
    lines: list[list[Span]] = [_render_state_line(view, side)]
    if run is None or run.description is None:
        key = {"broken": "b", "canonical": "c"}[side]
        if (
            view.incident is not None
            and view.incident.implemented
            and side not in (*view.running_sides, *view.queued_sides)
        ):
            lines.append([(" ", ""), (key, "key"), (" run this variant  ", "dim"), ("v", "key"), (" run both", "dim")])
        return fit(
            [*lines, *_render_preview(view, side, width, height - len(lines) - 1)], width, height, ascii=ui.ascii
        )
    all_runs = [view.runs[other] for other in SIDES if other in view.runs and _has_same_rows(view.runs[other], run)]
    if run.view.counter:
        counters = _render_counters(run)
        if _counters_fit_on_state_line(view, width):
            lines[0] += counters
        else:
            # Drop the trailing space, which could truncate the last counter's glyph.
            lines.append([(" ", ""), *_render_counters(run, width - 1)[1:-1]])
    lines += _render_diagram_or_table(run, all_runs, ui, width, height - len(lines))
    lines += [[(f" {run.view.note}", "dim")]] if run.view.note else []
    lines += curves.render_charts(run, all_runs, width, height - len(lines), ascii=ui.ascii)
    return fit(lines, width, height, ascii=ui.ascii)


def _render_preview(view: IncidentView, side: str, width: int, height: int) -> list[Row]:
    """Render the placeholder before a run: the incident summary on the broken side, else the fix's settings."""
    if view.incident is None or height < 1:
        return []
    if side == "broken":
        paragraphs = [text for key, _, texts in view.incident.sections if key == "summary" for text in texts]
        min_paragraphs = len(paragraphs)
    else:
        minimal_fix = view.incident.minimal_fix
        fixes = [setting for setting in view.incident.settings if setting.broken_value != setting.fixed_value]
        fixes.sort(key=lambda setting: f"{setting.name}={setting.fixed_value}" not in minimal_fix)
        paragraphs = [
            f"{setting.name}={setting.fixed_value}: {' '.join(setting.help.split())}".removesuffix(": ")
            for setting in fixes
        ]
        min_paragraphs = 1  # the settings are independent, and the minimal fix is listed first
    for kept in range(len(paragraphs), min_paragraphs - 1, -1):
        lines = [
            row
            for text in paragraphs[:kept]
            for row in wrap_to_rows(text, width - 1, "text", " ", lines_max=height + 1)
        ]
        if lines and len(lines) <= height:
            return [(), *lines]
    return []


def _render_diagram_or_table(
    run: RunView, all_runs: list[RunView], ui: UiState, width: int, height: int
) -> list[list[Span]]:
    """Render the incident's diagram or table. If the spec has neither, count the records that the processes wrote."""
    if (diagram := render_diagram(run, all_runs, ui, width, height)) is not None:
        return diagram
    return _render_table(run, all_runs, ui, width, height) if run.view.column else _render_record_counts(run)


def render_diagram(
    run: RunView, all_runs: list[RunView], ui: UiState, width: int, height: int
) -> list[list[Span]] | None:
    """Render the diagram that the spec defines. Return None if there is none or it does not fit."""
    view = run.view
    if view.ring and width >= ring.MIN_WIDTH and height >= ring.MIN_HEIGHT:
        return ring.render_ring(run, ui, width, height)
    if view.racks and (width - 1) // len(view.racks) >= RACK_WIDTH_MIN:
        return render_racks(run, ui, width, height)
    if view.texts and width >= editor_texts.MIN_WIDTH and height > editor_texts.MIN_LINES * max(1, len(run.rows)):
        return editor_texts.render_editors(run, ui, width, height - bool(view.note))
    for reserved_lines in (
        (bool(view.note) + CHART_HEIGHT_RESERVED * len(view.curve), bool(view.note), 0) if view.cells else ()
    ):
        if node_grid.find_grid_layout(node_grid.sorted_row_names(all_runs), width, height - reserved_lines) is not None:
            return node_grid.render_grid(run, all_runs, ui, width, height - reserved_lines)
    if view.tiles and width >= tiles.MIN_WIDTH * len(view.column) and height >= tiles.MIN_HEIGHT:
        return tiles.render_tiles(run, all_runs, ui, width, height - (bool(view.note) and height > tiles.MIN_HEIGHT))
    if view.column and view.column[-1].strip:
        return strips.render_strips(run, width, height - bool(view.note), ui)
    return None


def _has_same_rows(other: RunView, run: RunView) -> bool:
    """Return whether the tables of two runs have the same rows, so that their panels can be lined up."""
    if other.description is None or run.description is None:
        return False
    if not (run.description.initial_row_ids or run.view.rows == "process"):  # row names may depend on the seed
        return other.description.seed == run.description.seed
    return set(other.description.initial_row_ids) == set(run.description.initial_row_ids)


def _counters_fit_on_state_line(view: IncidentView, width: int) -> bool:
    """Return whether the counters fit on the state line in both panels."""
    runs = {side: view.runs[side] for side in SIDES if side in view.runs and view.runs[side].description is not None}
    # The panels' widths may differ by one cell, so round down to an even width.
    return all(
        width_of(_render_state_line(view, side)) + width_of(_render_counters(run)) <= width - width % 2
        for side, run in runs.items()
    )


def _render_state_line(view: IncidentView, side: str) -> list[Span]:
    """Render the run's progress or verdict, with a note if the user controls its faults or has intervened."""
    status, style = describe_run_state(view, side)
    run = view.runs.get(side)
    spans: list[Span] = [(f" {status}", style)]
    if run is None or run.description is None:
        return spans
    if has_manual_actions(run):
        spans.append(("   modified manually", "warn"))
    elif side in view.manual_sides:
        spans.append(("   manual", "warn"))
    return spans


def _render_counters(run: RunView, max_width: int = 10_000) -> list[Span]:
    """Render the counters. If not all fit, prefer those that have a condition."""
    parts: list[list[Span]] = []
    for i, (counter, cell) in enumerate(zip(run.view.counter, run.counters, strict=True)):
        glyph, style = counter_mark(run, i)
        value = group_digits(format_cell(cell.value)) or "–"
        parts.append([(f"{counter.title} ", "dim"), (f"{value} {glyph}".rstrip(), style or "title"), ("  ", "")])
    kept = _columns_that_fit(run.view.counter, [width_of(part) - COLUMN_GAP for part in parts], max_width)
    return [("   ", ""), *(span for i in kept for span in parts[i])]


def _render_table(run: RunView, all_runs: list[RunView], ui: UiState, width: int, height: int) -> list[list[Span]]:
    """Render the spec's table for `run`, with its rows and columns aligned across `all_runs`."""
    all_names = list(dict.fromkeys(name for side_run in all_runs for name in side_run.rows))
    rows_are_processes = run.view.rows == "process"
    all_names = sorted(all_names, key=lambda name: (len(name), name)) if rows_are_processes else all_names
    names = _select_rows(all_names, all_runs, max(0, height - 1))
    hidden = len(all_names) - len(names)
    if first := scrolling.first_visible_row(ui, hidden):
        names = list(dict.fromkeys((*names, *all_names)))[first : first + len(names)]
    texts = _format_values_by_row(run, names)
    named = _rows_named_by_violations(run)
    texts_by_run = [_format_values_by_row(side_run, names) for side_run in all_runs]
    first_offset = 1 + COLUMN_GAP + min(NAME_WIDTH_MAX, max([len(run.view.title), *map(len, names)], default=0))
    widths = [
        max([len(column.title), *(len(rendered[name][i][0]) for rendered in texts_by_run for name in names)])
        for i, column in enumerate(run.view.column)
    ]
    columns = _columns_that_fit(run.view.column, widths, width - first_offset)
    offsets = {i: first_offset + sum(widths[other] + COLUMN_GAP for other in columns if other < i) for i in columns}
    lines = [_render_heading(run, offsets)]
    for name in names:
        styles = {style for _, style in texts[name]}
        glyph = (
            process_glyph(run.processes[name], run, ascii=ui.ascii)
            if rows_are_processes and name in run.processes
            else (" ", "")
        )
        if name in named and not {"bad", "warn"} & styles and not rows_are_processes:
            glyph, styles = ("✖", "bad"), {"bad"}  # a missing record has no cell to mark red
        spans: list[Span] = [glyph, (_truncate_name(name), "bad" if "bad" in styles else "")]
        for i, offset in offsets.items():
            pad(spans, offset)
            spans.append(texts[name][i])
        lines.append(spans)
    if ui.zoom and hidden:
        omitted = f" (additional rows not recorded: {run.omitted_rows})" if run.omitted_rows else ""
        lines.append([(f" {scrolling.describe_hidden_rows(ui, hidden)}{omitted}", "dim")])
    elif hidden or run.omitted_rows:
        can_zoom = not ui.zoom and ui.pane <= len(SIDES)  # z enlarges the focused pane
        lines.append([(f" … {hidden + run.omitted_rows} more{': z to enlarge' if can_zoom else ''}", "dim")])
    return lines


def _format_values_by_row(run: RunView, row_names: list[str]) -> dict[str, list[Span]]:
    """Map each row name to its formatted values, one per column."""
    now_ns = run.ended_ns or run.now_ns
    texts = {name: [_format_value(run, name, i, now_ns) for i in range(len(run.view.column))] for name in row_names}
    for name in row_names if run.view.rows == "process" else ():
        texts[name][0] = describe_activity(run, name) if name in run.processes else texts[name][0]
    return texts


def _columns_that_fit(columns: tuple[Column, ...], widths: list[int], max_width: int) -> list[int]:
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


def _render_heading(run: RunView, offsets: dict[int, int]) -> list[Span]:
    """Render the table's heading. `offsets` maps the index of each visible column to its position in the line."""
    spans: list[Span] = [(f" {run.view.title}", "axis")]
    for i, offset in offsets.items():
        pad(spans, offset)
        spans.append((run.view.column[i].title, "axis"))
    missing = len(run.view.column) - len(offsets)
    return [*spans, (f"  +{missing}", "dim")] if missing else spans


def _format_value(run: RunView, row_name: str, column_index: int, now_ns: int) -> Span:
    """Render the value in row `row_name` and column `column_index`."""
    cell = run.rows.get(row_name, {}).get(column_index)
    column = run.view.column[column_index]
    if cell is None:
        return "·", "faint"
    if column.until:  # such a value is pending until a later record clears it, so show its age
        return (
            ("–", "faint")
            if cell.value is None
            else (f"{format_cell(cell.value)} {duration((now_ns - cell.at_ns) // 1_000)}", "warn")
        )
    glyph, style = value_mark(run, row_name, column_index)
    glyph += " handled" if is_fault_handled(run, row_name, column_index) else ""
    return f"{format_with_gauge(column, cell.value)}{f' {glyph}' if glyph else ''}", style


def _select_rows(all_names: list[str], all_runs: list[RunView], height: int) -> list[str]:
    """Choose the most relevant rows that fit in `height`, and return them in their original order.

    One line is left for the count of hidden rows, which the user can scroll to in a zoomed panel.
    """
    if len(all_names) <= height:
        return all_names
    # Ignore a finished run while another is in progress.
    active = [side_run for side_run in all_runs if not side_run.is_over] or all_runs
    cells = {
        name: [(side_run, cell) for side_run in active for cell in side_run.rows.get(name, {}).values()]
        for name in all_names
    }
    newest = {
        name: max((cell.at_ns - side_run.workload_start_ns for side_run, cell in cells[name]), default=0)
        for name in all_names
    }
    bad = {name for name in all_names for side_run in all_runs if _has_style(side_run, name, "bad")}
    named = {name for side_run in all_runs for name in _rows_named_by_violations(side_run)}
    differing = {name for name in all_names if _differs_between_sides(all_runs, name)}
    pending = {name for name in all_names for side_run in all_runs if _has_pending_value(side_run, name)}
    good = {
        name for name in all_names for side_run in all_runs if active == all_runs and _has_style(side_run, name, "good")
    }
    # Prefer, in this order, rows with a red value in either run, rows that a violation names, rows that differ between
    # the runs, rows with a pending value, and rows with a green value. The last group is empty while only one run has
    # finished. Among equals, the most recently changed rows win.
    priority_groups = (bad, named, differing, pending, good)
    by_priority = sorted(all_names, key=lambda name: (*(name not in group for group in priority_groups), -newest[name]))
    kept = frozenset(by_priority[: max(0, height - 1)])
    return [name for name in all_names if name in kept]


def _rows_named_by_violations(run: RunView) -> frozenset[str]:
    """Return the rows that the run's violations concern."""
    if run.outcome is None or run.outcome.verdict != "FAIL":
        return frozenset()
    rows = (
        next((name for name in violation.subjects or () if name in run.rows), "")
        for violation in run.outcome.violations.evidence
    )
    return frozenset(filter(None, rows))


def _has_pending_value(run: RunView, row_name: str) -> bool:
    """Return whether a row shows a temporary state that has not ended yet, such as a lock that is still held."""
    cells = run.rows.get(row_name, {})
    return any(
        column.until and (cell := cells.get(i)) is not None and cell.value is not None
        for i, column in enumerate(run.view.column)
    )


def _differs_between_sides(all_runs: list[RunView], row_name: str) -> bool:
    """Return whether both runs have verdicts, and a value in the row is rated differently (bad, neutral or good)."""
    if len(all_runs) < 2 or any(run.outcome is None for run in all_runs):
        return False
    return any(len({rate_cell(run, row_name, i) for run in all_runs}) > 1 for i in range(len(all_runs[0].view.column)))


def _has_style(run: RunView, row_name: str, style: str) -> bool:
    """Return whether any value in a row has the rating `style`, such as "bad" or "good"."""
    return any(value_mark(run, row_name, i)[1] == style for i in run.rows.get(row_name, {}))


def _render_record_counts(run: RunView) -> list[list[Span]]:
    """Render how many log records of each kind the processes wrote, for an incident without a table or diagram."""
    counts = sorted((key, count) for key, count in run.record_counts.items() if not key.startswith("trace/"))
    counts = counts or sorted(run.record_counts.items())  # traces are shown only if there is nothing else
    return [[(f" {key.replace('.jsonl:', '  '):<32}", "dim"), (str(count), "")] for key, count in counts]
