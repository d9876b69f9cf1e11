"""Draws the links of a stage, and the messages on them. A message leaves a heavy line behind it.

Invariant: a label never covers a node, a wall or another label. Without room, a message is only
its arrowhead or its cross.
"""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import groupby
from typing import NamedTuple

from rich.cells import cell_len

from tui.widgets.cluster_picture.layout import Box
from tui.widgets.cluster_picture.links import CHARACTERS, DOWN, LEFT, RIGHT, UP
from tui.widgets.cluster_picture.scene import Label, Link, Message, Stroke
from tui.widgets.cluster_picture.stage import Path, Stage
from tui.widgets.drawing.canvas import Canvas, Point

_DIRECTIONS = {(-1, 0): LEFT, (1, 0): RIGHT, (0, -1): UP, (0, 1): DOWN}
_ARROWHEADS = {(-1, 0): "◀", (1, 0): "▶", (0, -1): "▲", (0, 1): "▼"}
_TWO_WAY_LENGTH_MIN = 18  # has room for two labels such as "no:voted"
_TRAVEL_MIN = 10  # a longer wording is used only if its label can still move by this many cells


class DrawnMessage(NamedTuple):
    message: Message
    at: Point
    text: str


class Traffic:
    """Draws on a canvas that already has the nodes and the `walls`."""

    def __init__(self, canvas: Canvas, stage: Stage, walls: Sequence[Box]) -> None:
        self._canvas = canvas
        self._stage = stage
        self._walls = {(x, y) for box in walls for x in box.columns for y in box.rows}
        self._node_cells = {(x, y) for box in stage.boxes.values() for x in box.columns for y in box.rows}
        self._label_cells: set[Point] = set()
        self._lines: dict[Point, tuple[int, str]] = {}  # the directions and the style

    def draw(self, links: Iterable[Link], messages: Sequence[Message]) -> list[DrawnMessage]:
        """Draw the messages, of which the first are the most important. Return those that have a path."""
        wires = [(link, path) for link in links if (path := self._stage.find_path(link.source, link.target))]
        journeys = [(message, path) for message in messages if (path := self._find_journey(message))]
        wired = {frozenset(link[:2]) for link, _ in wires}
        for path in dict.fromkeys(path for message, path in journeys if frozenset(message[:2]) not in wired):
            self._draw_line(path, len(path), Stroke.LIGHT, "line")
        for link, path in wires:
            self._draw_line(path, len(path), link.stroke, link.style)
            if link.stroke is Stroke.HEAVY:
                self._put_mark(path[-1], _arrowhead(path, len(path) - 1), link.style)
        prominent = {(message.source, message.target) for message in messages if not message.is_quiet}
        placed = [
            self._place(each, path, prominent >= {each[:2], (each.target, each.source)}) for each, path in journeys
        ]
        for (message, path), (_, passed) in reversed(list(zip(journeys, placed, strict=True))):
            if not message.is_quiet:
                self._draw_line(path, passed, Stroke.HEAVY, message.label.style)
                if passed == len(path) and not message.is_dropped:
                    tip = "✗" if message.is_lost else _arrowhead(path, passed - 1)
                    self._put_mark(path[-1], tip, message.label.style)
        for link, path in wires:
            if link.label:
                self._label_link(link.label, path, is_blocked=link.is_blocked)
        # Labels come last, so that no arrowhead replaces a letter.
        for drawn, _ in sorted(placed, key=lambda each: len(each[0].text)):
            style = drawn.message.label.style
            if len(drawn.text) == 1:
                self._put_mark(drawn.at, drawn.text, style)
            else:
                self._canvas.put(*drawn.at, drawn.text, f"{style}+{'tinted' if drawn.message.is_quiet else 'inverse'}")
        return [drawn for drawn, _ in placed]

    def _label_link(self, label: Label, path: Path, *, is_blocked: bool) -> None:
        text = f" {label.fitted(len(path))} "
        if at := self._find_room(_find_lane(path), cell_len(text), 0.5):
            self._canvas.put(*at, text, label.style)
        if is_blocked:  # visible even while a message takes the label's place
            self._put_mark(path[-1], "╳", label.style)

    def _find_journey(self, message: Message) -> Path:
        """Return the path up to the receiver, or to where the network drops the message: at a wall, or on the way."""
        path = self._stage.find_path(message.source, message.target)
        if not (path and message.is_dropped):
            return path
        # Two thirds of the way still show for whom the message was meant.
        return path[: next((index for index, cell in enumerate(path) if cell in self._walls), 2 * len(path) // 3 + 1)]

    def _place(self, message: Message, path: Path, is_two_way: bool) -> tuple[DrawnMessage, int]:
        """Return the message's label, and how many cells of its path it has passed."""
        index = round(message.progress * (len(path) - 1))
        lane = _find_lane(path)
        passed = min(1, max(0, (index - path.index(lane[0])) / max(1, len(lane) - 1)))
        if is_two_way and len(lane) >= _TWO_WAY_LENGTH_MIN:
            # Oncoming labels meet in the middle and swap halves, so that neither pushes the other back.
            half = len(lane) // 2
            lane, passed = (
                (lane[:half], min(1, 2 * passed)) if message.progress <= 0.5 else (lane[-half:], max(0, 2 * passed - 1))
            )
        for text in _list_texts(message, lane):
            if at := self._find_room(lane, cell_len(text), passed):
                return DrawnMessage(message, at, text), index + 1
        return DrawnMessage(message, path[index], "✗" if message.is_lost else _arrowhead(path, index)), index + 1

    def _find_room(self, lane: Path, width: int, passed: float) -> Point | None:
        """Reserve the free place on a lane that is nearest to the share `passed` of it."""
        (start, y), (end, _) = lane[0], lane[-1]
        left, spare = min(start, end), len(lane) - width
        if spare > 2:  # keep the corners visible
            left, spare = left + 1, spare - 2
        wanted = left + (spare // 2 if spare < 0 else round(spare * (passed if end > start else 1 - passed)))
        for x in sorted(range(left + min(0, spare), left + max(0, spare) + 1), key=lambda x: abs(x - wanted)):
            cells = {(x + offset, y) for offset in range(width)}
            is_free = all(cells.isdisjoint(taken) for taken in (self._label_cells, self._node_cells, self._walls))
            if is_free and 0 <= x <= self._canvas.width - width:
                self._label_cells |= cells
                return x, y
        return None

    def _draw_line(self, path: Path, length: int, stroke: Stroke, style: str) -> None:
        characters = CHARACTERS[stroke]
        for cell, directions in _list_directions(path)[:length]:
            if cell in self._node_cells:
                below = self._canvas.style_at(*cell) or ""
                if "inverse" not in below:  # a solid card has no border to join
                    self._canvas.put(*cell, "┷" if self._canvas.character_at(*cell) in "━┷" else "┴", below)
            elif cell not in self._walls:
                earlier, earlier_style = self._lines.get(cell, (0, ""))
                # Lines that share a stretch fork. Lines that only cross do not join.
                joined = directions | earlier if earlier & directions and earlier_style == style else directions
                self._lines[cell] = joined, style
                self._canvas.put_cell(cell, characters[joined], style)

    def _put_mark(self, cell: Point, mark: str, style: str) -> None:
        below = self._canvas.style_at(*cell) or ""
        self._canvas.put(*cell, mark, below if "inverse" in below else style)


def _list_texts(message: Message, lane: Path) -> list[str]:
    """Return the forms of a message's label, longest first."""
    *longer, shortest = message.label.wordings
    if not shortest:
        return []
    wording = Label((*longer, "")).fitted(max(0, len(lane) - _TRAVEL_MIN)) or shortest
    is_rightward = lane[-1] > lane[0]
    mark = "✗" if message.is_lost else "▶" if is_rightward else "◀"
    padded = [f" {each} {mark}" if is_rightward else f"{mark} {each} " for each in (wording, shortest)]
    tight = shortest + mark if is_rightward else mark + shortest
    return [*(text for text in padded if cell_len(text) + 2 < len(lane)), tight]


def _arrowhead(path: Path, index: int) -> str:
    (x, y), (to_x, to_y) = path[max(0, index - 1)], path[min(max(1, index), len(path) - 1)]
    return _ARROWHEADS.get((to_x - x, to_y - y), "•")


@lru_cache(maxsize=512)
def _find_lane(path: Path) -> Path:
    """Return the longest horizontal stretch, which is the only one with room for a label."""
    return max((tuple(cells) for _, cells in groupby(path, key=lambda cell: cell[1])), key=len)


@lru_cache(maxsize=512)
def _list_directions(path: Path) -> list[tuple[Point, int]]:
    return [
        ((x, y), sum({_DIRECTIONS.get((a - x, b - y), 0) for a, b in path[max(0, index - 1) : index + 2]}))
        for index, (x, y) in enumerate(path)
    ]
