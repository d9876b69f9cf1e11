"""Choices, processes, changes: things of one row or several, of which a pane may have no room for all.

Law 1: nothing is left out without a sign: how many there are besides, and the key that leads to them.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain

from tui.state import Row
from tui.widgets.drawing.spans import window_around


def whole_ones(blocks: Sequence[Sequence[Row]], at: int, height: int) -> range:
    """The places of as many whole ones as fit, `at` among them, whatever that takes."""
    windows = (window_around(len(blocks), at, count) for count in range(len(blocks), 0, -1))
    return next((window for window in windows if sum(len(blocks[i]) for i in window) <= height), range(at, at + 1))


def blocks_around(blocks: Sequence[Sequence[Row]], at: int, height: int, key: str = "↑↓") -> list[Row]:
    """As many whole ones as fit, that at place `at` among them; below them, how many there are besides."""
    if sum(map(len, blocks)) <= height:
        return [*chain(*blocks)]
    shown = whole_ones(blocks, at, height - 1)
    left = [
        f"{count} more {where}"
        for count, where in ((shown.start, "above"), (len(blocks) - shown.stop, "below"))
        if count
    ]
    return [*[*chain(*(blocks[i] for i in shown))][: max(1, height - 1)], ((f"   {key} {', '.join(left)}", "key"),)]
