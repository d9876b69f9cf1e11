"""Divides the picture's columns among sides, zones and cards, and its rows among the parts below the headings."""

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
_CROWDED_CARD_WIDTH = 13  # lets a zone with one card have a third of 50 nodes in one row of chips, at 80 columns
_STAGED_CARD_WIDTH_MAX = 36  # fills 200 columns with five nodes
_GAP_MAX = 6  # cards that are further apart no longer look like a group
_ZONE_GAP_MAX = 3  # as wide as a wall
_SIDE_MARGINS = 2  # a column on each end of a side, for the cross of a link that meets a wall
_SIDE_WIDTH_MIN = CARD_WIDTH_MIN + _SIDE_MARGINS


class Box(NamedTuple):
    columns: range
    rows: range


class PlacedZone(NamedTuple):
    heading: Label
    columns: range
    chips: tuple[Node, ...]


class PlacedSide(NamedTuple):
    heading: Label
    columns: range
    cards: dict[NodeId, range]
    chips: tuple[Node, ...]
    zones: tuple[PlacedZone, ...] = ()

    @property
    def crowds(self) -> list[tuple[tuple[Node, ...], range]]:
        """Each group of chips, with its columns."""
        if self.zones:
            return [(zone.chips, zone.columns) for zone in self.zones if zone.chips]
        return [(self.chips, self.columns[1:])] if self.chips else []


class Layout(NamedTuple):
    """The columns of each side, and the rows of each part. `chips` and `opinions` start with their headings."""

    sides: tuple[PlacedSide, ...]
    zones: range
    upper: range
    cards: range
    lower: range
    opinions: range
    chips: range


def lay_out(scene: Scene, width: int, height: int) -> Layout:
    sides = _merge_excess_sides(scene.sides, width)
    if _spare_width(sides, set(), CARD_WIDTH_MIN, width) < 0 or not all(side.zones for side in sides):
        sides = [side._replace(zones=()) for side in sides]
    zone_rows = 1 if any(side.zones for side in sides) else 0
    has_cards = not scene.is_grid and height - zone_rows > CARD_HEIGHT_MIN
    placed = _place_sides(sides, _choose_cards(sides, width) if has_cards else set(), range(width), _CARD_WIDTH_MAX)
    heights = {"zones": zone_rows} | _divide_rows(scene, placed, height - 1 - zone_rows)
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


def _find_gaps(card_width: int) -> tuple[int, int]:
    """Return the least gap between two cards, and between two zones."""
    return (1, 2) if card_width > CARD_WIDTH_MIN + 2 else (0, 1)  # narrower cards need the column for their text


def _needed_zone_widths(side: Side, carded: set[NodeId], card_width: int) -> list[int]:
    gap, _ = _find_gaps(card_width)
    # A zone without cards gets the room of one, for its heading and its chips.
    counts = [max(1, len(carded.intersection(zone.nodes))) for zone in side.zones]
    return [count * (card_width + gap) - gap for count in counts]


def _needed_widths(sides: Sequence[Side], carded: set[NodeId], card_width: int) -> list[int]:
    gap, zone_gap = _find_gaps(card_width)
    widths = []
    for side in sides:
        if side.zones:
            inside = sum(_needed_zone_widths(side, carded, card_width)) + zone_gap * (len(side.zones) - 1)
        else:
            inside = sum(node.id in carded for node in side.nodes) * (card_width + gap) - gap
        widths.append(max(_SIDE_WIDTH_MIN, inside + _SIDE_MARGINS))
    return widths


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
    if any(chips):
        widest = _CROWDED_CARD_WIDTH if any(side.zones for side in sides) else CARD_WIDTH_FULL
    candidates = range(widest, CARD_WIDTH_MIN, -1)
    card_width = next((each for each in candidates if _spare_width(sides, carded, each, width) >= 0), CARD_WIDTH_MIN)
    spare = _spare_width(sides, carded, card_width, width)
    wall_width = 3 if spare >= 2 * (len(sides) - 1) else 1
    widths = _needed_widths(sides, carded, card_width)
    loads = [len(each) for each in chips] if any(chips) else [len(side.nodes) for side in sides]
    _share_columns(widths, loads, spare - (wall_width - 1) * (len(sides) - 1))
    placed = []
    left = room.start
    for side, side_chips, side_width in zip(sides, chips, widths, strict=True):
        columns = range(left, left + side_width)
        if side.zones:
            placed.append(_place_zones(side, side_chips, card_width, columns))
        else:
            nodes = [node.id for node in side.nodes if node.id in carded]
            cards = _centre_cards(nodes, card_width, columns, _SIDE_MARGINS)
            placed.append(PlacedSide(side.heading, columns, cards, side_chips))
        left = columns.stop + wall_width
    return tuple(placed)


def _share_columns(widths: list[int], loads: Sequence[int], spare: int) -> None:
    for _ in range(spare):
        most_crowded = max(range(len(widths)), key=lambda index: loads[index] / widths[index])
        widths[most_crowded] += 1


def _place_zones(side: Side, chips: tuple[Node, ...], card_width: int, columns: range) -> PlacedSide:
    carded = {node.id for node in side.nodes} - {node.id for node in chips}
    widths = _needed_zone_widths(side, carded, card_width)
    free = len(columns) - _SIDE_MARGINS - sum(widths)
    gap_count = len(widths) - 1
    zone_gap = min(_ZONE_GAP_MAX, free // gap_count) if gap_count else 0
    chips_by_zone = [tuple(node for node in chips if node.id in zone.nodes) for zone in side.zones]
    # Without chips, the narrowest zone has most need of spare columns, for its heading.
    loads = [len(each) for each in chips_by_zone] if chips else [1] * len(widths)
    _share_columns(widths, loads, free - zone_gap * gap_count)
    zones = []
    cards: dict[NodeId, range] = {}
    left = columns.start + _SIDE_MARGINS // 2
    for zone, zone_chips, width in zip(side.zones, chips_by_zone, widths, strict=True):
        zone_columns = range(left, left + width)
        cards |= _centre_cards([node for node in zone.nodes if node in carded], card_width, zone_columns, 0)
        zones.append(PlacedZone(zone.heading, zone_columns, zone_chips))
        left = zone_columns.stop + zone_gap
    return PlacedSide(side.heading, columns, cards, chips, tuple(zones))


def _centre_cards(nodes: Sequence[NodeId], card_width: int, columns: range, margins: int) -> dict[NodeId, range]:
    free = len(columns) - len(nodes) * card_width
    gap = min(_GAP_MAX, (free - margins) // max(1, len(nodes) - 1))
    first = columns.start + (free - gap * (len(nodes) - 1)) // 2
    lefts = (first + index * (card_width + gap) for index in range(len(nodes)))
    return {node: range(left, left + card_width) for node, left in zip(nodes, lefts, strict=True)}


def _divide_rows(scene: Scene, sides: Sequence[PlacedSide], height: int) -> dict[str, int]:
    heights = dict.fromkeys(("upper", "cards", "lower", "opinions", "chips"), 0)
    card_count = sum(len(side.cards) for side in sides)
    if not card_count:
        return heights | {"chips": height}
    crowds = [(chips, len(columns)) for side in sides for chips, columns in side.crowds]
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
