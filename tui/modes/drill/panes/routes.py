"""The table of routes, which a drill on a team's own application shows at the top of the METRICS pane.

─ ROUTES ──────── rate  usual errors    p99  usual
 ▲ buyer → web   1.8/s  2.4/s   100%  12 ms  31 ms  500 Internal Server Error
   worker → bank   2/s    2/s     0%   4 ms   4 ms
 ▲ queue emails  37 waiting for worker, growing by 2/s
"""

from rich.cells import cell_len

from scenarios.drill.trainee.routes import COLUMNS, QueueState, RouteState
from tui.modes.drill.panes.rendering import render_title, rule_style
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.borders import fill_to_width
from tui.widgets.drawing.spans import clip, width_of

_COLUMN_WIDTH = 7
_NAME_WIDTH_RANGE = (10, 26)  # the title needs the first, and the second leaves room for the figures at 80 columns
_QUEUE_NAME_WIDTH_MAX = 30  # leaves room for the depth and its growth


def count_rows(view: DrillView) -> int:
    return 1 + len(view.routes) + len(view.queues) if view.routes else 0


def render(view: DrillView, ui: UiState, pane: str, width: int, height: int) -> list[Row]:
    """Render the heading, and the routes and queues that fit. The healthy ones are the first to be left out."""
    states: list[RouteState | QueueState] = [*view.routes, *view.queues]
    ranked = sorted(states, key=_rank)[: max(0, height - 1)]
    narrowest, widest = _NAME_WIDTH_RANGE
    name_width = min(widest, max(narrowest, *(cell_len(route.name) for route in view.routes)))
    rule = rule_style(ui, pane)
    title: Row = (Span("─", rule), render_title(ui, pane, "ROUTES"))
    columns = "".join(f"{name:>{_COLUMN_WIDTH}}" for name in COLUMNS)
    heading: Row = (*title, Span("─" * (3 + name_width - width_of(title)), rule), Span(f"{columns} ", "dim"))
    hidden = len(states) - len(ranked)
    more: Row = (Span(f" {hidden} more ", "dim"),) if hidden else ()
    heading = (*heading, Span("─" * (width - width_of(heading) - width_of(more)), rule), *more)
    rows = [heading]
    rows += [_render_route(route, name_width) for route in view.routes if route in ranked]
    rows += [_render_queue(queue, name_width) for queue in view.queues if queue in ranked]
    return [clip(row, width) for row in rows]


def _rank(state: RouteState | QueueState) -> int:
    """Return 0 for a likely culprit, 1 for a backlog, 2 for another symptom, and more for a healthy row."""
    if isinstance(state, QueueState):
        if state.is_growing:
            return 1
        return 3 if state.depth else 4
    if state.has_unusual_errors or state.is_waiting or state.is_latency_unusual:
        return 0
    return 2 if state.symptom else 4


def _render_queue(queue: QueueState, name_width: int) -> Row:
    style = "warn" if queue.is_growing else "text"
    glyph = "▲" if queue.is_growing else " "
    name = clip((Span(f"queue {queue.name}", style),), _QUEUE_NAME_WIDTH_MAX)
    name = fill_to_width(name, max(name_width, width_of(name)))
    return (Span(f" {glyph} ", style), *name, Span(f"  {queue.describe_depth()}", style if queue.depth else "dim"))


def _render_route(route: RouteState, name_width: int) -> Row:
    is_failing = route.has_unusual_errors or route.is_waiting  # a route that is only idle is seldom the culprit
    style = "text"
    if route.symptom:
        style = "bad" if is_failing else "warn"
    styles = (
        "warn" if route.is_rate_unusual else "text",
        "dim",
        "bad" if route.has_unusual_errors else "text",
        "warn" if route.is_latency_unusual else "text",
        "dim",
    )
    cells = (Span(f"{text:>{_COLUMN_WIDTH}}", each) for text, each in zip(route.format_cells(), styles, strict=True))
    glyph = {"text": " ", "warn": "▲", "bad": "✖"}[style]
    name = fill_to_width(clip((Span(route.name, style),), name_width), name_width)
    return (Span(f" {glyph} ", style), *name, *cells, Span(f"  {route.symptom}", style))
