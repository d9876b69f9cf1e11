"""From a pane's name to its rows: the selector of that name, asked only while the pane can be seen.

Law 1: a selector is `rows(view, ui, width, height)` of the module `<name>` in `tui.select` or in the folder of a screen there, pure;
       the same arguments are never asked twice in a row.
Law 2: a selector that fails costs one line in its own pane and one complaint; the rest of the screen lives on.
"""

from __future__ import annotations

import importlib
import traceback
from collections.abc import Callable
from typing import Any, Final, cast

import msgspec

from cluster.telemetry.view import ClusterView
from tui.modes.debugger.view import DebugView
from tui.modes.drill.view import DrillView
from tui.modes.incidents.view import IncidentView
from tui.shell.motion import Motion
from tui.shell.privacy import public
from tui.state import Row, UiState

# What a lab is known by, an incident, a drill, or a run in the debugger.
View = ClusterView | IncidentView | DrillView | DebugView
Selector = Callable[[Any, UiState, int, int], list[Row]]
COMPLAINTS_MAX = 20
_MODULES: Final = {
    "stage": "tui.modes.demo.panes.stage",
    "stage_sentence": "tui.modes.demo.panes.narrator",
    "stage_steps": "tui.modes.demo.panes.steps",
    "stage_title": "tui.modes.demo.panes.title",
    "batches": "tui.modes.drill.panes.batches",
    "changes": "tui.modes.drill.panes.changes",
    "debrief_sentence": "tui.modes.drill.panes.debrief_narrator",
    "desk_question": "tui.modes.drill.panes.dialog",
    "desk_sentence": "tui.modes.drill.panes.console_narrator",
    "desk_title": "tui.modes.drill.panes.title",
    "figures": "tui.modes.drill.panes.metrics",
    "happened": "tui.modes.drill.panes.timeline",
    "lesson": "tui.modes.drill.panes.root_cause",
    "log": "tui.modes.drill.panes.log",
    "mitigations": "tui.modes.drill.panes.mitigations",
    "page": "tui.modes.drill.panes.alerts",
    "points": "tui.modes.drill.panes.score",
    "processes": "tui.modes.drill.panes.processes",
    "events": "tui.modes.lab.panes.events",
    "faultlist": "tui.modes.lab.panes.faults.fault_list",
    "journal": "tui.modes.lab.panes.faults.journal",
    "bands": "tui.modes.lab.panes.gossip.bands",
    "beliefs": "tui.modes.lab.panes.gossip.beliefs",
    "lag": "tui.modes.lab.panes.gossip.lag",
    "spread": "tui.modes.lab.panes.gossip.spread",
    "wave": "tui.modes.lab.panes.gossip.wave",
    "broken": "tui.modes.incidents.panes.broken",
    "canonical": "tui.modes.incidents.panes.fixed",
    "course": "tui.modes.incidents.panes.timeline",
    "differences": "tui.modes.incidents.panes.differences",
    "findings": "tui.modes.incidents.panes.verdict",
    "incident_card": "tui.modes.incidents.panes.details",
    "incident_narrator": "tui.modes.incidents.panes.narrator",
    "incident_pulse": "tui.modes.incidents.panes.pulse",
    "incident_title": "tui.modes.incidents.panes.title",
    "incidents": "tui.modes.incidents.panes.catalog",
    "toggles": "tui.modes.incidents.panes.settings",
    "inspector": "tui.modes.lab.panes.inspector",
    "metrics": "tui.modes.lab.panes.live.metrics",
    "nodes": "tui.modes.lab.panes.live.nodes",
    "phi": "tui.modes.lab.panes.live.phi",
    "topology": "tui.modes.lab.panes.live.topology",
    "narrator": "tui.modes.lab.panes.narrator",
    "pulse": "tui.modes.lab.panes.pulse",
    "lanes": "tui.modes.lab.panes.raft.lanes",
    "progress": "tui.modes.lab.panes.raft.progress",
    "ribbon": "tui.modes.lab.panes.raft.ribbon",
    "diagram": "tui.modes.debugger.panes.diagram",
    "message": "tui.modes.debugger.panes.message",
    "other": "tui.modes.debugger.panes.other_branch",
    "reasons": "tui.modes.debugger.panes.reasons",
    "time_line": "tui.modes.debugger.panes.time_bar",
    "time_sentence": "tui.modes.debugger.panes.narrator",
    "time_state": "tui.modes.debugger.panes.cluster_state",
    "time_status": "tui.modes.debugger.panes.status",
    "time_title": "tui.modes.debugger.panes.title",
    "title": "tui.modes.lab.panes.title",
    "why": "tui.modes.lab.panes.why",
}


class Pane(msgspec.Struct, frozen=True):
    """`name` is the widget's id and the selector's module; `title` stands in the frame."""

    name: str
    title: str


def selector(name: str) -> Selector:
    """The selector of a pane; its module is imported now. Raises `ModuleNotFoundError`."""
    module = _MODULES[name]
    return cast("Selector", importlib.import_module(module).rows)


class Painter:
    """Rows of panes, with the complaints of those that failed. `motion`: how often they may change."""

    def __init__(self, selectors: dict[str, Selector] | None = None, motion: Motion | None = None) -> None:
        self._selectors = dict(selectors or {})
        self._motion = motion
        self._last: dict[str, tuple[tuple[Any, ...], list[Row]]] = {}
        self.complaints: dict[str, str] = {}

    def rows(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        """The rows of one pane, at most `height` of them."""
        if width <= 0 or height <= 0:
            return []
        if self._motion is not None:
            view = self._motion.shown(name, view)
        asked = (view, ui, width, height)
        known = self._last.get(name)
        if known is not None and known[0][0] is view and known[0][1] is ui and known[0][2:] == asked[2:]:
            return known[1]
        rows = self._ask(name, asked)
        self._last[name] = (asked, rows)
        return rows

    def _ask(self, name: str, asked: tuple[View, UiState, int, int]) -> list[Row]:
        try:
            if name not in self._selectors:
                self._selectors[name] = selector(name)
            view, ui, *size = asked
            return list(
                self._selectors[name](
                    public(view) if ui.presenting and isinstance(view, ClusterView) else view, ui, *size
                )
            )
        except Exception as error:  # noqa: BLE001 - law 2: whatever a selector does, the cluster and the screen go on
            if name not in self.complaints and len(self.complaints) < COMPLAINTS_MAX:
                self.complaints[name] = "".join(traceback.format_exception(error))
            return [((f" {name} cannot be drawn: {type(error).__name__}: {error}"[: asked[2]], "bad"),)]
