"""The status line: the selected message, the search and the branches."""

from __future__ import annotations

from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the line. If it is too long, omit the search unless a match is selected."""
    row = selection.row(view, ui)
    number = selection.message(view, ui)
    message_record = view.future.story.message(number)
    spans: list[Span] = []
    if row is not None and message_record is not None:
        sent = message_record.sent
        which = (
            f" ({row.messages.index(number) + 1} of {len(row.messages)}, ← → to select)"
            if len(row.messages) > 1
            else ""
        )
        spans += [(" message ", "dim"), (f"m{number} {sent.sender} → {sent.receiver}", "text"), (which, "dim")]
    search = list[Span]()
    futures = list[Span]()
    found = selection.debugger_state(ui).found
    if ui.filter:
        search = [("   search ", "dim"), (ui.filter, "accent"), (f" {found}" if found else "", "text")]
    if len(view.futures) > 1:
        futures = [
            ("   branches ", "dim"),
            *((f"{one.name} ", "marked" if one.name == view.now else "text") for one in view.futures),
        ]
        futures += [(f"  {view.now}: {view.future.deed}", "text")] if view.future.deed else []
    if not found and width_of([*spans, *search, *futures]) > width:
        search = []
    return fit([[*spans, *search, *futures] or [("", "")]], width, height, ascii=ui.ascii)
