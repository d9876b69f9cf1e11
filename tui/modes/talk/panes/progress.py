"""The playback position of a talk's scene."""

from __future__ import annotations

from tui.modes.picture.panes import progress
from tui.modes.talk.view import TalkView
from tui.state import Row, UiState


def rows(view: TalkView, ui: UiState, width: int, height: int) -> list[Row]:
    return progress.rows(view.picture, ui, width, height)
