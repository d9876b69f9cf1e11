"""Registers the debugger mode with the dashboard shell: its screen, panes, keys and controller."""

from pathlib import Path
from typing import TYPE_CHECKING

from tui.modes.debugger import keys, picture_keys
from tui.modes.debugger.state import DebuggerState
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState
lazy from tui.modes.debugger.controller import DebuggerController
lazy from tui.modes.debugger.legend import choose_legend
lazy from tui.modes.debugger.main_keys import choose_main_keys

if TYPE_CHECKING:
    from tui.modes.debugger.target import DebugTarget


class DebuggerMode(Mode["DebuggerController"]):
    """The mode that shows a run's messages as a sequence diagram.

    `faultline debug` passes the `run` to show. If `run` is None, the mode is a dashboard tab that shows the messages of
    the dashboard's lab or replay.
    """

    name = "debugger"
    screens = {"timeline": "tui.modes.debugger.screen:DebuggerScreen"}
    overlays = {
        "questions": "tui.modes.debugger.questions.overlay:QuestionScreen",
        "slowness": "tui.modes.debugger.slowness.overlay:SlownessScreen",
    }
    panes = {
        "debugger_summary": "tui.modes.debugger.panes.cluster_state",
        "diagram": "tui.modes.debugger.panes.diagram",
        "message": "tui.modes.debugger.panes.message",
        "debugger_narrator": "tui.modes.debugger.panes.narrator",
        "other_branch": "tui.modes.debugger.panes.other_branch",
        "step_picture": "tui.modes.debugger.panes.step_picture",
        "debugger_why": "tui.modes.debugger.panes.why",
        "debugger_status": "tui.modes.debugger.panes.status",
        "debugger_time_bar": "tui.modes.debugger.panes.time_bar",
        "debugger_title": "tui.modes.debugger.panes.title",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = (*keys.ACTIONS, *picture_keys.ACTIONS)
    topics = keys.HELP_HEADING_BY_GROUP

    def __init__(self, run: DebugTarget | None = None) -> None:
        self._run = run

    def create_controller(self, context: Context) -> DebuggerController:
        return DebuggerController(context, self._run)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.scopes(ui)

    def footer(self, ui: UiState) -> Footer:
        return keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        hidden = keys.unavailable_actions(ui)
        if ui.mode_state(DebuggerState).shown_picture is not None:
            hidden += ("columns-by-side", "columns-of-voters")  # a picture has no columns
        return ModeHelp(choose_legend(ui), hidden=hidden, main_keys=choose_main_keys(ui))
