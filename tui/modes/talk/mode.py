"""Registers a talk with the dashboard shell."""

from pathlib import Path

from tui.modes.demo.mode import DemoMode
from tui.modes.picture.legend import LEGEND
from tui.modes.talk import keys, main_keys
from tui.modes.talk.controller import Presentation, TalkController
from tui.modes.talk.state import TalkState
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState


class TalkMode(Mode[TalkController]):
    """Takes the place of the demo mode, whose keys it shares. Only `demo --talk` imports it."""

    name = DemoMode.name
    screens = {"talk": "tui.modes.talk.screen:TalkScreen"}
    for_audience = True
    panes = {
        "talk_caption": "tui.modes.talk.panes.caption",
        "talk_stage": "tui.modes.talk.panes.stage",
        "talk_title": "tui.modes.talk.panes.title",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = keys.ACTIONS
    topics = keys.HELP_HEADING_BY_GROUP

    def __init__(self, presentation: Presentation) -> None:
        self._presentation = presentation

    def create_controller(self, context: Context) -> TalkController:
        return TalkController(context, self._presentation)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.SIMULATED_SCOPES if self._presentation.talk.simulated else keys.SCOPES

    def footer(self, ui: UiState) -> Footer:
        if self._presentation.talk.simulated:
            return keys.build_simulated_footer(ui.mode_state(TalkState))
        return keys.build_live_footer(ui.mode_state(TalkState), has_lab=ui.has_lab)

    def shared_footer(self, ui: UiState) -> Footer:
        return Footer(({"talk": 0},))

    def help(self, ui: UiState) -> ModeHelp:
        is_simulated = self._presentation.talk.simulated
        return ModeHelp(LEGEND, main_keys=main_keys.SIMULATED_KEYS if is_simulated else main_keys.LIVE_KEYS)
