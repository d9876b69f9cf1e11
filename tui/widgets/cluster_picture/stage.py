"""Arranges a moving picture: the box of each node, and the *path* of cells that a message follows between two nodes.

Invariant: a stage depends only on its arguments, which are the same for a whole clip. So no card or link ever moves.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, lru_cache
from itertools import combinations, pairwise
from math import ceil
from typing import NamedTuple

from cluster.commands.roster import Pair
from cluster.core.types import NodeId
from tui.widgets.cluster_picture.layout import Box, PlacedSide, place_all_cards
from tui.widgets.drawing.canvas import Point

Path = tuple[Point, ...]
Groups = tuple[tuple[NodeId, ...], ...]
_BORDERED_PITCH = 4  # the rows of a tile with a border, and a row for the paths


class Stage(NamedTuple):
    """`walls` has the place between each two groups. `find_path` returns () for nodes that it cannot connect."""

    boxes: Mapping[NodeId, Box]
    walls: tuple[Box, ...]
    find_path: Callable[[NodeId, NodeId], Path]


def trace_path(*corners: Point) -> Path:
    """Return the cells of the horizontal and vertical lines that connect `corners`."""
    cells = [corners[0]]
    for to_x, to_y in corners[1:]:
        x, y = cells[-1]
        while (x, y) != (to_x, to_y):
            x += (to_x > x) - (to_x < x)
            y += (to_y > y) - (to_y < y)
            cells.append((x, y))
    return tuple(cells)


def count_lanes(node_count: int) -> int:
    """Return the number of links that pass the middle of a row in which every two nodes are connected."""
    return (node_count // 2) * ceil(node_count / 2)


@lru_cache(maxsize=8)
def arrange_cards(groups: Groups, links: tuple[Pair, ...], client: NodeId, area: Box, card_height: int) -> Stage | None:
    """Put the cards at the bottom of `area`, the client in its first row, and the lanes of `links` between them.

    Return None if the cards do not fit.
    """
    sides = place_all_cards(groups, area.columns)
    if sides is None:
        return None
    card_rows = area.rows[-card_height:]
    band = area.rows[1:-card_height]
    cards = {node: columns for side in sides for node, columns in side.cards.items()}
    pairs = [(a, b) for a, b in combinations(cards, 2) if (a, b) in links or (b, a) in links]
    ports = _assign_ports(cards, pairs, client)
    paths: dict[Pair, Path] = {}
    for (a, b), y in _assign_rows(list(cards), pairs, band).items():
        left, right = ports[a, b], ports[b, a]
        paths[a, b] = trace_path((left, card_rows.start), (left, y), (right, y), (right, card_rows.start))
    boxes = {node: Box(columns, card_rows) for node, columns in cards.items()}
    if served := [node for link in links if client in link for node in link if node in cards]:
        # The client is far from the nodes that it uses, so that its requests have a way to go.
        lefts = area.columns[: -len(client) - 1]
        left = max(
            reversed(lefts), key=lambda x: min(abs(x + len(client) // 2 - ports[node, client]) for node in served)
        )
        tag = range(left, left + len(client) + 2)
        boxes[client] = Box(tag, area.rows[:1])
        for node in served:
            x, y = ports[node, client], area.rows.start
            start = x if x in tag else tag.stop if x > left else tag.start - 1
            paths[client, node] = trace_path((start, y), (x, y), (x, card_rows.start))
    paths |= {(b, a): path[::-1] for (a, b), path in paths.items()}
    return Stage(boxes, _place_walls(sides, area.rows[1:]), lambda a, b: paths.get((a, b), ()))


def _place_walls(sides: Sequence[PlacedSide], rows: range) -> tuple[Box, ...]:
    return tuple(Box(range(left.columns.stop, right.columns.start), rows) for left, right in pairwise(sides))


def _assign_ports(cards: Mapping[NodeId, range], pairs: Sequence[Pair], client: NodeId) -> dict[Pair, int]:
    """Return the column in which each node meets its link to each peer. Longer links pass around shorter ones."""
    ports = {}
    for node, card in cards.items():
        leftward = [a for a, b in reversed(pairs) if b == node]
        peers = leftward + [b for a, b in reversed(pairs) if a == node]
        # Ports near the middle leave the longest way for a message to a neighbor. On a narrow card, some coincide.
        spacing = min(2.0, max(5, len(card) - 5) / max(1, len(peers) - 1))
        first = card.start + (len(card) - 1 - spacing * (len(peers) - 1)) // 2
        for position, peer in enumerate(peers):
            ports[node, peer] = int(first + position * spacing)
        ports[node, client] = min(max(int(first + len(leftward) * spacing) - 1, card[1]), card[-2])
    return ports


def _assign_rows(order: Sequence[NodeId], pairs: Sequence[Pair], band: range) -> dict[Pair, int]:
    """Give short links the lanes next to the cards, and spread the lanes over `band`. If it is full, they share."""
    gaps = {(a, b): set(range(order.index(a), order.index(b))) for a, b in pairs}
    taken: list[list[int]] = [[] for _ in band]
    lanes = {}
    for pair in sorted(pairs, key=lambda pair: len(gaps[pair])):
        overlaps = [sum(gap in gaps[pair] for gap in lane) for lane in taken]
        lanes[pair] = overlaps.index(min(overlaps))
        taken[lanes[pair]] += gaps[pair]
    used = max(lanes.values(), default=0) + 1
    return {pair: band.stop - ceil((lane + 1) * len(band) / used) for pair, lane in lanes.items()}


def count_tile_rows(groups: Groups, tile_width: int, columns: range) -> int:
    """Return the fewest rows in which `arrange_tiles` can place every node."""
    shares = _divide_columns(groups, tile_width, columns)
    return max(
        ceil(len(group) / max(1, (len(share) - 1) // (tile_width + 1)))
        for group, share in zip(groups, shares, strict=True)
    )


@lru_cache(maxsize=8)
def arrange_tiles(groups: Groups, tile_width: int, area: Box) -> Stage:
    """Put each group on a grid, with the paths between its rows and columns. Omit the nodes that do not fit."""
    shares = _divide_columns(groups, tile_width, area.columns)
    bordered_rows = count_tile_rows(groups, tile_width + 2, area.columns)
    has_borders = bordered_rows * _BORDERED_PITCH <= len(area.rows)
    width, height = (tile_width + 2, 3) if has_borders else (tile_width, 1)
    fewest_rows = bordered_rows if has_borders else count_tile_rows(groups, tile_width, area.columns)
    row_count = max(fewest_rows, min(len(area.rows) // (height + 1), round(max(map(len, groups)) ** 0.5)))
    pitch = max(1, len(area.rows) // row_count)
    boxes = {}
    for group, share in zip(groups, shares, strict=True):
        column_count = ceil(len(group) / row_count)
        step = (len(share) - 1) // column_count
        first = share.start + (len(share) - step * (column_count - 1) - width) // 2
        for number, node in enumerate(group):
            row, column = divmod(number, column_count)
            x, y = first + column * step, area.rows.start + (row + 1) * pitch - height
            if y in area.rows and x + width <= area.columns.stop and len(share) >= width:
                boxes[node] = Box(range(x, x + width), range(y, y + height))

    @cache
    def find_path(sender: NodeId, receiver: NodeId) -> Path:
        if pitch == 1 or sender == receiver or sender not in boxes or receiver not in boxes:
            return ()
        if sender > receiver:  # a reply takes the way of its request
            return find_path(receiver, sender)[::-1]
        (x, y), (to_x, to_y) = ((boxes[node].columns[width // 2], boxes[node].rows[0]) for node in (sender, receiver))
        gap_x = boxes[sender].columns.stop if to_x > x else boxes[sender].columns.start - 1
        path = trace_path((x, y), (x, y - 1), (gap_x, y - 1), (gap_x, to_y - 1), (to_x, to_y - 1), (to_x, to_y))
        return path if has_borders else path[1:-1]

    walls = (Box(range(left.stop, right.start), area.rows) for left, right in pairwise(shares))
    return Stage(boxes, tuple(walls), find_path)


def _divide_columns(groups: Groups, tile_width: int, columns: range) -> list[range]:
    """Give each group room for one tile, and the other columns in proportion to its size. Leave one for each wall."""
    least = tile_width + 2
    spare = max(0, len(columns) + 1 - len(groups) * (least + 1))
    shares = []
    left = columns.start
    for group in groups:
        shares.append(range(left, left + least + spare * len(group) // sum(map(len, groups))))
        left = shares[-1].stop + 1
    return shares
