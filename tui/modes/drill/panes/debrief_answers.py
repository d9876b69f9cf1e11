"""The bar below the debrief's title: whether the service recovered, the diagnosis was right, and the repair held."""

from tui.modes.drill.panes.review import TONE_GLYPHS
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    answers = () if view.debrief is None else view.debrief.review.answers
    gap = "  " if width >= 80 else ""  # the longest answers need 60 columns without one
    spans = [Span(f" {TONE_GLYPHS[each.tone]} {each.text}{gap}", each.tone) for each in answers]
    return fit([spans], width, height, ascii=ui.ascii)
