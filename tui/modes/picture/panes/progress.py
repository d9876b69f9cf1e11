"""The row above a slow-motion picture: whether it is playing, and how much of it has been shown."""

from __future__ import annotations

from tui.modes.picture.view import PictureView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit


def rows(view: PictureView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.frame is None:
        return []
    state = "‖ paused" if view.is_paused else "▶ real time" if view.frame.began_us is None else "▶ slow motion"
    label = f" {'‖ end' if view.progress >= 1 else state}{'' if view.speed == 1 else f' {view.speed:g}×'} ".ljust(21)
    length = width - len(label) - 1
    done = round(view.progress * length)
    bar = [(label, "dim"), ("━" * done, "accent"), ("─" * (length - done), "line")]
    return fit([bar], width, height, ascii=ui.ascii)
