"""The pane for the broken run. The module `drawings.run_panel` draws it."""

from tui.modes.incidents.panes.drawings.run_panel import render_panel
from tui.modes.incidents.state import BROKEN
from tui.modes.incidents.view import IncidentView
from tui.state import Row, UiState


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    return render_panel(view, BROKEN, ui, width, height)
