"""Draws the panel of one incident run: its progress or verdict, counters, a table or diagram, and charts.

The incident spec defines the content (`scenarios.spec.view`). The panels of the two variants are shown side by side. To
line the panels up, a function that draws one `run` also takes `all_runs`, which holds the runs of both variants.
"""

from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.drawings import curves, editor_texts, node_grid, ring, strips, tiles
from tui.modes.incidents.panes.drawings.run_table import COLUMN_GAP, columns_that_fit, render_table
from tui.modes.incidents.panes.drawings.servers import render_racks
from tui.modes.incidents.panes.run_status import describe_run_state, has_manual_actions
from tui.modes.incidents.panes.values import (
    counter_mark,
)
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.state import Line, Row, Span, UiState
from tui.widgets.drawing.spans import fit, group_digits, width_of, wrap_to_rows

CHART_HEIGHT_RESERVED = 3  # lines that the grid diagram (see `node_grid`) leaves for each chart, if possible
RACK_WIDTH_MIN = 15  # minimum width of one rack in the server rack diagram; less would truncate the server states


def render_panel(view: IncidentView, variant: str, ui: UiState, width: int, height: int) -> list[Row]:
    """Render one variant's panel, or a preview of the incident if that variant has not run yet."""
    run = view.runs.get(variant)
    lines: list[Line] = [_render_state_line(view, variant)]
    if run is None or run.description is None:
        key = {BROKEN: "b", FIXED: "c"}[variant]
        if (
            view.incident is not None
            and view.incident.implemented
            and variant not in (*view.running_variants, *view.queued_variants)
        ):
            lines.append(
                [
                    Span(" "),
                    Span(key, "key"),
                    Span(" run this variant  ", "dim"),
                    Span("v", "key"),
                    Span(" run both", "dim"),
                ]
            )
        return fit(
            [*lines, *_render_preview(view, variant, width, height - len(lines) - 1)], width, height, ascii=ui.ascii
        )
    all_runs = [view.runs[other] for other in VARIANTS if other in view.runs and _has_same_rows(view.runs[other], run)]
    if run.view_spec.counter:
        counters = _render_counters(run)
        if _counters_fit_on_state_line(view, width):
            lines[0] += counters
        else:
            # Drop the trailing space, which could truncate the last counter's glyph.
            lines.append([Span(" "), *_render_counters(run, width - 1)[1:-1]])
    lines += _render_diagram_or_table(run, all_runs, ui, width, height - len(lines))
    lines += [[Span(f" {run.view_spec.note}", "dim")]] if run.view_spec.note else []
    lines += curves.render_charts(run, all_runs, width, height - len(lines), ascii=ui.ascii)
    return fit(lines, width, height, ascii=ui.ascii)


def _render_preview(view: IncidentView, variant: str, width: int, height: int) -> list[Row]:
    """Render the placeholder for a variant that has not run yet.

    The broken variant shows the incident's summary. The fixed variant shows the settings that the fix changes.
    """
    if view.incident is None or height < 1:
        return []
    if variant == BROKEN:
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


def _render_diagram_or_table(run: RunView, all_runs: list[RunView], ui: UiState, width: int, height: int) -> list[Line]:
    """Render the incident's diagram or table. If the spec has neither, count the records that the processes wrote."""
    if (diagram := render_diagram(run, all_runs, ui, width, height)) is not None:
        return diagram
    return render_table(run, all_runs, ui, width, height) if run.view_spec.column else _render_record_counts(run)


def render_diagram(run: RunView, all_runs: list[RunView], ui: UiState, width: int, height: int) -> list[Line] | None:
    """Render the diagram that the spec defines. Return None if there is none or it does not fit."""
    view = run.view_spec
    if view.ring and width >= ring.MIN_WIDTH and height >= ring.MIN_HEIGHT:
        return ring.render_ring(run, ui, width, height)
    if view.racks and (width - 1) // len(view.racks) >= RACK_WIDTH_MIN:
        return render_racks(run, ui, width, height)
    if view.texts and width >= editor_texts.MIN_WIDTH and height > editor_texts.MIN_LINES * max(1, len(run.rows)):
        return editor_texts.render_editors(run, ui, width, height - bool(view.note))
    for reserved_lines in (
        (bool(view.note) + CHART_HEIGHT_RESERVED * len(view.curve), bool(view.note), 0) if view.cells else ()
    ):
        if (
            node_grid.find_grid_layout(node_grid.sorted_node_names(all_runs), width, height - reserved_lines)
            is not None
        ):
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
    if not (run.description.initial_row_ids or run.view_spec.rows == "process"):  # row names may depend on the seed
        return other.description.seed == run.description.seed
    return set(other.description.initial_row_ids) == set(run.description.initial_row_ids)


def _counters_fit_on_state_line(view: IncidentView, width: int) -> bool:
    """Return whether, in both panels, the counters fit on the line that shows the run's progress or verdict."""
    runs = {
        variant: view.runs[variant]
        for variant in VARIANTS
        if variant in view.runs and view.runs[variant].description is not None
    }
    # The panels' widths may differ by one cell, so round down to an even width.
    return all(
        width_of(_render_state_line(view, variant)) + width_of(_render_counters(run)) <= width - width % 2
        for variant, run in runs.items()
    )


def _render_state_line(view: IncidentView, variant: str) -> Line:
    """Render the run's progress or verdict, with a note if the user controls its faults or has intervened."""
    status, style = describe_run_state(view, variant)
    run = view.runs.get(variant)
    spans: list[Span] = [Span(f" {status}", style)]
    if run is None or run.description is None:
        return spans
    if has_manual_actions(run):
        spans.append(Span("   modified manually", "warn"))
    elif variant in view.manual_variants:
        spans.append(Span("   manual", "warn"))
    return spans


def _render_counters(run: RunView, max_width: int = 10_000) -> list[Span]:
    """Render the counters.

    If not all fit, first omit those for which the spec defines no condition, such as `good` or `bad`.
    """
    parts: list[Line] = []
    for i, (counter, cell) in enumerate(zip(run.view_spec.counter, run.counters, strict=True)):
        glyph, style = counter_mark(run, i)
        value = group_digits(format_cell(cell.value)) or "–"
        parts.append(
            [Span(f"{counter.title} ", "dim"), Span(f"{value} {glyph}".rstrip(), style or "title"), Span("  ")]
        )
    kept = columns_that_fit(run.view_spec.counter, [width_of(part) - COLUMN_GAP for part in parts], max_width)
    return [Span("   "), *(span for i in kept for span in parts[i])]


def _render_record_counts(run: RunView) -> list[Line]:
    """Render how many log records of each kind the processes wrote, for an incident without a table or diagram."""
    counts = sorted((key, count) for key, count in run.record_counts.items() if not key.startswith("trace/"))
    counts = counts or sorted(run.record_counts.items())  # traces are shown only if there is nothing else
    return [[Span(f" {key.replace('.jsonl:', '  '):<32}", "dim"), Span(str(count))] for key, count in counts]
