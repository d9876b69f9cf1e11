"""Draws toasts in the status row, where they cover no pane, narration or key.

A short toast shares the row with the status. If the toasts need more rows, the screen's panes give them up.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from tui.state import Row
from tui.widgets.drawing.spans import clip, pad, width_of, wrap_to_rows

_ROWS_MAX = 5  # leaves the smallest terminal a usable pane
_STATUS_WIDTH_MIN = len(" target n1  …")


class Toast(NamedTuple):
    text: str
    is_error: bool


def draw_toasts(toasts: Sequence[Toast], width: int) -> list[Row]:
    """Return the rows of the newest toasts that fit."""
    drawn: list[Row] = []
    for toast in reversed(toasts):
        style = "badge.bad" if toast.is_error else "badge"
        lines = wrap_to_rows(toast.text, width - 2, style, " ", style, lines_max=_ROWS_MAX)
        if len(drawn) + len(lines) > _ROWS_MAX:
            break
        drawn[:0] = [((f" {line[-1][0]} ", style),) for line in lines]
    return drawn


def share_status_row(status: Sequence[Row], toast_rows: list[Row], width: int) -> list[Row]:
    """Put a single row of toasts to the right of the status. Longer toasts replace the status."""
    left = width - width_of(toast_rows[0])
    if len(toast_rows) > 1 or not status or left <= _STATUS_WIDTH_MIN:
        return toast_rows
    spans = list(clip(status[0], left - 1))
    pad(spans, left)
    return [(*spans, *toast_rows[0])]
