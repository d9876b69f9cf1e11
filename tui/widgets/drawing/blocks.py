"""Selects the visible part of a list that is too long for its pane, keeping the selected item in view.

A *block* is one list item, rendered as one or more rows. `selected_index` is the index of the selected block.

Invariant: if blocks are hidden, the last row says how many, and which key reaches them.
"""

from collections.abc import Sequence
from itertools import chain

from tui.state import Row, Span
from tui.widgets.drawing.spans import window_around


def visible_blocks(blocks: Sequence[Sequence[Row]], selected_index: int, height: int) -> range:
    """Return the indexes of as many complete blocks as fit in `height` rows. The selected one is included."""
    windows = (window_around(len(blocks), selected_index, count) for count in range(len(blocks), 0, -1))
    return next(
        (window for window in windows if sum(len(blocks[i]) for i in window) <= height),
        range(selected_index, selected_index + 1),
    )


def block_at(blocks: Sequence[Sequence[Row]], selected_index: int, height: int, line: int) -> int | None:
    """Return the index of the block that `render_visible_blocks` shows in row `line`, or None."""
    room = height if sum(map(len, blocks)) <= height else height - 1
    indexes = [index for index in visible_blocks(blocks, selected_index, room) for _ in blocks[index]] if blocks else []
    return indexes[line] if 0 <= line < min(room, len(indexes)) else None


def render_visible_blocks(
    blocks: Sequence[Sequence[Row]], selected_index: int, height: int, scroll_keys: str = "↑↓"
) -> list[Row]:
    """Return the rows of the blocks that fit around the selected one in `height` rows.

    If blocks are hidden, the last row counts them and shows `scroll_keys`, the label of the keys that scroll the list.
    """
    if sum(map(len, blocks)) <= max(0, height):
        return [*chain(*blocks)]
    shown = visible_blocks(blocks, selected_index, height - 1)
    hidden_counts = [
        f"{count} more {where}"
        for count, where in ((shown.start, "above"), (len(blocks) - shown.stop, "below"))
        if count
    ]
    return [
        *[*chain(*(blocks[i] for i in shown))][: max(1, height - 1)],
        (Span(f"   {scroll_keys} {', '.join(hidden_counts)}", "key"),),
    ]
