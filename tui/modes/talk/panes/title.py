"""The title row of a talk: its name, the step and the elapsed time."""

from __future__ import annotations

from cluster.text.durations import format_minutes
from tui.modes.talk.view import TalkView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: TalkView, ui: UiState, width: int, height: int) -> list[Row]:
    position = f" step {view.index + 1} of {len(view.talk.steps)} │ {format_minutes(view.elapsed_s)} "
    right = [("RECORDED", "badge.warn") if view.is_recorded else ("LIVE", "badge"), (position, "dim")]
    (left,) = fit([[(" ╱╱ ", "accent"), (view.talk.title, "title")]], width - width_of(right) - 1, 1)
    return fit([[*left, (" " * (width - width_of([*left, *right])), ""), *right]], width, height, ascii=ui.ascii)
