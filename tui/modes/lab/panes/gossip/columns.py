"""The column layout that the Gossip panes share: one column per node, grouped by partition side."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.view import ClusterView
from tui.state import Span

SIDE_SEPARATOR = "│"  # separates partition sides
WIDE_CELLS = 4  # the widest column, which fits a full node name


class Columns(NamedTuple):
    """A column layout.

    `groups` has the nodes of each side, `cells` is the width of a column, and `pool` is the number of nodes per column.
    """

    groups: tuple[tuple[NodeId, ...], ...]
    cells: int
    pool: int = 1

    @property
    def width(self) -> int:
        column_count = sum(-(-len(group) // self.pool) for group in self.groups)
        return column_count * self.cells + len(self.groups) - 1


def columns(view: ClusterView, nodes: Sequence[NodeId], max_cells: int, min_cells: int = 1) -> Columns:
    """Return the widest layout of `nodes` that fits in `max_cells` cells.

    `nodes` must be ordered by side. If columns of `min_cells` do not fit, several nodes share a column.
    """
    groups: dict[int, list[NodeId]] = {}
    for node in nodes:
        groups.setdefault(view.nodes[node].side, []).append(node)
    sides = tuple(tuple(groups[side]) for side in sorted(groups))
    for cells in range(WIDE_CELLS, min_cells - 1, -1):
        layout = Columns(sides, cells)
        if layout.width <= max_cells:
            return layout
    pool = 2
    while Columns(sides, min_cells, pool).width > max_cells and pool < len(nodes):
        pool += 1
    return Columns(sides, min_cells, pool)


def nodes_by_column(layout: Columns) -> list[list[tuple[NodeId, ...]]]:
    """Return, for each side, the nodes in each column."""
    return [[group[i : i + layout.pool] for i in range(0, len(group), layout.pool)] for group in layout.groups]


def cell_text(text: str, cells: int) -> str:
    """Right-align text in a column, leaving one space before the next column if there is room."""
    return text.rjust(cells - 1) + " " if cells > 1 else text


def heading(layout: Columns, lead: int) -> list[list[Span]]:
    """Return one row of node names, or two rows of stacked digits, indented by `lead` cells."""
    blank = " " * lead
    if layout.cells >= WIDE_CELLS:
        text = SIDE_SEPARATOR.join("".join(cell_text(node, WIDE_CELLS) for node in group) for group in layout.groups)
        return [[(blank, ""), (text, "axis")]]
    first_numbers = [[place[0][1:] for place in side] for side in nodes_by_column(layout)]
    tens = SIDE_SEPARATOR.join(
        "".join(cell_text(_digit(number, 1), layout.cells) for number in side) for side in first_numbers
    )
    units = SIDE_SEPARATOR.join(
        "".join(cell_text(_digit(number, 0), layout.cells) for number in side) for side in first_numbers
    )
    return [[(blank, ""), (tens, "axis")], [(blank, ""), (units, "axis")]]


def _digit(number: str, place: int) -> str:
    return number[-1 - place] if len(number) > place else " "


def merge_spans(cells: Sequence[Span]) -> list[Span]:
    """Merge adjacent spans of the same style, to reduce the number of segments to paint."""
    spans: list[Span] = []
    texts: list[str] = []
    style = ""
    for text, cell_style in cells:
        if texts and cell_style != style:
            spans.append(("".join(texts), style))
            texts = []
        texts.append(text)
        style = cell_style
    if texts:
        spans.append(("".join(texts), style))
    return spans
