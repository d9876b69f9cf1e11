"""`LabScreen`: the base class of the lab screens, which supplies the rows above and below their panes."""

from __future__ import annotations

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.status import status_rows
from tui.shell.mode import View
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState


class LabScreen(ModeScreen):
    """A screen that shows the cluster view.

    The three bar IDs name the entries of `LabMode.panes` that draw the title bar, the one-line cluster summary below
    it, and the narration below the panes.
    """

    TITLE_BAR_ID = "title"
    SUMMARY_BAR_ID = "pulse"
    NARRATION_BAR_ID = "narrator"

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, ClusterView)
        return status_rows(view, ui, width)
