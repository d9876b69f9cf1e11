"""The catalog screen: all incidents with their latest verdicts, and the details of the selected one."""

from textual.app import ComposeResult
from textual.containers import Horizontal

from tui.modes.incidents.panes.status import incident_status_rows
from tui.modes.incidents.view import IncidentView
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState


class IncidentsScreen(ModeScreen):
    PANES = (Pane("incidents", "INCIDENTS"), Pane("incident_details", "DETAILS"))
    VIEW = IncidentView
    TITLE_BAR_ID = "incident_title"
    SUMMARY_BAR_ID = "incident_summary"
    NARRATION_BAR_ID = "incident_narrator"  # the sentences below the panes that explain the current state

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("incidents")
            yield self.framed("incident_details")

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, IncidentView)
        return incident_status_rows(view, ui, width)
