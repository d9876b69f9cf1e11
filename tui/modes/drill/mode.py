"""Registers the drill's screens, panes and keys with the dashboard."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from tui.modes.drill import keys
from tui.modes.drill.state import CONSOLE_SCREEN
from tui.shell.action import Action
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState
lazy from tui.modes.drill.controller import DrillController
lazy from tui.modes.drill.legend import LEGENDS
lazy from tui.modes.drill.main_keys import choose_main_keys

if TYPE_CHECKING:
    from tui.modes.drill.console_context import Drill


class DrillMode(Mode["DrillController"]):
    """The mode with a drill's two screens: the on-call console and the debrief.

    The screens can be shown only if the mode was created with a `drill`.
    """

    name = "drill"
    screens = {
        CONSOLE_SCREEN: "tui.modes.drill.screens:ConsoleScreen",
        "debrief": "tui.modes.drill.screens:DebriefScreen",
    }
    panes = {
        "alerts": "tui.modes.drill.panes.alerts",
        "changes": "tui.modes.drill.panes.changes",
        "console_narrator": "tui.modes.drill.panes.console_narrator",
        "debrief_narrator": "tui.modes.drill.panes.debrief_narrator",
        "console_dialog": "tui.modes.drill.panes.dialog",
        "log": "tui.modes.drill.panes.log",
        "batch_metrics": "tui.modes.drill.panes.metrics",
        "mitigations": "tui.modes.drill.panes.mitigations",
        "pins": "tui.modes.drill.panes.pins",
        "processes": "tui.modes.drill.panes.processes",
        "review": "tui.modes.drill.panes.review",
        "debrief_answers": "tui.modes.drill.panes.debrief_answers",
        "root_cause": "tui.modes.drill.panes.root_cause",
        "score": "tui.modes.drill.panes.score",
        "debrief_timeline": "tui.modes.drill.panes.timeline",
        "drill_status": "tui.modes.drill.panes.status",
        "drill_summary": "tui.modes.drill.panes.summary",
        "drill_title": "tui.modes.drill.panes.title",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions: ClassVar[Sequence[Action]] = keys.ACTIONS
    topics: ClassVar[Mapping[str, str]] = keys.HELP_TOPICS

    def __init__(self, drill: Drill | None = None) -> None:
        self._drill = drill

    def create_controller(self, context: Context) -> DrillController:
        assert self._drill is not None, "the drill screens need a drill"
        return DrillController(context, self._drill)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.scopes(ui)

    def footer(self, ui: UiState) -> Footer:
        return keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(LEGENDS[ui.screen], main_keys=choose_main_keys(ui))
