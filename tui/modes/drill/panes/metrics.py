"""The METRICS pane of the on-call console: charts on one time axis, with the changes and the page marked below them.

A tall pane also has a table of log event counts, with a column for each batch and a row for each event that a process
logs, such as "payd charged". The events whose counts deviate most from the baseline come first.
"""

from math import ceil

from cluster.text.durations import format_minutes
from scenarios.drill.trainee.observations import ERRORS, LATENCY, TRAFFIC
from scenarios.drill.trainee.trends import EventTrend, event_trends
from tui.modes.drill.panes import changes, routes
from tui.modes.drill.panes.charts import Mark, TimeAxis, draw_bars, draw_marks, draw_ruler
from tui.modes.drill.panes.rendering import (
    deviation_arrow,
    is_focused,
    overflow_key,
    render_heading,
    render_title,
    rule_style,
    selected_item_index,
)
from tui.modes.drill.series import IMPACT, Series, list_series
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.borders import fill_to_width
from tui.widgets.drawing.spans import clip, fit, pad, width_of, window_around

PANE = "batch_metrics"
NAME_WIDTH_MIN = 32
NAME_MARGIN = 5  # the cursor and arrow before a name, and the gap after it
COLUMN_WIDTH = 6
VALUE_WIDTH = 8
MEASURING = " measuring"
EVENT_ROWS = 7  # the table's usual height, with its heading
EVENT_ROWS_MIN = 3
CHART_ROWS_MAX = 3
AXIS_STEP_S = 30  # the axis grows in steps, so that the charts do not shift every second
AXIS_SPAN_MIN_S = 60
CHART_BLOCK_ROWS_MIN = 3  # the heading, one chart and the marks
# The charts that a low pane keeps if they are equally unusual. An incident's own metric ranks after these.
_CHARTS_BY_PRIORITY = (IMPACT, ERRORS, LATENCY, TRAFFIC)


def sorted_event_trends(view: DrillView) -> list[EventTrend]:
    """Return each event's counts per batch, with the largest deviation from the baseline first."""
    return event_trends(view.observed_batches)


def count_charts(view: DrillView) -> int:
    return len(list_series(view))


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the charts, and below them as many event counts as fit."""
    lines = _top_rows(view, ui, width, height)
    if height - len(lines) >= EVENT_ROWS_MIN:
        lines += _event_rows(view, ui, width, height - len(lines))
    return fit(lines, width, height, ascii=ui.ascii)


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the event in row `line` below the heading, or None."""
    names = [event.name for event in sorted_event_trends(view)]
    top = len(_top_rows(view, ui, width, height))
    shown = window_around(len(names), selected_item_index(ui, names), height - top - 1)
    return shown[line - top] if 0 <= line - top < len(shown) else None


def _top_rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the charts. An application's routes come first, because they say more."""
    if not view.routes:
        return _chart_rows(view, ui, width, height)
    lines = routes.render(view, ui, PANE, width, height)
    room = height - len(lines)
    needed = CHART_BLOCK_ROWS_MIN + EVENT_ROWS_MIN * is_focused(ui, PANE)
    return [*lines, *_chart_rows(view, ui, width, room)] if room >= needed else lines


def _choose_series(view: DrillView, count: int) -> list[Series]:
    """Return the `count` most informative metrics, in their usual order."""
    series = [*list_series(view).values()]
    priorities = {name: index for index, name in enumerate(_CHARTS_BY_PRIORITY)}
    ranked = sorted(series, key=lambda each: (not each.has_deviated, priorities.get(each.name, len(priorities))))
    return [each for each in series if each in ranked[:count]]


def _chart_rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the heading with the time labels, the charts and the marks."""
    has_focus = is_focused(ui, PANE)
    room = height - 2  # without the heading and the marks
    if has_focus:
        room = max(1, room - EVENT_ROWS_MIN)
    shown = _choose_series(view, room)
    if not shown:
        return [render_heading(ui, PANE, "METRICS", width, (Span("none yet", "dim"),))]
    spare = height - 2 - EVENT_ROWS if has_focus or room >= 2 * len(shown) + EVENT_ROWS else room
    chart_height = min(CHART_ROWS_MAX, max(1, spare // len(shown)))
    name_width_max = max(len(IMPACT), width // (2 if has_focus else 3))
    name_width = min(max(len(LATENCY), *(len(each.name) for each in shown)), name_width_max)
    left = name_width + 4
    end_s = max(AXIS_SPAN_MIN_S, AXIS_STEP_S * ceil(view.now_s / AXIS_STEP_S))
    axis = TimeAxis(0, end_s, max(1, width - left - 2 * VALUE_WIDTH - 1))
    rule = rule_style(ui, PANE)
    title: Row = (Span("─", rule), render_title(ui, PANE, "METRICS"))
    columns = Span(f"{_label_values(view, shown):>{VALUE_WIDTH}}{'usual':>{VALUE_WIDTH}}", "dim")
    lines: list[Row] = [
        (*title, Span("─" * (left - 1 - width_of(title)), rule), Span(" "), *draw_ruler(axis, rule), columns)
    ]
    for each in shown:
        *upper, bottom = draw_bars(each.samples, axis, chart_height, ascii=ui.ascii)
        style = "warn" if each.direction else "text"
        name = fill_to_width(clip((Span(each.name, style),), name_width), name_width + 1)
        now = Span(f"{each.format(each.value):>{VALUE_WIDTH}}", style)
        usual = Span(f"{each.format(each.usual):>{VALUE_WIDTH}}", "dim")
        if each.name == IMPACT and view.is_measuring_impact:  # the last value is from before the page
            now = Span(MEASURING, "warn")
            bottom = _drop_cells(bottom, len(MEASURING) - VALUE_WIDTH)
        lines += [(Span(" " * left), *row) for row in upper]
        lines.append((Span(" "), deviation_arrow(each.direction), *name, *bottom, now, usual))
    return [*lines, (Span(f"{'   changes':<{left}}", "dim"), *_render_marks(view, axis))]


def _label_values(view: DrillView, shown: list[Series]) -> str:
    """Say when the values were measured."""
    age_s = view.results_age_s
    if age_s is None or all(each.is_live for each in shown):
        return "now"
    if any(each.is_live for each in shown):
        return "latest"
    return f"{age_s:.0f}s ago"


def _drop_cells(row: Row, count: int) -> Row:
    """Remove the last cells of a chart, whose characters each fill one."""
    cells = [Span(character, style) for text, style in row for character in text]
    return tuple(cells[:-count])


def _render_marks(view: DrillView, axis: TimeAxis) -> Row:
    """Mark the changes and the first page. The trainee's own changes are marked only where there is room."""
    marks = changes.list_marks(view)
    others = [mark for mark in marks if mark.text != changes.OWN_MARK]
    others += [Mark(page.at_s, "▲", "bad") for page in view.pages[:1]]
    own = {axis.column(mark.at_s): mark for mark in marks if mark.text == changes.OWN_MARK}
    ordered = sorted([*others, *own.values()])
    # The word follows the page's mark only if it displaces no other mark.
    for index, mark in enumerate(ordered):
        following = axis.column(ordered[index + 1].at_s) if ordered[index + 1 :] else axis.width + VALUE_WIDTH
        if mark.text == "▲" and following > axis.column(mark.at_s) + len("▲page") + len(others):
            ordered[index] = mark._replace(text="▲page")
    return draw_marks(ordered, axis, VALUE_WIDTH)


def _event_rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the event counts for as many recent batches as fit."""
    events = sorted_event_trends(view)
    if not events:
        return [(Span(" No events yet.", "dim"),)]
    name_cells = _name_column_width(events, width)
    max_columns = max(1, (width - name_cells - 2) // COLUMN_WIDTH)
    first = max(0, len(view.batches) - max_columns)
    selected = selected_item_index(ui, [event.name for event in events])
    focused = is_focused(ui, PANE)
    shown = window_around(len(events), selected if focused else 0, height - 1)
    head: list[Span] = [Span(_count_label(len(shown), len(events), overflow_key(ui, PANE))[: name_cells - 3], "axis")]
    for index, batch in enumerate(view.batches[first:]):
        pad(head, name_cells + index * COLUMN_WIDTH - 2)
        head.append(Span(f"{format_minutes(batch.began_s):>5}", "axis"))
    return [
        tuple(head),
        *(tuple(_event_row(events[i], first, name_cells, is_selected=focused and i == selected)) for i in shown),
    ]


def _name_column_width(trends: list[EventTrend], width: int) -> int:
    """Return the width of the name column: enough for the longest name, as long as two batches still fit."""
    needed = NAME_MARGIN + max(len(trend.name) for trend in trends)
    return max(NAME_WIDTH_MIN, min(needed, width - 2 * COLUMN_WIDTH - 2))


def _count_label(shown_count: int, total: int, key: str) -> str:
    """Return the column heading, which says how many events fit and which key shows the others."""
    return f" {total} log events" if shown_count == total else f" {shown_count} of {total} events, {key} for more"


def _event_row(trend: EventTrend, first_batch_index: int, name_width: int, *, is_selected: bool) -> list[Span]:
    highlight = "+selected" if is_selected else ""
    style = "warn" if trend.deviation else "text"
    (name,) = clip((Span(trend.name, f"{style}{highlight}"),), name_width - NAME_MARGIN)
    spans: list[Span] = [
        Span("▸" if is_selected else " ", "selected" if is_selected else ""),
        deviation_arrow(trend.deviation),
        name,
    ]
    for index, count in enumerate(trend.counts[first_batch_index:]):
        pad(spans, name_width + index * COLUMN_WIDTH - 1)
        spans.append(Span(f"{_format_count(count):>4}", "text" if count else "faint"))
    return spans


def _format_count(count: int) -> str:
    """Format a count in at most four cells, such as `9999` or `25k`. Zero is a dot."""
    return f"{round(count / 1_000)}k" if count > 9_999 else str(count or "·")
