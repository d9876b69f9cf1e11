"""The debrief's SCORE pane: the total, and the points and reason for each component."""

from __future__ import annotations

from tui.modes.drill.panes.marks import scrolled
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import bar, fit, width_of, wrapped

BAR_CELLS = 8
WITH_BARS_FROM = 70  # minimum pane width


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    head = (
        (f" {debrief.total} of 100", "title") if not debrief.unscored else (f" not scored: {debrief.unscored}", "warn")
    )
    lines: list[Row] = [(head,)]
    lines += [((f" {'hints':<10}", "text"), (f"{-debrief.hints_cost:>4}", "warn"))] if debrief.hints_cost else []
    for part in debrief.parts:
        style = "good" if part.points == part.worth else "text" if part.points else "bad"
        lead: Row = ((f" {part.name:<10}", "text"), (f"{part.points:>4g} of {part.worth:<4}", style))
        if width >= WITH_BARS_FROM:
            lead = (*lead, (bar(part.points / part.worth, BAR_CELLS, ascii=ui.ascii), style), ("  ", ""))
        first, *more = wrapped(part.why, width - width_of(lead), "dim", lines_max=5)
        lines += [(*lead, *first), *(((" " * width_of(lead), ""), *row) for row in more)]
    return fit(scrolled(ui, "points", lines, height), width, height, ascii=ui.ascii)
