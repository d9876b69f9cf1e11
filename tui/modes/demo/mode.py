"""Registers the demo mode with the dashboard shell: its screen, panes, keys and controller."""

from tui.modes.demo import keys
from tui.modes.demo.state import DemoState
from tui.modes.incidents.mode import IncidentsMode
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState
lazy from tui.modes.demo.controller import DemoController
lazy from tui.modes.demo.legend import LEGENDS
lazy from tui.modes.demo.main_keys import MAIN_KEYS


class DemoMode(Mode["DemoController"]):
    """Presents incidents to an audience. Running them is delegated to the incidents mode (`tui.modes.incidents`)."""

    name = "demo"
    screens = {"demo": "tui.modes.demo.screen:DemoScreen"}
    for_audience = True
    animated_panes = frozenset({"stage"})
    panes = {
        "stage_sentence": "tui.modes.demo.panes.narrator",
        "stage": "tui.modes.demo.panes.stage",
        "stage_steps": "tui.modes.demo.panes.steps",
        "stage_title": "tui.modes.demo.panes.title",
    }
    actions = keys.ACTIONS
    topics = keys.TOPICS

    def create_controller(self, context: Context) -> DemoController:
        return DemoController(context, context.controller_for_class(IncidentsMode).runs)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.SCOPES

    def footer(self, ui: UiState) -> Footer:
        demo = ui.mode_state(DemoState)
        if demo.step == "remedies" and demo.trial is None:
            return keys.FIXES_FOOTER
        return keys.FOOTER

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(LEGENDS[ui.screen], main_keys=MAIN_KEYS)
