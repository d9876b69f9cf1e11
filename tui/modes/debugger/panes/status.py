"""The debugger's status line: the selected message, the search pattern and the names of the branches."""

from __future__ import annotations

from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the status line. If it is too long, omit the search pattern unless one of its matches is selected."""
    row = selection.selected_row(view, ui)
    number = selection.selected_message(view, ui)
    message_record = view.branch.trace.find_message(number)
    spans: list[Span] = []
    if row is not None and message_record is not None:
        sent = message_record.sent
        position = (
            f" ({row.messages.index(number) + 1} of {len(row.messages)}, ← → to select)"
            if len(row.messages) > 1
            else ""
        )
        spans += [(" message ", "dim"), (f"m{number} {sent.sender} → {sent.receiver}", "text"), (position, "dim")]
    search = list[Span]()
    branch_spans = list[Span]()
    match_position = selection.debugger_state(ui).match_text
    if ui.filter:
        search = [
            ("   search ", "dim"),
            (ui.filter, "accent"),
            (f" {match_position}" if match_position else "", "text"),
        ]
    if len(view.branches) > 1:
        branch_spans = [
            ("   branches ", "dim"),
            *(
                (f"{branch.name} ", "marked" if branch.name == view.current_name else "text")
                for branch in view.branches
            ),
        ]
        branch_spans += (
            [(f"  {view.current_name}: {view.branch.fork_command}", "text")] if view.branch.fork_command else []
        )
    if not match_position and width_of([*spans, *search, *branch_spans]) > width:
        search = []
    return fit([[*spans, *search, *branch_spans] or [("", "")]], width, height, ascii=ui.ascii)
