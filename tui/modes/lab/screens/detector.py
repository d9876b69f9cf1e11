"""The Phi screen: the picture of one failure detector, the chart of all four, or what φ has learned."""

from tui.modes.lab.screens.base import OnePaneScreen
from tui.shell.painting.painter import Pane
from tui.state import Row, Span, UiState


class DetectorScreen(OnePaneScreen):
    PANES = (
        Pane("phipicture", "FAILURE DETECTION"),
        Pane("phichart", "PHI CHART  failure detectors compared"),
        Pane("philearning", "LEARNING  limits and alarms"),
    )
    NARRATION_BAR_ID = "phinarrator"
    PICTURE_NAME = "explanation"

    def border_hint(self, pane: str, ui: UiState) -> Row:
        if pane == "phichart" and not ui.zoom:
            return (Span("tab ", "key"), Span("limits and alarms", "dim"))
        return super().border_hint(pane, ui)
