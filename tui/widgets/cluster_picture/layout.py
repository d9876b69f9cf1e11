"""Divides the picture's columns among sides and cards, and its rows among the parts below the headings."""

from collections.abc import Iterable, Sequence
from math import ceil
from typing import NamedTuple

from rich.cells import cell_len

from cluster.core.types import NodeId
from tui.widgets.cluster_picture.scene import CARDS_MAX, Label, Node, Scene, Side

CARD_WIDTH_MIN = 8  # fits "LEADER"
CARD_WIDTH_FULL = 14  # fits "n1  term 12" and "▲ candidate"
CARD_HEIGHT_MIN = 5  # the borders, the name, the role and one note
LARGE_NAME_HEIGHT = 3
_CARD_WIDTH_MAX = 22  # no note is longer
_STAGED_CARD_WIDTH_MAX = 36  # fills 200 columns with five nodes
_GAP_MAX = 6  # cards that are further apart no longer look like a group
_SIDE_MARGINS = 2  # a column on each end of a side, for the cross of a link that meets a wall
_SIDE_WIDTH_MIN = CARD_WIDTH_MIN + _SIDE_MARGINS


class Box(NamedTuple):
    columns: range
    rows: range


class PlacedSide(NamedTuple):
    heading: Label
    columns: range
    cards: dict[NodeId, range]
    chips: tuple[Node, ...]


class Layout(NamedTuple):
    """The columns of each side, and the rows of each part. `chips` and `opinions` start with their headings."""

    sides: tuple[PlacedSide, ...]
    upper: range
    cards: range
    lower: range
    opinions: range
    chips: range


def lay_out(scene: Scene, width: int, height: int) -> Layout:
    sides = _merge_excess_sides(scene.sides, width)
    has_cards = not scene.is_grid and height > CARD_HEIGHT_MIN
    placed = _place_sides(sides, _choose_cards(sides, width) if has_cards else set(), range(width), _CARD_WIDTH_MAX)
    heights = _divide_rows(scene, placed, height - 1)
    parts = {}
    top = 1 + (height - 1 - sum(heights.values())) // 2
    for part, rows in heights.items():
        parts[part] = range(top, top + rows)
        top += rows
    return Layout(placed, **parts)


def place_all_cards(groups: Sequence[Sequence[NodeId]], columns: range) -> tuple[PlacedSide, ...] | None:
    """Give every node a card, as wide as `columns` allow. Return None if they do not fit."""
    sides = [Side(Label(), tuple(Node(node, node, "", Label()) for node in group)) for group in groups]
    carded = {node for group in groups for node in group}
    if len(carded) > CARDS_MAX or _spare_width(sides, carded, CARD_WIDTH_MIN, len(columns)) < 0:
        return None
    return _place_sides(sides, carded, columns, _STAGED_CARD_WIDTH_MAX) if sides else ()


def grow_parts(heights: dict[str, int], steps: Iterable[tuple[str, int]], height: int) -> None:
    """Grow the parts step by step, in order of importance. Skip each step that does not fit."""
    for part, rows in steps:
        if 0 < rows - heights[part] <= height - sum(heights.values()):
            heights[part] = rows


def chip_width(chips: Sequence[Node]) -> int:
    """Return the width of a chip with its name, its glyph, the mark of a suspect and a space."""
    return max(cell_len(node.name) for node in chips) + 3


def _merge_excess_sides(sides: Sequence[Side], width: int) -> Sequence[Side]:
    """Keep the largest sides that fit, and put the nodes of the others behind one last wall."""
    capacity = max(1, (width + 1) // (_SIDE_WIDTH_MIN + 1))
    if len(sides) <= capacity:
        return sides
    # Half of the width stays free for the merged nodes.
    largest = sorted(sides, key=lambda side: -len(side.nodes))[: capacity // 2]
    others = [side for side in sides if side not in largest]
    heading = Label((f"{len(others)} more sides", f"{len(others)} sides"), "bad")
    merged = Side(heading, tuple(node for side in others for node in side.nodes))
    return [*(side for side in sides if side in largest), merged]


def _needed_widths(sides: Sequence[Side], carded: set[NodeId], card_width: int) -> list[int]:
    gap = 1 if card_width > CARD_WIDTH_MIN + 2 else 0  # narrower cards need the column for their text
    counts = [sum(node.id in carded for node in side.nodes) for side in sides]
    return [max(_SIDE_WIDTH_MIN, count * (card_width + gap) - gap + _SIDE_MARGINS) for count in counts]


def _spare_width(sides: Sequence[Side], carded: set[NodeId], card_width: int, width: int) -> int:
    return width - sum(_needed_widths(sides, carded, card_width)) - (len(sides) - 1)


def _choose_cards(sides: Sequence[Side], width: int) -> set[NodeId]:
    """Give cards to all nodes if they fit, or else to the voters, or else to the leaders."""
    nodes = [node for side in sides for node in side.nodes]
    for carded in (
        {node.id for node in nodes},
        {node.id for node in nodes if not node.is_minor},
        {node.id for node in nodes if node.claims_to_lead},
    ):
        if len(carded) <= CARDS_MAX and _spare_width(sides, carded, CARD_WIDTH_MIN, width) >= 0:
            return carded
    return set()


def _place_sides(sides: Sequence[Side], carded: set[NodeId], room: range, widest: int) -> tuple[PlacedSide, ...]:
    width = len(room)
    chips = [tuple(node for node in side.nodes if node.id not in carded) for side in sides]
    # Chips make better use of spare columns than cards do.
    candidates = range(CARD_WIDTH_FULL if any(chips) else widest, CARD_WIDTH_MIN, -1)
    card_width = next((each for each in candidates if _spare_width(sides, carded, each, width) >= 0), CARD_WIDTH_MIN)
    spare = _spare_width(sides, carded, card_width, width)
    wall_width = 3 if spare >= 2 * (len(sides) - 1) else 1
    widths = _needed_widths(sides, carded, card_width)
    loads = [len(each) for each in chips] if any(chips) else [len(side.nodes) for side in sides]
    for _ in range(spare - (wall_width - 1) * (len(sides) - 1)):
        most_crowded = max(range(len(sides)), key=lambda index: loads[index] / widths[index])
        widths[most_crowded] += 1
    placed = []
    left = room.start
    for side, side_chips, side_width in zip(sides, chips, widths, strict=True):
        columns = range(left, left + side_width)
        cards = _centre_cards([node.id for node in side.nodes if node.id in carded], card_width, columns)
        placed.append(PlacedSide(side.heading, columns, cards, side_chips))
        left = columns.stop + wall_width
    return tuple(placed)


def _centre_cards(nodes: Sequence[NodeId], card_width: int, columns: range) -> dict[NodeId, range]:
    free = len(columns) - len(nodes) * card_width
    gap = min(_GAP_MAX, (free - _SIDE_MARGINS) // max(1, len(nodes) - 1))
    first = columns.start + (free - gap * (len(nodes) - 1)) // 2
    lefts = (first + index * (card_width + gap) for index in range(len(nodes)))
    return {node: range(left, left + card_width) for node, left in zip(nodes, lefts, strict=True)}


def _divide_rows(scene: Scene, sides: Sequence[PlacedSide], height: int) -> dict[str, int]:
    heights = dict.fromkeys(("upper", "cards", "lower", "opinions", "chips"), 0)
    card_count = sum(len(side.cards) for side in sides)
    if not card_count:
        return heights | {"chips": height}
    crowds = [(side.chips, len(side.columns) - 1) for side in sides if side.chips]
    glyph_rows = max((1 + ceil(len(chips) / width) for chips, width in crowds), default=0)
    name_rows = max((1 + ceil(len(chips) / max(1, width // chip_width(chips))) for chips, width in crowds), default=0)
    unused = {
        "upper": scene.links is None,
        "opinions": scene.opinions is None,
        "lower": bool(crowds) or card_count == 1,
    }
    steps = [
        ("cards", CARD_HEIGHT_MIN),
        ("chips", min(glyph_rows, height - CARD_HEIGHT_MIN)),
        ("upper", 1),
        ("chips", name_rows),
        ("opinions", 2),
        ("lower", 2 if scene.has_gossip else 0),
        ("upper", 2),
        ("opinions", 3),
        ("cards", CARD_HEIGHT_MIN + 1),
        ("lower", 3 if scene.has_gossip else 0),
        ("opinions", 0 if crowds else card_count + 1),  # a row for each observer
        ("upper", 3),
        ("cards", CARD_HEIGHT_MIN + 1 + LARGE_NAME_HEIGHT),
        ("lower", 2),
        # A leader at the end of the row needs a lane for each follower.
        *((band, lanes) for lanes in range(3, card_count + 1) for band in ("upper", "lower")),
        ("cards", CARD_HEIGHT_MIN + 2 + LARGE_NAME_HEIGHT),
    ]
    grow_parts(heights, (step for step in steps if not unused.get(step[0])), height)
    return heights
