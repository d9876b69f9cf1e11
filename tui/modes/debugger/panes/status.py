"""The debugger's status line: the selected message, the search pattern and the names of the branches."""

from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the status line. If it is too long, omit whole parts, and the current branch's change last."""
    message, position = _render_message(view, ui)
    search = _render_search(ui)
    match = search if selection.debugger_state(ui).match_text else ()  # the pattern, if one of its matches is selected
    names = _render_branch_names(view)
    change: Row = (
        (Span(f"  {view.current_name}: {view.branch.fork_command}", "text"),) if view.branch.fork_command else ()
    )
    variants = (
        message + position + search + names + change,
        message + position + match + names + change,
        message + position + match + change,
        message + match + change,
        match + change,
        change or match,
    )
    row = next((variant for variant in variants if width_of(variant) <= width), variants[-1])
    return fit([row or [Span("")]], width, height, ascii=ui.ascii)


def _render_message(view: DebugView, ui: UiState) -> tuple[Row, Row]:
    """Return the selected message, and its position among the messages of its row."""
    row = selection.selected_row(view, ui)
    number = selection.selected_message(view, ui)
    record = view.branch.trace.find_message(number)
    if row is None or record is None:
        return (), ()
    message: Row = (Span(" message ", "dim"), Span(f"m{number} {record.sent.sender} → {record.sent.receiver}", "text"))
    if len(row.messages) < 2:
        return message, ()
    return message, (Span(f" ({row.messages.index(number) + 1} of {len(row.messages)}, ← → to select)", "dim"),)


def _render_search(ui: UiState) -> Row:
    if not ui.filter:
        return ()
    position = selection.debugger_state(ui).match_text
    return Span("   search ", "dim"), Span(ui.shown_filter, "accent"), Span(f" {position}" if position else "", "text")


def _render_branch_names(view: DebugView) -> Row:
    if len(view.branches) < 2:
        return ()
    names = (
        Span(f"{branch.name} ", "marked" if branch.name == view.current_name else "text") for branch in view.branches
    )
    return Span("   branches ", "dim"), *names
