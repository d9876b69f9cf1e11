"""Registers the moving picture with the dashboard shell."""

from tui.modes.lab.state import is_topology_maximized
from tui.modes.picture import keys
from tui.modes.picture.state import PictureState
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState
lazy from tui.modes.picture.controller import PictureController
lazy from tui.modes.picture.legend import LEGEND
lazy from tui.modes.picture.main_keys import MAIN_KEYS


class PictureMode(Mode["PictureController"]):
    """Animates the lab's maximized CLUSTER pane, and shows instant replays on a screen of its own."""

    name = "picture"
    screens = {"picture": "tui.modes.picture.screen:PictureScreen"}
    panes = {
        "picture": "tui.modes.picture.panes.picture",
        "picture_narrator": "tui.modes.picture.panes.narrator",
        "picture_title": "tui.modes.picture.panes.title",
    }
    actions = keys.ACTIONS
    topics = keys.HELP_HEADING_BY_GROUP

    def create_controller(self, context: Context) -> PictureController:
        return PictureController(context)

    def needs_controller(self, ui: UiState) -> bool:
        return is_topology_maximized(ui)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.SCOPES

    def footer(self, ui: UiState) -> Footer:
        return keys.build_footer(ui.mode_state(PictureState).playback)

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(LEGEND, main_keys=MAIN_KEYS)
