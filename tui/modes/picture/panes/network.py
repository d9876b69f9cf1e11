"""Draws the nodes of a frame, the partition and the cut links between them, and the messages in flight.

Invariant: a message never covers a node or another message. One that finds no room is counted instead.
"""

from __future__ import annotations

from functools import lru_cache
from itertools import combinations
from math import dist

from rich.cells import cell_len

from cluster.causes.picture.clip import Flight
from cluster.causes.picture.contents import CLIENT
from cluster.causes.picture.focus import Label, Weight
from cluster.causes.picture.frames import Frame, Sides
from cluster.core.types import NodeId
from tui.modes.picture.panes.cards import CARD_HEIGHT, CARD_WIDTH, render_card, render_label
from tui.modes.picture.panes.details import render_client
from tui.modes.picture.panes.placement import left_edge, place_on_grid, place_on_ring
from tui.state import Row
from tui.widgets.drawing.canvas import Canvas, Point
from tui.widgets.drawing.spans import width_of

_LABEL_WIDTH = 4
_NAMED_CUTS_MAX = 10  # all links of five nodes; more names would leave no room for messages
_ARC_SIZE = 201  # before scaling
_STYLE_BY_WEIGHT = {
    Weight.VOTE: "candidate+inverse",
    Weight.DATA: "good+inverse",
    Weight.HEARTBEAT: "follower",
    Weight.BACKGROUND: "faint",
}
# Where to try a message's label, relative to its position on the link.
_NUDGES = ((0, 0), (-2, 0), (2, 0), (0, -1), (0, 1), (-4, 0), (4, 0), (0, -2), (0, 2))


def label_style(label: Label) -> str:
    return "bad+inverse" if label.is_rejection else _STYLE_BY_WEIGHT[label.weight]


class NetworkDrawing:
    """The drawing of one frame.

    Attributes:
        positions: The center of each node.
        drawn: Each flight that found room, with the position and the text of its label.
        hidden_nodes: The nodes that found no room.
        cuts: The cut links. One that is cut in both directions appears once.
    """

    def __init__(self, frame: Frame, width: int, height: int, *, ascii: bool, selected: NodeId = "") -> None:
        self._frame = frame
        self._down_arrow = " ↓" if ascii else "↓"  # in ASCII it is a letter
        self._canvas = Canvas(width, height)
        nodes_height = height - 1 if frame.focus.shows_details else height  # the client has the last row
        positions, self._has_cards = _lay_out(frame.groups, width, nodes_height)
        self.positions = {**positions, CLIENT: (len(CLIENT) // 2 + 1, height - 1)} if frame.has_client else positions
        self._walls = [left_edge(number, frame.sides, width) for number in range(1, len(frame.sides))]
        self.drawn: list[tuple[Flight, Point, str]] = []
        self.hidden_nodes: list[NodeId] = []
        for node in frame.nodes:
            lines: list[Row] = (
                render_card(frame, node, ascii=ascii) if self._has_cards else [(render_label(frame, node),)]
            )
            self._draw_node(node.node, lines, is_selected=node.node == selected)
        if frame.has_client:
            self._put_row(1, height - 1, render_client(frame))
        self.cuts = sorted((a, b) for a, b in frame.cuts if a < b or (b, a) not in frame.cuts)
        routes = {(a, b): _trace_link(positions[a], positions[b], self._has_cards) for a, b in self.cuts}
        for link, route in routes.items():
            self._mark_cut(*link, route)
        for flight in sorted(frame.flights, key=lambda flight: (-flight.label.weight.value, flight.lost is None)):
            self._draw_label(flight)
        for x in self._walls:
            self._fill([(x, y) for y in range(nodes_height)], "┃", "cut")
        for route in routes.values():
            self._fill(route, "┄", "cut")
        for flight, _, _ in self.drawn:
            if flight.label.weight in (Weight.VOTE, Weight.DATA):
                self._fill(self._route(flight)[::2], "·", "line")

    def to_rows(self) -> list[Row]:
        return self._canvas.to_rows()

    def _draw_node(self, node: NodeId, lines: list[Row], *, is_selected: bool) -> None:
        x, y = self.positions[node]
        top = y - len(lines) // 2
        left = max(0, x - (CARD_WIDTH if len(lines) > 1 else _LABEL_WIDTH) // 2)
        if self._frame.server_names:  # a name can be wider than a card
            left = max(0, min(left, self._canvas.width - width_of(lines[0])))
        if not self._has_room(left, top, width_of(lines[0])):
            self.hidden_nodes.append(node)
            return
        for number, line in enumerate(lines):
            self._put_row(left, top + number, line)
        if is_selected:
            self._canvas.overlay_style(left, top, width_of(lines[0]), "cursor")

    def _put_row(self, x: int, y: int, row: Row) -> None:
        for text, style in row:
            self._canvas.put(x, y, text, style)
            x += cell_len(text)

    def _mark_cut(self, sender: NodeId, receiver: NodeId, route: tuple[Point, ...]) -> None:
        """Name a link as near to its middle as there is room, or else only cross it out."""
        cross = "╳" if (receiver, sender) in self._frame.cuts else "→╳"
        text = f"{self._frame.name_of(sender)} {cross} {self._frame.name_of(receiver)}"
        middle = route[len(route) // 2]
        for x, y in sorted(route, key=lambda cell: dist(cell, middle)) if len(self.cuts) <= _NAMED_CUTS_MAX else ():
            left = max(0, x - len(text) // 2)
            if self._has_room(left - 1, y, len(text) + 2):
                self._canvas.put(left, y, text, "bad")
                return
        self._fill([middle], "╳", "bad")

    def _route(self, flight: Flight) -> tuple[Point, ...]:
        """Return the cells that a message passes, up to its receiver or to the place where it is lost."""
        start = self.positions[flight.sent.sender]
        end = self.positions[flight.sent.receiver]
        route = _trace_link(start, end, self._has_cards)
        if flight.lost is None or flight.lost.cause in ("down", "full"):
            return route
        walls = [index for index, (x, _) in enumerate(route) if x in self._walls and flight.lost.cause == "cut"]
        return route[: (walls[0] if walls else len(route) // 2) + 1]

    def _draw_label(self, flight: Flight) -> None:
        route = self._route(flight)
        x, y = route[round(flight.progress(self._frame.screen_s) * (len(route) - 1))]
        if flight.lost is not None and self._frame.screen_s >= flight.ended_s:
            text, style = f"✗{flight.label.text}", "bad"
        else:
            text, style = self._with_arrow(flight), label_style(flight.label)
        for right, down in _NUDGES:
            left = x + right - cell_len(text) // 2
            if self._has_room(left - 1, y + down, cell_len(text) + 2):
                self._canvas.put(left, y + down, text, style)
                self.drawn.append((flight, (left, y + down), text))
                return

    def _with_arrow(self, flight: Flight) -> str:
        start = self.positions[flight.sent.sender]
        end = self.positions[flight.sent.receiver]
        text = flight.label.text
        if abs(end[0] - start[0]) < 2 * abs(end[1] - start[1]):  # a cell is twice as high as it is wide
            return text + self._down_arrow if end[1] > start[1] else f"{text}↑"
        return f"{text}→" if end[0] > start[0] else f"←{text}"

    def _has_room(self, x: int, y: int, length: int) -> bool:
        canvas = self._canvas
        return -1 <= x <= canvas.width - length and 0 <= y < canvas.height and canvas.is_blank(x, y, length)

    def _fill(self, cells: list[Point] | tuple[Point, ...], character: str, style: str) -> None:
        for x, y in cells:
            if self._has_room(x, y, 1):
                self._canvas.put(x, y, character, style)


@lru_cache(maxsize=8)
def _lay_out(groups: Sides, width: int, height: int) -> tuple[dict[NodeId, Point], bool]:
    """Place each group on a ring, or on a grid if it is too large. Also return whether there is room for cards."""
    with_cards: dict[NodeId, Point] = {}
    with_labels: dict[NodeId, Point] = {}
    for number, group in enumerate(groups):
        left = left_edge(number, groups, width) + 1
        room = left_edge(number + 1, groups, width) - left
        ring = place_on_ring(group, left, room, height)
        shape = _place_facing_partition(group, is_left=not number) if len(groups) > 1 and len(group) > 2 else ring
        left_margin = max(CARD_WIDTH // 2, room // 4 if number else 0)
        right_margin = max(CARD_WIDTH // 2, room // 4 if number + 1 < len(groups) else 0)
        with_cards |= _spread(shape, (left + left_margin, 1), (left + room - 2 - right_margin, height - 2))
        if _overlap(ring, _LABEL_WIDTH + 1, 1):
            ring = place_on_grid(group, 0, min(room, 5 * round((1.3 * len(group)) ** 0.5) + 2), height)
            ring = ring if not _overlap(ring, _LABEL_WIDTH, 1) else place_on_grid(group, 0, room, height)
        with_labels |= _spread(ring, (left + 2, 0), (left + room - 3, height - 1))
    has_cards = height >= CARD_HEIGHT and not _overlap(with_cards, CARD_WIDTH + 1, CARD_HEIGHT)
    return (with_cards if has_cards else with_labels), has_cards


def _place_facing_partition(group: tuple[NodeId, ...], *, is_left: bool) -> dict[NodeId, Point]:
    """Place nodes on an arc that is open towards the partition, so that none is in the way of another's messages."""
    ring = place_on_ring(("gap", *group), 0, _ARC_SIZE, _ARC_SIZE)
    return {node: (-y if is_left else y, -x) for node, (x, y) in ring.items() if node in group}


def _spread(positions: dict[NodeId, Point], top_left: Point, bottom_right: Point) -> dict[NodeId, Point]:
    """Scale positions so that they fill a rectangle."""

    def scale(value: int, axis: int) -> int:
        low = min(point[axis] for point in positions.values())
        high = max(point[axis] for point in positions.values())
        share = (value - low) / (high - low) if high - low > 1 - axis else 0.5  # rounding can shift x by one
        return round(top_left[axis] + share * (bottom_right[axis] - top_left[axis]))

    return {node: (scale(x, 0), scale(y, 1)) for node, (x, y) in positions.items()}


def _overlap(positions: dict[NodeId, Point], width: int, height: int) -> bool:
    return any(abs(a[0] - b[0]) < width and abs(a[1] - b[1]) < height for a, b in combinations(positions.values(), 2))


@lru_cache(maxsize=1024)
def _trace_link(start: Point, end: Point, has_cards: bool) -> tuple[Point, ...]:
    """Return the cells of a straight line, without those that the nodes at its ends cover."""
    length = max(1, abs(end[0] - start[0]), abs(end[1] - start[1]))
    line = [
        (round(start[0] + (end[0] - start[0]) * step / length), round(start[1] + (end[1] - start[1]) * step / length))
        for step in range(length + 1)
    ]
    reach_x, reach_y = (CARD_WIDTH // 2 + 1, 1) if has_cards else (_LABEL_WIDTH // 2, 0)
    free = [(x, y) for x, y in line if all(abs(x - a) > reach_x or abs(y - b) > reach_y for a, b in (start, end))]
    return tuple(free or [line[length // 2]])
