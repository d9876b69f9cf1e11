"""The pane that shows the run of an incident with its fix applied. `drawings.run_panel` draws it."""

from tui.modes.incidents.panes.drawings.run_panel import render_panel
from tui.modes.incidents.state import FIXED
from tui.modes.incidents.view import IncidentView
from tui.state import Row, UiState


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    return render_panel(view, FIXED, ui, width, height)
