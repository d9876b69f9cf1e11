"""Provides the text that the copy key (`y`) puts on the clipboard during a drill."""

from __future__ import annotations

from tui.modes.drill.panes import log, root_cause
from tui.modes.drill.view import DrillView
from tui.shell.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import UiState
from tui.widgets.drawing.spans import text_of


def selected_text(view: DrillView, ui: UiState) -> str:
    """Return the selected log line, or the root cause in the debrief."""
    if view.debrief is not None:
        return text_of(root_cause.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX))
    entry = log.selected_entry(view, ui)
    return f"{entry.reference} {entry.line.level} {entry.line.message}" if entry is not None else ""
