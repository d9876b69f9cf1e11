"""Draws routed links with box-drawing characters, which join into continuous lines in every terminal."""

from collections import defaultdict
from collections.abc import Container, Sequence
from itertools import takewhile

from cluster.core.types import NodeId
from tui.widgets.cluster_picture.routing import Route
from tui.widgets.cluster_picture.scene import Stroke
from tui.widgets.drawing.canvas import Canvas, Point

# The directions in which a line leaves a cell. Their sum is an index into a stroke's characters.
LEFT, RIGHT, UP, DOWN = 1, 2, 4, 8
CHARACTERS = {
    Stroke.DASHED: " ╌╌╌╎┘└┴╎┐┌┬╎┤├┼",
    Stroke.LIGHT: " ───│┘└┴│┐┌┬│┤├┼",
    Stroke.HEAVY: " ━━━┃┛┗┻┃┓┏┳┃┫┣╋",
}


def draw_links(
    canvas: Canvas, routes: Sequence[Route], tips_y: int, *, is_above: bool, tall: Container[NodeId] = ()
) -> None:
    """Draw the routes of one band. The arrowheads are in the row `tips_y`, and the lanes lie above or below it."""
    step, to_cards, arrow = (-1, DOWN, "▼") if is_above else (1, UP, "▲")
    lanes = {
        route: tips_y + step * (route.lane + 1) for route in sorted(routes, key=lambda route: route.link.stroke.value)
    }
    directions: dict[Point, int] = defaultdict(int)
    for route, y in lanes.items():
        left, right = sorted((route.start, route.end))
        for x in range(left, right):
            directions[x, y] |= RIGHT
            directions[x + 1, y] |= LEFT
        for x in _ports(route, tall):
            directions[x, y] |= to_cards
        for x in range(left, right + 1):
            canvas.put(x, y, CHARACTERS[route.link.stroke][directions[x, y]], route.link.style)
    # Vertical lines come second, so that they pass over other lanes instead of joining them.
    for route, lane_y in lanes.items():
        link = route.link
        for x in _ports(route, tall):
            for y in range(tips_y, lane_y, step):
                directions[x, y] = UP | DOWN
                is_on_border = is_above and y == tips_y
                canvas.put(x, y, "┴" if is_on_border else CHARACTERS[link.stroke][UP | DOWN], link.style)
        if route.meets_wall:
            canvas.put(route.end, lane_y, "✗", "bad")
        elif link.is_blocked:
            canvas.put(route.end, tips_y, "✗", "bad")
        else:
            canvas.put(route.end, tips_y, arrow, link.style)
    for route, y in lanes.items():
        passing = (other for other in routes if other.lane == route.lane and other.passes(route.end))
        if all(other.link.label == route.link.label for other in passing):  # or it would seem to apply to them, too
            _draw_label(canvas, route, y, directions)


def _ports(route: Route, tall: Container[NodeId]) -> list[int]:
    ports = [] if route.link.source in tall else [route.start]
    return ports if route.meets_wall else [*ports, route.end]


def _draw_label(canvas: Canvas, route: Route, y: int, directions: dict[Point, int]) -> None:
    """Label the straight part next to the target, if the label fits whole."""
    label = route.link.label
    if label is None:
        return
    step = 1 if route.start > route.end else -1
    straight = list(takewhile(lambda x: directions[x, y] == LEFT | RIGHT, range(route.end + step, route.start, step)))
    text = label.fitted(len(straight) - 2)
    if text in label.wordings:
        # Leave one cell of the line beside the corner, if there is room.
        cells = straight[: len(text) + 3][-len(text) - 2 :]
        canvas.put(min(cells), y, f" {text} ", f"{label.style}+inverse")
