"""The column layout that the Gossip panes share: one column per node, grouped by side of a network partition.

If the pane is too narrow for that, several nodes share a column.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.view import ClusterView
from tui.state import Span

SIDE_SEPARATOR = "│"  # separates partition sides
COLUMN_WIDTH_MAX = 4  # the widest column, which fits a full node name


class ColumnLayout(NamedTuple):
    """A column layout. `sides` lists the nodes of each partition side, from left to right."""

    sides: tuple[tuple[NodeId, ...], ...]
    column_width: int
    nodes_per_column: int = 1

    @property
    def width(self) -> int:
        """The total width, including the separators between sides."""
        column_count = sum(-(-len(group) // self.nodes_per_column) for group in self.sides)
        return column_count * self.column_width + len(self.sides) - 1


def lay_out_columns(
    view: ClusterView, nodes: Sequence[NodeId], max_width: int, min_column_width: int = 1
) -> ColumnLayout:
    """Return the widest layout of `nodes` that fits in `max_width`.

    `nodes` must be ordered by side. If columns of `min_column_width` do not fit, several nodes share a column.
    """
    groups: dict[int, list[NodeId]] = {}
    for node in nodes:
        groups.setdefault(view.nodes[node].side, []).append(node)
    sides = tuple(tuple(groups[side]) for side in sorted(groups))
    for column_width in range(COLUMN_WIDTH_MAX, min_column_width - 1, -1):
        layout = ColumnLayout(sides, column_width)
        if layout.width <= max_width:
            return layout
    nodes_per_column = 2
    while ColumnLayout(sides, min_column_width, nodes_per_column).width > max_width and nodes_per_column < len(nodes):
        nodes_per_column += 1
    return ColumnLayout(sides, min_column_width, nodes_per_column)


def nodes_by_column(layout: ColumnLayout) -> list[list[tuple[NodeId, ...]]]:
    """Return, for each side, the nodes in each column."""
    return [
        [group[i : i + layout.nodes_per_column] for i in range(0, len(group), layout.nodes_per_column)]
        for group in layout.sides
    ]


def align_in_column(text: str, column_width: int) -> str:
    """Right-align text in a column, leaving one space before the next column if there is room."""
    return text.rjust(column_width - 1) + " " if column_width > 1 else text


def render_column_headings(layout: ColumnLayout, indent: int) -> list[list[Span]]:
    """Render the node names above the columns, after `indent` spaces.

    If the columns are too narrow for names, write each node's number vertically in two rows: 1 above 2 for n12.
    """
    blank = " " * indent
    if layout.column_width >= COLUMN_WIDTH_MAX:
        text = SIDE_SEPARATOR.join(
            "".join(align_in_column(node, COLUMN_WIDTH_MAX) for node in group) for group in layout.sides
        )
        return [[Span(blank), Span(text, "axis")]]
    first_numbers = [[place[0][1:] for place in side] for side in nodes_by_column(layout)]
    tens = SIDE_SEPARATOR.join(
        "".join(align_in_column(_digit_at(number, 1), layout.column_width) for number in side) for side in first_numbers
    )
    units = SIDE_SEPARATOR.join(
        "".join(align_in_column(_digit_at(number, 0), layout.column_width) for number in side) for side in first_numbers
    )
    return [[Span(blank), Span(tens, "axis")], [Span(blank), Span(units, "axis")]]


def _digit_at(number: str, position_from_right: int) -> str:
    return number[-1 - position_from_right] if len(number) > position_from_right else " "
