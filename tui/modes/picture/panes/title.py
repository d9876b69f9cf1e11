"""The title row of an instant replay."""

from tui.modes.picture.panes.progress import render_progress
from tui.modes.picture.view import PictureView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: PictureView, ui: UiState, width: int, height: int) -> list[Row]:
    title = [Span(" ╱╱ ", "accent"), Span("faultline", "title"), Span(" │ ", "line"), Span("INSTANT REPLAY", "badge")]
    if ui.has_lab and ui.mode == "LIVE":
        title.append(Span(" (lab unaffected)", "dim"))
    title += render_progress(view, width - width_of(title))
    return fit([title], width, height, ascii=ui.ascii)
