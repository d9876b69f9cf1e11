"""Draws toasts in the status row, where they cover no pane, narration or key.

A short toast shares the row with the status. If the toasts need more rows, the screen's panes give them up. No toast
covers the *head* of the status, which names the target of the fault keys.
"""

from collections.abc import Sequence
from typing import NamedTuple

from tui.state import Row, Span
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
        drawn[:0] = [(Span(f" {line[-1].text} ", style),) for line in lines]
    return drawn


def measure_status_room(toast_rows: Sequence[Row], head: Row, width: int) -> int:
    """Return the width that the toasts leave for the status beside them, or 0 if they need the whole row."""
    if len(toast_rows) != 1:
        return 0
    room = width - width_of(toast_rows[0]) - 1
    return room if room >= (width_of(head) or _STATUS_WIDTH_MIN) else 0


def share_status_row(status: Sequence[Row], toast_row: Row, room: int) -> Row:
    """Put a toast to the right of the status, which gets `room` cells."""
    spans = list(clip(status[0], room)) if status else []
    pad(spans, room + 1)
    return (*spans, *toast_row)
