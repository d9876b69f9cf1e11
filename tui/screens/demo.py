"""The stage of `faultline demo`: one picture for a whole room, a sentence, and the keys of whoever speaks."""

from __future__ import annotations

from textual.app import ComposeResult

from tui.incident_view import IncidentView
from tui.screens.lab import LabScreen
from tui.screens.painting import Pane, View
from tui.select.demo.stage_steps import next_row
from tui.state import Row, UiState


class DemoScreen(LabScreen):
    PANES = (Pane("stage", ""),)
    STORE_FIELD = "incidents"
    TITLE = "stage_title"
    PULSE = "stage_steps"
    NARRATOR = "stage_sentence"

    def body(self) -> ComposeResult:
        yield self._pane("stage")

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, IncidentView)
        return [next_row(view, ui)]
