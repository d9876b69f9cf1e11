"""The bar below the debrief's title: whether the service recovered, the diagnosis was right, and the repair held."""

from collections.abc import Sequence

from scenarios.drill.report.review_model import Statement
from tui.modes.drill.panes.review import TONE_GLYPHS
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    answers = () if view.debrief is None else view.debrief.review.answers
    spans = _render(answers, gap=3)
    if width_of(spans) > width:
        spans = _render(answers, gap=1)
    while len(answers) > 1 and width_of(spans) > width:  # the last answer, about the repair, matters most
        answers = answers[1:]
        spans = _render(answers, gap=3)
    return fit([spans], width, height, ascii=ui.ascii)


def _render(answers: Sequence[Statement], gap: int) -> list[Span]:
    spans: list[Span] = []
    for each in answers:
        indent = " " * gap if spans else " "
        spans.append(Span(f"{indent}{TONE_GLYPHS[each.tone]} {each.text}", each.tone))
    return spans
