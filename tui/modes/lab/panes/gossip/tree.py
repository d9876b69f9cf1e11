"""Draws who told whom, the wall that stops the rumor, and the nodes that lack it on each side of the wall.

Invariant: a holder is in the tree, or counted below its hop. The selected node's path is the last to be omitted.
"""

from collections import Counter
from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.queries.reach import UNKNOWN_SENDER, Reach
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.gossip.missing import HEADING, Missing, draw_column, measure_column
from tui.state import Row
from tui.widgets.cluster_picture.cards import draw_border, put_centred
from tui.widgets.cluster_picture.layout import Box
from tui.widgets.cluster_picture.messages import Traffic
from tui.widgets.cluster_picture.picture import WALL_TEXT, draw_wall
from tui.widgets.cluster_picture.scene import Label, Link, Node, Stroke
from tui.widgets.cluster_picture.stage import Stage
from tui.widgets.cluster_picture.tree import count_hops, fit_first_deliveries, fit_tree, join_siblings
from tui.widgets.cursor import NodeSelection
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import duration

_SIZE_MIN = (50, 3)  # two columns of missing nodes, the wall and the origin; the headings, a node and the counts
_WALL_WIDTH = 3
_BLOCKED_ARROW_WIDTH = 4
_BLOCKED_ARROWS_MAX = 3  # more would hide the tree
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
    note: str


def render_tree(view: ClusterView, reach: Reach, selection: NodeSelection, width: int, height: int) -> list[Row]:
    """Return exactly `height` rows."""
    if width < _SIZE_MIN[0] or height < _SIZE_MIN[1]:
        return [()] * height
    never_reached = set(reach.never_reached)
    lacking = [] if reach.is_withdrawn else sorted_by_number(reach.missing)
    missing = [Missing(node, reach.missing[node], node not in never_reached) for node in lacking]
    near = tuple(each for each in missing if each.node not in reach.unreachable)
    far = tuple(each for each in missing if each.node in reach.unreachable)
    return _draw(_list_tiles(view, reach), near, far, selection, width, height)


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
        style, note = "dim", "" if reach.is_withdrawn else "lost it"
        if reach.holders.get(node) == index and not reach.is_withdrawn:
            style, note = ("paused", "paused") if view.nodes[node].process == "paused" else ("good", "")
        delay = duration(lab_duration_us(view, reach.began_us, at_us)) if sender not in ("", UNKNOWN_SENDER) else ""
        parent_key, hop = (tiles[parent].key, tiles[parent].hop + 1) if index else ("", 0)
        tiles[index] = _Tile(str(index), parent_key, node, sender, hop, delay, style, note)
    return tuple(tiles.values())


@lru_cache(maxsize=4)  # the picture changes only with a delivery, a fault or the selection
def _draw(
    tiles: tuple[_Tile, ...],
    near: tuple[Missing, ...],
    far: tuple[Missing, ...],
    selection: NodeSelection,
    width: int,
    height: int,
) -> list[Row]:
    canvas = Canvas(width, height)
    rows = range(height)
    right = width - 1
    wall = None
    column_width_max = width // (5 if near and far else 3)
    for nodes in filter(None, (far, near)):
        left = right - measure_column(nodes, height, column_width_max)
        draw_column(canvas, nodes, selection, Box(range(left, right), rows))
        right = left - 2
        if nodes is far:
            wall = left - 1 - _WALL_WIDTH
            draw_wall(canvas, Box(range(wall, wall + _WALL_WIDTH), rows))
            if height < len(WALL_TEXT):  # too low for its vertical label
                canvas.put(wall, 0, WALL_TEXT, "cut+inverse")
                canvas.put(wall + len(WALL_TEXT), 0, f" {HEADING.wordings[0]}", HEADING.style)
            right = wall - (1 if near else _BLOCKED_ARROW_WIDTH)
    stage = _draw_deliveries(canvas, tiles, selection, Box(range(1, right), rows))
    if wall is not None:
        _draw_blocked_arrows(canvas, tiles, stage, wall)
    return canvas.to_rows()


def _draw_deliveries(canvas: Canvas, tiles: Sequence[_Tile], selection: NodeSelection, area: Box) -> Stage:
    """Draw the tree with the widest tiles that fit. If none do, draw a part, and count the rest."""
    name_width = max(len(tile.node) + 2 * (tile.style == "dim") + (tile.style == "paused") for tile in tiles)
    label_width = max(len(_label(tile)) for tile in tiles)
    columns = area.columns[: _HOP_WIDTH_MAX * (1 + max(tile.hop for tile in tiles))]
    below = Box(columns, area.rows[1:])
    detail_width = max(_DELAY_WIDTH, *(len(tile.note) for tile in tiles))
    for tile_width in (label_width + 1 + detail_width, max(label_width, detail_width), label_width, name_width):
        if whole := fit_tree(_pair_keys(tiles), tile_width, below, _SHUFFLES):
            stage, lefts = whole
            break
    else:
        below = Box(columns, area.rows[1:-1])
        shallow = [
            tile for tile in _put_path_first(tiles, selection.node) if tile.hop < count_hops(name_width, columns)
        ]
        stage, lefts = fit_first_deliveries(_pair_keys(shallow), name_width, below)
        _count_omitted(canvas, [tile for tile in tiles if tile.key not in stage.boxes], lefts, area)
    for hop, x in enumerate(lefts):
        number = f"{hop}+" if x == lefts[-1] and any(tile.hop > hop for tile in tiles) else str(hop)
        heading = Label((f"hop {number}", number) if hop else ("start",))
        canvas.put(x, area.rows.start, heading.fitted(min(lefts.step - 1, area.columns.stop + 1 - x)), "heading")
    shown = [tile for tile in tiles if tile.key in stage.boxes]
    for tile in shown:
        _draw_tile(canvas, tile, stage.boxes[tile.key], has_glyph=tile_width >= label_width, selection=selection)
    join_siblings(canvas, list(stage.boxes.values()))
    links = [
        Link(tile.parent, tile.key, "good", Stroke.DASHED if tile.sender == UNKNOWN_SENDER else Stroke.HEAVY)
        for tile in shown[1:]
    ]
    Traffic(canvas, stage, ()).draw(links, ())
    return stage


def _pair_keys(tiles: Sequence[_Tile]) -> tuple[tuple[str, str], ...]:
    return tuple((tile.parent, tile.key) for tile in tiles)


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
            canvas.put(
                x, area.rows[-1], Label((f"+{counts[hop]} more", f"+{counts[hop]}")).fitted(lefts.step - 1), "good"
            )


def _label(tile: _Tile) -> str:
    return {"good": f"◉ {tile.node}", "paused": f"‖ {tile.node}", "dim": f"({tile.node})"}[tile.style]


def _draw_tile(canvas: Canvas, tile: _Tile, box: Box, *, has_glyph: bool, selection: NodeSelection) -> None:
    has_border = len(box.rows) > 1
    inside = box.columns[1:-1] if has_border else box.columns
    y = box.rows[len(box.rows) // 2]
    label = _label(tile) if has_glyph else _label(tile).removeprefix("◉").replace(" ", "")
    detail = tile.delay if has_border else tile.note or tile.delay
    has_detail = len(label) + max(_DELAY_WIDTH, len(detail)) < len(inside)
    text = label + (detail if has_detail else "").rjust(len(inside) - len(label))
    if has_border:
        draw_border(canvas, Node(tile.node, tile.node, tile.style, Label()), box)
        note = tile.note or ("" if has_detail else tile.delay)
        put_centred(canvas, inside, y + 1, Label((f" {note} ", note, "")).fitted(len(inside)) if note else "", "dim")
    canvas.put(inside.start, y, text, tile.style if has_border else f"{tile.style}+tinted+bold")
    highlight = selection.cursor_at(tile.node).style_in_picture("")
    if highlight and tile.style != "dim":
        canvas.put(inside.start + label.index(tile.node), y, tile.node, highlight)


def _draw_blocked_arrows(canvas: Canvas, tiles: Sequence[_Tile], stage: Stage, wall: int) -> None:
    """Draw an arrow to the wall from the nearest running holders that have nothing in their way."""
    boxes = [stage.boxes[tile.key] for tile in tiles if tile.style == "good" and tile.key in stage.boxes]
    starts = sorted((box.columns.stop, box.rows[len(box.rows) // 2]) for box in boxes)
    for x, y in [(x, y) for x, y in starts if canvas.is_blank(x, y, wall - x)][-_BLOCKED_ARROWS_MAX:]:
        canvas.put(x, y, "✗".rjust(wall - x, "╌"), "bad")
