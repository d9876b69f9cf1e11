"""The Phi screen: a chart of how one node's failure detectors assess one peer, and a list for selecting the peer."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from tui.modes.lab.screens.base import LabScreen
from tui.shell.painter import Pane


class DetectorScreen(LabScreen):
    PANES = (Pane("phichart", "PHI CHART  failure detectors compared"), Pane("peers", "PEERS"))
    NARRATION_BAR_ID = "phinarrator"

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("phichart")
            yield self.framed("peers")
