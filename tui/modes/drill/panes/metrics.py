"""The METRICS pane of the on-call console: charts of traffic, errors and latency, then a table of log event counts.

The table has a column for each batch, and a row for each event that a process logs, such as "payd charged". The events
whose counts deviate most from the healthy baseline batches come first. Pressing Enter on an event shows its log lines.
"""

from __future__ import annotations

from scenarios.drill.trainee.observations import APPLICATION_SIGNALS
from scenarios.drill.trainee.trends import BatchState, EventTrend, baseline_observations, event_trends, signal_trends
from tui.modes.drill.panes.charts import chart_rows
from tui.modes.drill.panes.rendering import batch_status, deviation_arrow, is_focused, overflow_key, selected_item_index
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, pad, window_around

NAME_WIDTH_MIN = 32
NAME_MARGIN = 5  # the cursor and arrow before a name, and the gap after it
COLUMN_WIDTH = 6
# The minimum height of the event table, including its heading. The charts are omitted if they would leave less.
EVENT_ROWS_MIN = 3
EVENT_ROWS_PREFERRED = 6  # the charts get taller only if this many rows remain for the event table
CHART_ROWS_MAX = 3
# Shown if no baseline batch had a valid result, for example because the host was overloaded.
NO_BASELINE = " No baseline: no healthy batch has been scored."


def sorted_event_trends(view: DrillView) -> list[EventTrend]:
    """Return each event's counts per batch, with the largest deviation from the baseline first."""
    return event_trends(view.observed_batches)


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the charts, and below them as many event counts as fit."""
    charts = _chart_rows(view, ui, width, height)
    return fit([*charts, *_event_rows(view, ui, width, height - len(charts))], width, height, ascii=ui.ascii)


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the event in row `line`, or None."""
    names = [event.name for event in sorted_event_trends(view)]
    top = len(_chart_rows(view, ui, width, height)) + 1
    shown = window_around(len(names), selected_item_index(ui, names), height - top)
    return shown[line - top] if 0 <= line - top < len(shown) else None


def _chart_rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    trends = signal_trends(view.observed_batches)
    # In a low pane, the application's charts give way, beginning with those that have always been normal.
    optional = [trend for trend in reversed(trends) if trend.name in APPLICATION_SIGNALS]
    for trend in sorted(optional, key=lambda trend: any(trend.directions)):
        event_rows = EVENT_ROWS_MIN if any(trend.directions) else EVENT_ROWS_PREFERRED
        if height < 1 + len(trends) + event_rows:
            trends.remove(trend)
    charts: list[Row] = []
    if trends and height >= 1 + len(trends) + EVENT_ROWS_MIN:
        chart_height = min(CHART_ROWS_MAX, max(1, (height - 1 - EVENT_ROWS_PREFERRED) // len(trends)))
        charts = chart_rows(view, trends, width, chart_height, ascii=ui.ascii)
        has_unscored = any(batch.state == BatchState.UNSCORED for batch in view.batches)
        if has_unscored and not baseline_observations(view.observed_batches):
            charts.append(((NO_BASELINE, "dim"),))
    return charts


def _event_rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the event counts for as many recent batches as fit."""
    events = sorted_event_trends(view)
    if not events:
        return [((" No events yet.", "dim"),)]
    name_cells = _name_column_width(events, width)
    max_columns = max(1, (width - name_cells - 2) // COLUMN_WIDTH)
    first = max(0, len(view.batches) - max_columns)
    selected = selected_item_index(ui, [event.name for event in events])
    focused = is_focused(ui, "batch_metrics")
    shown = window_around(len(events), selected if focused else 0, height - 1)
    head: list[Span] = [
        (_count_label(len(shown), len(events), overflow_key(ui, "batch_metrics"))[: name_cells - 1], "axis")
    ]
    for index, batch in enumerate(view.batches[first:]):
        glyph, style = batch_status(batch)
        pad(head, name_cells + index * COLUMN_WIDTH)
        head += [(f"{batch.number:>3}", "axis"), (glyph[0], style)]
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
    return f" {total} events" if shown_count == total else f" {shown_count} of {total} events, {key} for more"


def _event_row(trend: EventTrend, first_batch_index: int, name_width: int, *, is_selected: bool) -> list[Span]:
    highlight = "+cursor" if is_selected else ""
    style = "warn" if trend.deviation else "text"
    (name,) = clip(((trend.name, f"{style}{highlight}"),), name_width - NAME_MARGIN)
    spans: list[Span] = [
        ("▸" if is_selected else " ", "cursor" if is_selected else ""),
        deviation_arrow(trend.deviation),
        name,
    ]
    for index, count in enumerate(trend.counts[first_batch_index:]):
        pad(spans, name_width + index * COLUMN_WIDTH - 1)
        spans.append((f"{_format_count(count):>4}", "text" if count else "faint"))
    return spans


def _format_count(count: int) -> str:
    """Format a count in at most four cells, such as `9999` or `25k`. Zero is a dot."""
    return f"{round(count / 1_000)}k" if count > 9_999 else str(count or "·")
