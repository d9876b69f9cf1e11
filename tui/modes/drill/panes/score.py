"""The SCORE pane, shown after a drill: the total, the points per category, and the reason for every lost point."""

from scenarios.drill.report.attempt_table import Attempt, format_attempts
from tui.modes.drill.debrief_view import LostPoints, ScorePart
from tui.modes.drill.panes.rendering import visible_rows, wrap_whole
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import draw_bar, fit, width_of

BAR_WIDTH = 8
PANE_WIDTH_FOR_BARS_MIN = 70
REASON_WIDTH_MIN = 30  # with less room beside the points, a long reason goes below them


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([(Span(" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    lines: list[Row] = (
        wrap_whole(f"not scored: {debrief.unscored_reason}", width - 2, "warn", " ")
        if debrief.unscored_reason
        else [(Span(f" {debrief.total} of 100", "title"),)]
    )
    changes = debrief.review.lasting_changes
    if changes is not None and changes.needs_review:
        lines += wrap_whole(f"{changes.note}: see MITIGATIONS", width - 2, "warn", " ")
    if debrief.incomparable_reason:
        lines += wrap_whole(f"not comparable: {debrief.incomparable_reason}", width - 2, "warn", " ")
    name_cells = max(len(part.name) for part in debrief.parts) + 1
    parts = [row for part in debrief.parts for row in _part_rows(part, name_cells, width, ascii=ui.ascii)]
    penalties: list[Row] = []
    if debrief.penalties:
        total = sum(penalty.points for penalty in debrief.penalties)
        penalties.append((Span(f" {'penalties':<{name_cells}}", "text"), Span(f"{-total:>4g}", "bad")))
        penalties += _deduction_rows(debrief.penalties, width)
    attempts = _attempt_rows(debrief.attempts, width)
    # In a server drill, a cap can decide the total although every part has full points.
    lines += [*attempts, *parts, *penalties] if debrief.servers is None else [*penalties, *attempts, *parts]
    return fit(visible_rows(ui, "score", lines, height), width, height, ascii=ui.ascii)


def _attempt_rows(attempts: tuple[Attempt, ...], width: int) -> list[Row]:
    if len(attempts) < 2:
        return []
    heading, current, *earlier = (f" {line}" for line in format_attempts(attempts, width - 1))
    return [(Span(heading, "axis"),), (Span(current, "title"),), *((Span(line, "text"),) for line in earlier), ()]


def _part_rows(part: ScorePart, name_width: int, width: int, *, ascii: bool) -> list[Row]:
    style = "good" if part.points == part.max_points else "text" if part.points else "bad"
    lead: Row = (Span(f" {part.name:<{name_width}}", "text"), Span(f"{part.points:>4g} of {part.max_points:<3}", style))
    if width >= PANE_WIDTH_FOR_BARS_MIN:
        lead = (*lead, Span(draw_bar(part.points / part.max_points, BAR_WIDTH, ascii=ascii), style), Span("  "))
    room = width - width_of(lead)
    if room < min(REASON_WIDTH_MIN, len(part.reason)):
        return [lead, *wrap_whole(part.reason, width - 1, "dim", "   ")]
    first, *more = wrap_whole(part.reason, room, "dim")
    return [(*lead, *first), *((Span(" " * width_of(lead)), *row) for row in more)]


def _deduction_rows(deductions: tuple[LostPoints, ...], width: int) -> list[Row]:
    return [
        row
        for lost in deductions
        for row in wrap_whole(lost.reason, width - 1, "text", f"   {-lost.points:g} ", "warn")
    ]
