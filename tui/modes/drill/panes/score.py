"""The debrief's SCORE pane: the total, and the points and reason for each component."""

from __future__ import annotations

from tui.modes.drill.panes.rendering import scrolled
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import bar, fit, width_of, wrap_to_rows

BAR_CELLS = 8
BARS_MIN_WIDTH = 70  # minimum pane width


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    lines: list[Row] = (
        wrap_to_rows(f"not scored: {debrief.unscored_reason}", width - 2, "warn", " ")
        if debrief.unscored_reason
        else [((f" {debrief.total} of 100", "title"),)]
    )
    lines += [((f" {'hints':<10}", "text"), (f"{-debrief.hint_penalty:>4}", "warn"))] if debrief.hint_penalty else []
    for part in debrief.parts:
        style = "good" if part.points == part.max_points else "text" if part.points else "bad"
        lead: Row = ((f" {part.name:<10}", "text"), (f"{part.points:>4g} of {part.max_points:<4}", style))
        if width >= BARS_MIN_WIDTH:
            lead = (*lead, (bar(part.points / part.max_points, BAR_CELLS, ascii=ui.ascii), style), ("  ", ""))
        first, *more = wrap_to_rows(part.reason, width - width_of(lead), "dim", lines_max=8)
        lines += [(*lead, *first), *(((" " * width_of(lead), ""), *row) for row in more)]
    return fit(scrolled(ui, "score", lines, height), width, height, ascii=ui.ascii)
