"""Draws who told whom, the wall that stops the rumor, and the nodes that lack it on each side of the wall.

Invariant: a holder is in the tree, or counted below its hop. The selected node's path is the last to be omitted.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.freeze import lab_duration_us
from cluster.telemetry.reach import UNKNOWN_SENDER, Reach
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.gossip.missing import Missing, draw_column, measure_column
from tui.state import Row
from tui.widgets.cluster_picture.cards import draw_border, put_centred
from tui.widgets.cluster_picture.layout import Box
from tui.widgets.cluster_picture.messages import Traffic
from tui.widgets.cluster_picture.picture import draw_wall
from tui.widgets.cluster_picture.scene import Label, Link, Node, Stroke
from tui.widgets.cluster_picture.stage import Stage
from tui.widgets.cluster_picture.tree import arrange_tree
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import duration

_SIZE_MIN = (50, 3)  # two columns of missing nodes, the wall and the origin; the headings, a node and the counts
_WALL_WIDTH = 3
_BLOCKED_ARROW_WIDTH = 4
_HOP_WIDTH_MAX = 30  # the eye loses a longer arrow
_DELAY_WIDTH = len("120 ms")
_SHUFFLES = 8  # the tree is laid out again for every delivery, so it gets fewer attempts than a talk's


class _Tile(NamedTuple):
    """A delivery. `key` and `parent` identify tiles, because a node that has crashed can have two.

    `style` is "good" for a running holder, "paused" for a paused one, and "dim" for a process that has lost the rumor.
    """

    key: str
    parent: str
    node: NodeId
    sender: NodeId
    hop: int
    delay: str
    style: str


def render_tree(view: ClusterView, reach: Reach, selected: NodeId, width: int, height: int) -> list[Row]:
    """Return exactly `height` rows."""
    if width < _SIZE_MIN[0] or height < _SIZE_MIN[1]:
        return [()] * height
    never_reached = set(reach.never_reached)
    lacking = [] if reach.is_withdrawn else sorted_by_number(reach.missing)
    missing = [Missing(node, reach.missing[node], node not in never_reached) for node in lacking]
    near = tuple(each for each in missing if each.node not in reach.unreachable)
    far = tuple(each for each in missing if each.node in reach.unreachable)
    return _draw(_list_tiles(view, reach), near, far, selected, width, height)


def _list_tiles(view: ClusterView, reach: Reach) -> tuple[_Tile, ...]:
    """Return the holders' deliveries, and those of the crashed processes on their paths."""
    deliveries = reach.deliveries
    needed = {0, *reach.holders.values()}
    for index in reversed(range(len(deliveries))):
        if index in needed:
            needed.add(deliveries[index].parent)
    tiles: dict[int, _Tile] = {}
    for index in sorted(needed - {-1}):
        node, sender, parent, at_us, _ = deliveries[index]
        style = "dim"
        if reach.holders.get(node) == index and not reach.is_withdrawn:
            style = "paused" if view.nodes[node].process == "paused" else "good"
        delay = duration(lab_duration_us(view, reach.began_us, at_us)) if sender not in ("", UNKNOWN_SENDER) else ""
        parent_key, hop = (tiles[parent].key, tiles[parent].hop + 1) if index else ("", 0)
        tiles[index] = _Tile(str(index), parent_key, node, sender, hop, delay, style)
    return tuple(tiles.values())


@lru_cache(maxsize=4)  # the picture changes only with a delivery, a fault or the selection
def _draw(
    tiles: tuple[_Tile, ...], near: tuple[Missing, ...], far: tuple[Missing, ...], selected: NodeId, width: int, height: int
) -> list[Row]:
    canvas = Canvas(width, height)
    rows = range(height)
    right = width - 1
    wall = None
    column_width_max = width // (5 if near and far else 3)
    for nodes in filter(None, (far, near)):
        left = right - measure_column(nodes, height, column_width_max)
        draw_column(canvas, nodes, selected, Box(range(left, right), rows))
        right = left - 2
        if nodes is far:
            wall = left - 1 - _WALL_WIDTH
            draw_wall(canvas, Box(range(wall, wall + _WALL_WIDTH), rows))
            right = wall - (1 if near else _BLOCKED_ARROW_WIDTH)
    stage = _draw_deliveries(canvas, tiles, selected, Box(range(1, right), rows))
    if wall is not None:
        _draw_blocked_arrows(canvas, tiles, stage, wall)
    return canvas.to_rows()


def _draw_deliveries(canvas: Canvas, tiles: Sequence[_Tile], selected: NodeId, area: Box) -> Stage:
    """Draw the tree with the widest tiles that fit. If none do, draw a part, and count the rest."""
    name_width = max(len(tile.node) + 2 * (tile.style == "dim") + (tile.style == "paused") for tile in tiles)
    label_width = max(len(_label(tile)) for tile in tiles)
    columns = area.columns[: _HOP_WIDTH_MAX * (1 + max(tile.hop for tile in tiles))]
    below = Box(columns, area.rows[1:])
    for tile_width in (label_width + 1 + _DELAY_WIDTH, max(label_width, _DELAY_WIDTH), label_width, name_width):
        stage, lefts = _arrange(tiles, tile_width, below, _SHUFFLES)
        if len(stage.boxes) == len(tiles):
            break
    else:
        below = Box(columns, area.rows[1:-1])
        stage, lefts = _arrange(_put_path_first(tiles, selected), name_width, below, 0)
        _count_omitted(canvas, [tile for tile in tiles if tile.key not in stage.boxes], lefts, area)
    for hop, x in enumerate(lefts):
        canvas.put(x, area.rows.start, f"hop {hop}" if hop else "start", "heading")
    shown = [tile for tile in tiles if tile.key in stage.boxes]
    for tile in shown:
        _draw_tile(canvas, tile, stage.boxes[tile.key], has_glyph=tile_width >= label_width, selected=selected)
    links = [
        Link(tile.parent, tile.key, "good", Stroke.DASHED if tile.sender == UNKNOWN_SENDER else Stroke.HEAVY)
        for tile in shown[1:]
    ]
    Traffic(canvas, stage, ()).draw(links, ())
    return stage


def _arrange(tiles: Sequence[_Tile], tile_width: int, area: Box, shuffles: int) -> tuple[Stage, range]:
    return arrange_tree(tuple((tile.parent, tile.key) for tile in tiles), tile_width, area, shuffles)


def _put_path_first(tiles: Sequence[_Tile], selected: NodeId) -> list[_Tile]:
    path = {next((tile.key for tile in reversed(tiles) if tile.node == selected), "")}
    for tile in reversed(tiles):
        if tile.key in path:
            path.add(tile.parent)
    return sorted(tiles, key=lambda tile: tile.key not in path)


def _count_omitted(canvas: Canvas, omitted: Sequence[_Tile], lefts: range, area: Box) -> None:
    """Count the omitted holders below each hop. The last count includes the later hops."""
    counts = Counter(min(tile.hop, len(lefts) - 1) for tile in omitted if tile.style != "dim")
    for hop, x in enumerate(lefts):
        if counts[hop]:
            canvas.put(x, area.rows[-1], Label((f"+{counts[hop]} more", f"+{counts[hop]}")).fitted(lefts.step - 1), "good")


def _label(tile: _Tile) -> str:
    return {"good": f"◉ {tile.node}", "paused": f"‖ {tile.node}", "dim": f"({tile.node})"}[tile.style]


def _draw_tile(canvas: Canvas, tile: _Tile, box: Box, *, has_glyph: bool, selected: NodeId) -> None:
    has_border = len(box.rows) > 1
    inside = box.columns[1:-1] if has_border else box.columns
    y = box.rows[len(box.rows) // 2]
    label = _label(tile) if has_glyph else _label(tile).removeprefix("◉").replace(" ", "")
    has_delay = len(label) + _DELAY_WIDTH < len(inside)
    text = label + (tile.delay if has_delay else "").rjust(len(inside) - len(label))
    if has_border:
        draw_border(canvas, Node(tile.node, tile.node, tile.style, Label()), box)
        note = {"dim": "lost it", "paused": "paused"}.get(tile.style, "" if has_delay else tile.delay)
        put_centred(canvas, inside, y + 1, Label((f" {note} ", note, "")).fitted(len(inside)) if note else "", "dim")
    canvas.put(inside.start, y, text, tile.style if has_border else f"{tile.style}+tinted")
    if tile.node == selected and tile.style != "dim":
        canvas.put(inside.start + label.index(tile.node), y, tile.node, "badge")


def _draw_blocked_arrows(canvas: Canvas, tiles: Sequence[_Tile], stage: Stage, wall: int) -> None:
    """Draw an arrow to the wall from each running holder that has nothing in its way."""
    for tile in tiles:
        if tile.style == "good" and (box := stage.boxes.get(tile.key)):
            x, y = box.columns.stop, box.rows[len(box.rows) // 2]
            if canvas.is_blank(x, y, wall - x):
                canvas.put(x, y, "✗".rjust(wall - x, "╌"), "bad")
