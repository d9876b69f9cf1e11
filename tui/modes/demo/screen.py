"""The screen of `faultline demo`: one full-size pane, the narrator and the presenter's keys."""

from __future__ import annotations

from textual.app import ComposeResult

from tui.modes.demo.panes.steps import presenter_status_row
from tui.modes.incidents.view import IncidentView
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState


class DemoScreen(ModeScreen):
    PANES = (Pane("stage", ""),)
    VIEW = IncidentView
    TITLE = "stage_title"
    SUMMARY = "stage_steps"
    NARRATOR = "stage_sentence"

    def body(self) -> ComposeResult:
        yield self._create_bar("stage")

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, IncidentView)
        return [presenter_status_row(view, ui)]
