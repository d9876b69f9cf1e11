"""The status line at the bottom of the drill screens."""

from collections.abc import Sequence

from scenarios.drill.report.attempt_table import Attempt
from tui.modes.drill.panes.checklist import render_checklist
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows

LAST_RESULT_WIDTH_MIN = 30  # less would show only a useless beginning


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the checklist and the last action's result. In the debrief, compare the drill with the last attempt."""
    if view.debrief is not None:
        text = _describe_progress(view.debrief.attempts)
        return fit(wrap_to_rows(text, width, "accent", " ", lines_max=max(1, height)), width, height, ascii=ui.ascii)
    row = render_checklist(view, width) if view.in_progress else ()
    if ui.status and width - width_of(row) >= LAST_RESULT_WIDTH_MIN:
        row += (Span("  last: ", "dim"), Span(ui.status.text, "text"))
    return fit([row], width, height, ascii=ui.ascii)


def _describe_progress(attempts: Sequence[Attempt]) -> str:
    if not attempts:
        return ""
    now, *earlier = attempts
    last = next((past for past in earlier if past.same_cause), None)
    if last is None:
        return f"First try at this cause: recovery {now.recovery_text}; {now.impact_unit}: {now.impact:,}"
    text = f"Same cause: recovery {last.recovery_text} → {now.recovery_text}"
    if last.impact_unit == now.impact_unit:
        text += f", {now.impact_unit} {last.impact:,} → {now.impact:,}"
    return f"{text} (see SCORE)" if last.caveats or now.caveats else text
