"""The table of routes, which a drill on a team's own application shows at the top of the METRICS pane.

─ ROUTES ──────── rate  usual errors    p99  usual
 ▲ buyer → web   1.8/s  2.4/s   100%  12 ms  31 ms  500 Internal Server Error
   worker → bank   2/s    2/s     0%   4 ms   4 ms
"""

from rich.cells import cell_len

from scenarios.drill.trainee.routes import COLUMNS, RouteState
from tui.modes.drill.panes.rendering import render_title, rule_style
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.borders import fill_to_width
from tui.widgets.drawing.spans import clip, width_of

_COLUMN_WIDTH = 7
_NAME_WIDTH_RANGE = (10, 26)  # the title needs the first, and the second leaves room for the figures at 80 columns


def count_rows(view: DrillView) -> int:
    return 1 + len(view.routes) if view.routes else 0


def render(view: DrillView, ui: UiState, pane: str, width: int, height: int) -> list[Row]:
    """Render the heading, and the routes that fit. The healthy ones are the first to be left out."""
    ranked = sorted(view.routes, key=_rank)[: max(0, height - 1)]
    shown = [route for route in view.routes if route in ranked]
    narrowest, widest = _NAME_WIDTH_RANGE
    name_width = min(widest, max(narrowest, *(cell_len(route.name) for route in view.routes)))
    rule = rule_style(ui, pane)
    title: Row = (Span("─", rule), render_title(ui, pane, "ROUTES"))
    columns = "".join(f"{name:>{_COLUMN_WIDTH}}" for name in COLUMNS)
    heading: Row = (*title, Span("─" * (3 + name_width - width_of(title)), rule), Span(f"{columns} ", "dim"))
    hidden = len(view.routes) - len(shown)
    more: Row = (Span(f" {hidden} more ", "dim"),) if hidden else ()
    heading = (*heading, Span("─" * (width - width_of(heading) - width_of(more)), rule), *more)
    return [clip(row, width) for row in (heading, *(_render_route(route, name_width) for route in shown))]


def _rank(route: RouteState) -> tuple[bool, bool]:
    is_affected = route.has_unusual_errors or route.is_waiting or route.is_latency_unusual
    return not is_affected, not route.symptom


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
