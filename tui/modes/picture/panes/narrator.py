"""The caption of an instant replay."""

from tui.modes.picture.view import PictureView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit
from tui.widgets.narration import wrap_narration


def rows(view: PictureView, ui: UiState, width: int, height: int) -> list[Row]:
    return fit(wrap_narration(view.caption, "text", ui, width, height), width, height, ascii=ui.ascii)
