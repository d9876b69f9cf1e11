"""The introduction to a re-enactment: how well the simulation matches the live run, and what to press next."""

from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import wrap_to_rows

# The notice with which a re-enactment opens. Like any notice, it lasts until the next key.
INVITATION = "Press I to ask what if"
_DETAIL_LINES_MAX = 7  # leaves seven rows of the diagram on a 24-line terminal


def render_introduction(view: DebugView, ui: UiState, width: int) -> list[Row]:
    """Return the introduction if the re-enactment has just opened or its first row is selected, or else []."""
    if view.reenactment is None or view.running_command:
        return []
    state = selection.debugger_state(ui)
    is_at_start = not (state.notice or state.row or view.branch.parent)
    if state.notice != INVITATION and not is_at_start:
        return []
    verdict, *details = view.reenactment.fidelity
    style = "good" if view.reenactment.is_faithful else "warn"
    rows = wrap_to_rows(verdict, width - 2, style, prefix=" ", lines_max=2)
    if details:
        rows += wrap_to_rows(" ".join(details), width - 2, "text", prefix=" ", lines_max=_DETAIL_LINES_MAX)
    way_back = ", or esc to go back" if ui.has_lab else ""
    return [*rows, (Span(f" {INVITATION}, ↑ ↓ to step through the run{way_back}.", "accent"),)]
