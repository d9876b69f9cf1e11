"""The Phi screen: the picture of one failure detector, or the chart of all four if that has the focus."""

from __future__ import annotations

from tui.modes.lab.screens.base import OnePaneScreen
from tui.shell.painter import Pane


class DetectorScreen(OnePaneScreen):
    PANES = (Pane("phipicture", "FAILURE DETECTION"), Pane("phichart", "PHI CHART  failure detectors compared"))
    NARRATION_BAR_ID = "phinarrator"
    PICTURE_NAME = "explanation"
