"""Formats the debugger's selected message for the clipboard, including text that the panes truncate on screen."""

from tui.modes.debugger.panes import message, why
from tui.modes.debugger.view import DebugView
from tui.shell.input.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import UiState
from tui.widgets.drawing.spans import text_of


def format_selected_message(view: DebugView, ui: UiState) -> str:
    """Return the details of the selected message, followed by its causes."""
    return "\n".join(text_of(pane.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX)) for pane in (message, why))
