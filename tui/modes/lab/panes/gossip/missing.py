"""Draws the nodes that lack a rumor, each with the reason. A running node looks as it does on the other screens."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.queries.reach import Absence
from tui.widgets.cluster_picture.cards import draw_border, put_centred
from tui.widgets.cluster_picture.layout import Box
from tui.widgets.cluster_picture.scene import Label, Node
from tui.widgets.cursor import NodeSelection
from tui.widgets.drawing.canvas import Canvas

HEADING = Label(("no rumor",), "warn+bold")
_CARD_HEIGHT = 3
_COLUMN_WIDTH_MIN = 15  # a card that says "○ n12 cut off"
# Maps a reason to (glyph, words, style).
_LOOKS = {
    Absence.CUT_OFF: ("○", "cut off", "follower"),
    Absence.DOWN: ("✖", "down", "dead"),
    Absence.PAUSED: ("‖", "paused", "paused"),
    Absence.NO_SOURCE: ("○", "no source", "follower"),
    Absence.NOT_YET: ("○", "not yet", "follower"),
}


class Missing(NamedTuple):
    node: NodeId
    reason: Absence
    has_lost: bool  # it had the rumor before a crash


def measure_column(nodes: Sequence[Missing], height: int, width_max: int) -> int:
    """Return the width that `draw_column` needs in `height` rows, as far as `width_max` allows."""
    if not nodes:
        return 0
    name_rows = max(1, height - 2 * len({each.reason for each in nodes}))  # a group has a heading, and a partial row
    names_width = -(-len(nodes) // name_rows) * _measure_name(nodes)
    return max(_COLUMN_WIDTH_MIN, min(width_max, names_width))


def draw_column(canvas: Canvas, nodes: Sequence[Missing], selection: NodeSelection, area: Box) -> None:
    """Draw a heading, and below it a card or a line for each node, or else the names under each reason."""
    canvas.put(area.columns.start, area.rows.start, HEADING.wordings[0], HEADING.style)
    rows = area.rows[1:]
    if len(nodes) > len(rows):
        _draw_groups(canvas, nodes, selection, Box(area.columns, rows))
        return
    has_cards = _CARD_HEIGHT * len(nodes) <= len(rows)
    for index, (node, reason, has_lost) in enumerate(nodes):
        glyph, words, style = _LOOKS[reason]
        x, y = area.columns.start, rows[index]
        if has_cards:
            x, y = x + 1, rows[int((index + 0.5) * len(rows) / len(nodes))]
            draw_border(canvas, Node(node, node, style, Label()), Box(area.columns, range(y - 1, y + 2)))
            note = " lost it " if has_lost else " running " if style == "follower" else ""
            put_centred(canvas, area.columns, y + 1, note, "dim")
        canvas.put(x, y, f"{glyph} {node} {words}", style)
        canvas.put(x + 2, y, node, selection.cursor_at(node).style_in_picture(style))


def _draw_groups(canvas: Canvas, nodes: Sequence[Missing], selection: NodeSelection, area: Box) -> None:
    groups: dict[Absence, list[NodeId]] = defaultdict(list)
    for each in nodes:
        groups[each.reason].append(each.node)
    lefts = area.columns[: 2 - _measure_name(nodes) : _measure_name(nodes)]
    rows = area.rows
    # The small groups come first, and leave their spare rows to the large ones.
    for index, (reason, names) in enumerate(sorted(groups.items(), key=lambda group: len(group[1]))):
        glyph, words, style = _LOOKS[reason]
        height = min(max(1, len(rows) // (len(groups) - index)), 1 + -(-len(names) // len(lefts)))
        own, rows = rows[:height], rows[height:]
        if own:
            canvas.put(area.columns.start, own.start, f"{glyph} {len(names)} {words}", f"{style}+bold")
        places = [(x, y) for y in own[1:] for x in lefts]
        if len(names) > len(places) > 0:
            canvas.put(*places.pop(), f"+{len(names) - len(places)}", "dim")
            if selection.node in names[len(places) :]:
                names.insert(0, selection.node)
        for name, place in zip(names, places, strict=False):
            canvas.put(*place, name, selection.cursor_at(name).style_in_picture(style))


def _measure_name(nodes: Sequence[Missing]) -> int:
    return 1 + max(len(each.node) for each in nodes)
