"""Places the nodes of the moving picture on a ring or a grid for each side of a partition."""

from __future__ import annotations

import math
from collections.abc import Sequence

from cluster.core.types import NodeId
from tui.widgets.drawing.canvas import Point

MARGIN_WIDTH = 3


def left_edge(side_index: int, sides: Sequence[tuple[NodeId, ...]], width: int) -> int:
    """Return the first column of side `side_index`. Larger sides get more room."""
    weights = [max(2.0, math.sqrt(len(side)) * 2) for side in sides]
    return round(width * sum(weights[:side_index]) / sum(weights))


def place_on_ring(side: tuple[NodeId, ...], left: int, width: int, height: int) -> dict[NodeId, Point]:
    """Place the nodes clockwise on a ring, starting at the top."""
    middle_x = left + (width - 1) / 2
    middle_y = (height - 1) / 2
    radius_x = max(0.0, width / 2 - MARGIN_WIDTH)
    radius_y = max(0.0, height / 2 - 1)
    positions: dict[NodeId, Point] = {}
    for number, node in enumerate(side):
        angle = 2 * math.pi * number / len(side) - math.pi / 2
        if len(side) == 1:
            radius_x = radius_y = 0.0
        positions[node] = (round(middle_x + radius_x * math.cos(angle)), round(middle_y + radius_y * math.sin(angle)))
    return positions


def place_on_grid(side: tuple[NodeId, ...], left: int, width: int, height: int) -> dict[NodeId, Point]:
    """Place the nodes row by row."""
    cell = 5
    column_count = max(1, min(len(side), (width - 2) // cell))
    row_count = -(-len(side) // column_count)
    gap = max(1, min(3, height // max(1, row_count)))
    top = max(0, (height - gap * (row_count - 1) - 1) // 2)
    return {
        node: (left + 2 + cell * (number % column_count), min(height - 1, top + gap * (number // column_count)))
        for number, node in enumerate(side)
    }
