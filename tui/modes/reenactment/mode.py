"""Registers the keys `I` and `S` with the dashboard shell."""

from msgspec.structs import replace

from tui.modes.reenactment import keys
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode
from tui.state import UiState
lazy from tui.modes.reenactment.controller import ReenactmentController


class ReenactmentMode(Mode["ReenactmentController"]):
    """Has no screen, because the debugger shows the re-enactment."""

    name = "reenactment"
    screens = {}
    actions = keys.ACTIONS

    def create_controller(self, context: Context) -> ReenactmentController:
        return ReenactmentController(context)

    def needs_controller(self, ui: UiState) -> bool:
        return False

    def footer(self, ui: UiState) -> Footer:
        return Footer(())


class UnavailableReenactmentMode(ReenactmentMode):
    """For a lab of the user's nodes or servers, where the keys only say what they need."""

    # Neither the help nor the palette lists an action that has only fallback keys.
    actions = tuple(replace(action, keys=(), fallback_keys=action.keys) for action in keys.ACTIONS)
