"""The bars that all lab screens share."""

from __future__ import annotations

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.status import status_rows
from tui.shell.mode import View
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState


class LabScreen(ModeScreen):
    """A screen of the cluster view, with the lab's title, pulse, narration and status rows."""

    TITLE = "title"
    PULSE = "pulse"
    NARRATOR = "narrator"

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, ClusterView)
        return status_rows(view, ui, width)
