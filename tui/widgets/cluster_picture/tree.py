"""Arranges a rumor's tree, for a cluster that is too large for cards. Each hop has a column.

origin     hop 1      hop 2
n1 ────┬─▶ n4 ────┬─▶ n9
       └─▶ n7     └─▶ n2&n5     if the rows run out, nodes that pass nothing on share their sender's arrow
"""

from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Sequence
from functools import lru_cache, partial
from hashlib import blake2s
from itertools import product

from cluster.commands.roster import Pair
from cluster.core.types import NodeId
from tui.widgets.cluster_picture.layout import Box
from tui.widgets.cluster_picture.stage import Stage, trace_path
from tui.widgets.drawing.canvas import Canvas

_ARROW_WIDTH = 3  # a piece of line, the fork and the arrowhead
_BORDERED_HEIGHT = 3
_SHUFFLES = 100  # a few milliseconds, in which almost every tree of 30 nodes is fitted into 12 rows


@lru_cache(maxsize=8)
def arrange_tree(deliveries: tuple[Pair, ...], tile_width: int, area: Box) -> tuple[Stage, range]:
    """Return the stage, and the first column of each hop. If the tree is too large, omit the latest deliveries.

    `deliveries` has (sender, receiver) in the order of arrival. The sender of a root is "".
    """
    return fit_tree(deliveries, tile_width, area, _SHUFFLES) or fit_first_deliveries(deliveries, tile_width, area)


@lru_cache(maxsize=8)
def fit_first_deliveries(deliveries: tuple[Pair, ...], tile_width: int, area: Box) -> tuple[Stage, range]:
    sizes = range(1, len(deliveries) + 1)
    kept = bisect(sizes, False, key=lambda size: not fit_tree(deliveries[:size], tile_width, area, 0))
    return fit_tree(deliveries[:kept], tile_width, area, 0) or (Stage({}, (), lambda a, b: ()), range(0))


def count_hops(tile_width: int, columns: range) -> int:
    """Return how many hops fit in `columns`, including the origin's."""
    return (len(columns) + _ARROW_WIDTH) // (tile_width + _ARROW_WIDTH)


@lru_cache(maxsize=32)
def fit_tree(deliveries: tuple[Pair, ...], tile_width: int, area: Box, shuffles: int) -> tuple[Stage, range] | None:
    """Arrange the whole tree, or return None. `shuffles` is the number of other orders of the branches to try."""
    if not deliveries:
        return None
    hops = {"": -1}
    for sender, node in deliveries:
        hops[node] = hops[sender] + 1
    pitch = (len(area.columns) + _ARROW_WIDTH) // (max(hops.values()) + 1)
    row_lengths = range(1, (pitch - _ARROW_WIDTH + 1) // (tile_width + 1) + 1)
    widest = max(Counter(hops.values()).values())
    row_lengths = row_lengths[(widest - 1) // max(1, len(area.rows)) :]  # shorter rows cannot hold the widest hop
    for row_length, order in product(row_lengths, _list_orders(deliveries, shuffles if row_lengths else 0)):
        rows = _assign_rows(order, row_length)
        if max(rows.values()) < len(area.rows):
            lefts = area.columns[::pitch][: max(hops.values()) + 1]
            places = {node: (lefts[hops[node]], row) for node, row in rows.items()}
            return _build_stage(deliveries, places, tile_width, pitch, area.rows), lefts
    return None


def join_siblings(canvas: Canvas, boxes: Sequence[Box]) -> None:
    """Put `&` between the tiles that share an arrow. Otherwise, the left one would seem to have told the right one."""
    ends = {(box.columns.stop, box.rows.start) for box in boxes}
    for box in boxes:
        gap = (box.columns.start - 1, box.rows.start)
        if gap in ends:
            canvas.put_cell(gap, "&", "text")


def _list_orders(deliveries: Sequence[Pair], shuffles: int) -> list[Sequence[Pair]]:
    """Return the order of arrival, and others in which the branches may interlock better."""
    return [deliveries, *(sorted(deliveries, key=partial(_scramble, salt)) for salt in range(shuffles))]


def _scramble(salt: int, delivery: Pair) -> bytes:
    return blake2s(f"{salt} {delivery[1]}".encode()).digest()


def _assign_rows(deliveries: Sequence[Pair], row_length: int) -> dict[NodeId, int]:
    """Put each node as high as possible, but not above its first receiver. No two forks overlap."""
    receivers: dict[NodeId, list[NodeId]] = defaultdict(list)
    for sender, node in deliveries:
        receivers[sender].append(node)
    rows: dict[NodeId, int] = {}
    first_free: Counter[int] = Counter()  # by hop

    def place_receivers(sender: NodeId, hop: int, top: int) -> int:
        leaves: list[NodeId] = []
        for node in receivers[sender]:
            if not receivers[node] and len(leaves) % row_length:
                rows[node] = rows[leaves[-1]]
            else:
                highest = max(top, first_free[hop])
                rows[node] = max(highest, place_receivers(node, hop + 1, highest - len(receivers[node]) + 1))
                if receivers[node]:
                    first_free[hop + 1] = max(first_free[hop + 1], rows[node] + 1)
                first_free[hop] = rows[node] + 1
            if not receivers[node]:
                leaves.append(node)
        return rows[receivers[sender][0]] if receivers[sender] else 0

    place_receivers("", 0, 0)
    return rows


def _build_stage(
    deliveries: Sequence[Pair], places: dict[NodeId, tuple[int, int]], width: int, pitch: int, rows: range
) -> Stage:
    row_count = 1 + max(row for _, row in places.values())
    has_room = len(rows) >= _BORDERED_HEIGHT * row_count and pitch >= width + 2 + _ARROW_WIDTH
    border = int(has_room and len(set(places.values())) == len(places))
    boxes: dict[NodeId, Box] = {}
    paths = {}
    occupants: Counter[tuple[int, int]] = Counter()
    for sender, node in deliveries:
        left, row = places[node]
        x = left + occupants[left, row] * (width + 1)
        y = rows[int((row + 0.5) * len(rows) / row_count)]
        occupants[left, row] += 1
        boxes[node] = Box(range(x, x + width + 2 * border), range(y - border, y + 1 + border))
        if sender:
            from_x, from_y = boxes[sender].columns.stop, boxes[sender].rows[border]
            paths[sender, node] = trace_path((from_x, from_y), (left - 2, from_y), (left - 2, y), (left - 1, y))
    return Stage(boxes, (), lambda a, b: paths.get((a, b), ()))
