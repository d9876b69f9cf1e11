"""The screens by their names (`UiState.screen`), each loaded when it is first shown: no picture waits for another one's modules."""

from __future__ import annotations

from tui.shell.painter import Painter
from tui.shell.screen import LabScreen
from tui.widgets.themes import ThemeStyles


def made_screen(name: str, sheet: ThemeStyles, painter: Painter) -> LabScreen:
    return _screen_type(name)(sheet, painter)


def _screen_type(name: str) -> type[LabScreen]:
    match name:
        case "live":
            from tui.modes.lab.screens.live import LiveScreen

            return LiveScreen
        case "raft":
            from tui.modes.lab.screens.raft import RaftScreen

            return RaftScreen
        case "gossip":
            from tui.modes.lab.screens.gossip import GossipScreen

            return GossipScreen
        case "faults":
            from tui.modes.lab.screens.faults import FaultsScreen

            return FaultsScreen
        case "incidents":
            from tui.modes.incidents.screens.catalog import IncidentsScreen

            return IncidentsScreen
        case "run":
            from tui.modes.incidents.screens.run import RunScreen

            return RunScreen
        case "demo":
            from tui.modes.demo.screen import DemoScreen

            return DemoScreen
        case "desk":
            from tui.modes.drill.screens import DeskScreen

            return DeskScreen
        case "debrief":
            from tui.modes.drill.screens import DebriefScreen

            return DebriefScreen
        case "time":
            from tui.modes.debugger.screen import TimeScreen

            return TimeScreen
    raise KeyError(name)
