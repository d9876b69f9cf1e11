"""The mode for browsing and running incidents: its screens, panes, keys and controller."""

from pathlib import Path
from typing import TYPE_CHECKING

from tui.modes.incidents import keys
from tui.modes.incidents.state import BROKEN, FIXED
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState
lazy from tui.modes.incidents.controller import IncidentController
lazy from tui.modes.incidents.legend import LEGENDS
lazy from tui.modes.incidents.main_keys import MAIN_KEYS

if TYPE_CHECKING:
    from tui.modes.incidents.runs import RunDefaults


class IncidentsMode(Mode["IncidentController"]):
    """The incident catalog and the runs of an incident. Runs are stored in `runs_dir` and started with `defaults`."""

    name = "incidents"
    screens = {
        "incidents": "tui.modes.incidents.screens.catalog:IncidentsScreen",
        "run": "tui.modes.incidents.screens.run:RunScreen",
    }
    overlays = {"records": "tui.modes.incidents.screens.records:RecordsScreen"}
    animated_panes = frozenset({"incident_picture", "incident_timeline", BROKEN, FIXED})
    panes = {
        BROKEN: "tui.modes.incidents.panes.broken",
        "incidents": "tui.modes.incidents.panes.catalog",
        "incident_details": "tui.modes.incidents.panes.details",
        "differences": "tui.modes.incidents.panes.differences",
        FIXED: "tui.modes.incidents.panes.fixed",
        "incident_narrator": "tui.modes.incidents.panes.narrator",
        "incident_picture": "tui.modes.incidents.panes.run_picture",
        "incident_summary": "tui.modes.incidents.panes.summary_bar",
        "incident_settings": "tui.modes.incidents.panes.settings",
        "incident_timeline": "tui.modes.incidents.panes.timeline",
        "incident_title": "tui.modes.incidents.panes.title",
        "incident_verdict": "tui.modes.incidents.panes.verdict",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = keys.ACTIONS
    topics = keys.TOPICS

    def __init__(self, runs_dir: Path = Path(), defaults: RunDefaults | None = None) -> None:
        self._runs_dir = runs_dir
        self._defaults = defaults

    def create_controller(self, context: Context) -> IncidentController:
        return IncidentController(context, self._runs_dir, self._defaults)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.scopes(ui)

    def footer(self, ui: UiState) -> Footer:
        return keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(LEGENDS[ui.screen], main_keys=MAIN_KEYS[ui.screen])
