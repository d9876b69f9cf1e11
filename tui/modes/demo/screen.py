"""The layout of the `faultline demo` screen, which a presenter shows to an audience.

The screen has these parts, which `DemoMode.panes` maps to the modules that draw them:
- "stage_title": the position in the agenda and the time left.
- "stage_steps": the steps of the current incident, with the current step highlighted.
- "stage": the main pane, which shows the current step.
- "stage_sentence": the narrator, up to two lines that describe the run or name the fix.
"""

from textual.app import ComposeResult

from tui.modes.demo.panes.steps import render_presenter_status
from tui.modes.incidents.view import IncidentView
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState


class DemoScreen(ModeScreen):
    """Shows the main pane at full size and without a border. The status row names the presenter's next step."""

    PANES = (Pane("stage", ""),)
    VIEW = IncidentView
    TITLE_BAR_ID = "stage_title"
    SUMMARY_BAR_ID = "stage_steps"
    NARRATION_BAR_ID = "stage_sentence"

    def body(self) -> ComposeResult:
        yield self._create_bar("stage")

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, IncidentView)
        return [render_presenter_status(view, ui)]
