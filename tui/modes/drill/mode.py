"""The declaration of the drill mode."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from tui.modes.drill import keys
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState

if TYPE_CHECKING:
    from tui.modes.drill.controller import Drill, DrillController


class DrillMode(Mode["DrillController"]):
    """The on-call console and the debrief of `drill`. Its screens can be shown only if a drill is given."""

    name = "drill"
    screens = {"desk": "tui.modes.drill.screens:DeskScreen", "debrief": "tui.modes.drill.screens:DebriefScreen"}
    panes = {
        "page": "tui.modes.drill.panes.alerts",
        "batches": "tui.modes.drill.panes.batches",
        "changes": "tui.modes.drill.panes.changes",
        "desk_sentence": "tui.modes.drill.panes.console_narrator",
        "debrief_sentence": "tui.modes.drill.panes.debrief_narrator",
        "desk_question": "tui.modes.drill.panes.dialog",
        "log": "tui.modes.drill.panes.log",
        "figures": "tui.modes.drill.panes.metrics",
        "mitigations": "tui.modes.drill.panes.mitigations",
        "processes": "tui.modes.drill.panes.processes",
        "lesson": "tui.modes.drill.panes.root_cause",
        "points": "tui.modes.drill.panes.score",
        "happened": "tui.modes.drill.panes.timeline",
        "desk_status": "tui.modes.drill.panes.status",
        "desk_title": "tui.modes.drill.panes.title",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = keys.ACTIONS
    topics = keys.TOPICS

    def __init__(self, drill: Drill | None = None) -> None:
        self._drill = drill

    def create_controller(self, context: Context) -> DrillController:
        from tui.modes.drill.controller import DrillController

        assert self._drill is not None, "the drill screens need a drill"
        return DrillController(context, self._drill)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.scopes(ui)

    def footer(self, ui: UiState) -> Footer:
        return keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        from tui.modes.drill.legend import LEGENDS

        return ModeHelp(LEGENDS[ui.screen])
