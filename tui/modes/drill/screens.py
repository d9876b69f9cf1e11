"""A drill: the desk of whoever is on call, and its debrief."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.chapters import Position
from tui.modes.drill.panes.dialog import QUESTION_TITLES
from tui.modes.drill.panes.marks import is_chosen, log_is_narrowed, older_batch
from tui.modes.drill.panes.status import rows as status_rows
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import PANES, DrillView
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState
from tui.widgets.drawing.spans import width_of

TITLES = {
    "page": "ALERTS",
    "figures": "METRICS  per batch",
    "log": "LOG",
    "changes": "CHANGES",
    "processes": "PROCESSES",
}
PAGE_LINES = 7
PAGE_LINES_SMALL = 5
HINT_LINES_MAX = 2
QUESTION = "desk_question"


class DeskScreen(ModeScreen):
    """A question takes the place of figures and processes; on a small terminal, of all panes."""

    PANES = tuple(Pane(name, TITLES[name]) for name in PANES)
    VIEW = DrillView
    TITLE = "desk_title"
    PULSE = "batches"
    NARRATOR = "desk_sentence"
    _asks = ""
    _older_batch = 0  # that log and processes show, with the key that leads back
    _way_back = ""

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("page")
            yield self.framed("changes")
        with Horizontal(id="middle"):
            yield self.framed("figures")
            yield self.framed("processes")
        yield self.framed(QUESTION)
        yield self.framed("log")

    def shown_panes(self) -> tuple[Pane, ...]:
        """An open question comes first: it is the chosen one."""
        if not self._asks:
            return self.PANES
        asked = Pane(QUESTION, QUESTION_TITLES[self._asks])
        return (asked,) if self.single else (asked, *self.PANES)

    def repaint(self, view: View, ui: UiState, position: Position | None = None) -> int:
        asks = ui.of(DrillState).asks
        if asks != self._asks:
            self._asks = asks
            self._layout_key = ()
        self.set_class(bool(asks), "-asks")
        assert isinstance(view, DrillView)
        self._older_batch = older_batch(view, ui)
        leads_back = self._older_batch and not asks and (is_chosen(ui, "processes") or not log_is_narrowed(ui))
        self._way_back = f"batch {view.batches[-1].number}" if leads_back else ""
        return super().repaint(view, ui, position)

    def beside(self, pane: str, view: View, room: int) -> Row:
        """Which batch it is about, if that is an older one: nothing else would say why nothing happens there."""
        if pane not in ("log", "processes") or not self._older_batch:
            return ()
        back: Row = (("   esc ", "key"), (self._way_back, "dim")) if self._way_back else ()
        which: Row = ((f"  batch {self._older_batch}", "warn"),)
        return (*which, *back) if width_of((*which, *back)) <= room else which

    def companions(self, chosen: str, nodes: int) -> tuple[str, ...]:
        """Where there is one pane at a time the page stays in sight, and has the log below it."""
        return () if self._asks else ("log",) if chosen == "page" else ("page",)

    def crowd(self, view: View) -> int:
        """Hints above the page: the alert below them stays in sight."""
        assert isinstance(view, DrillView)
        return min(len(view.hints), HINT_LINES_MAX)

    def fit_panes(self, nodes: int, *, stacked: bool) -> None:
        """`nodes`: as `crowd` has it."""
        small = PAGE_LINES_SMALL + nodes
        above = self.query_one("#above").styles
        page = self.query_one("#page").styles
        with_changes = self.query_one("#changes").has_class("-chosen")
        if not self.single:
            above.height = PAGE_LINES
            page.height = "1fr"
        else:
            above.height = small if stacked and not with_changes else "1fr"
            page.height = small if stacked else "1fr"

    def _frame_footer(self, ui: UiState, panes: int) -> Row:
        if self._asks:
            return (("esc ", "key"), ("back", "dim")) if self.single else ()
        return super()._frame_footer(ui, panes)

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, DrillView)
        return status_rows(view, ui, width, 1)


class DebriefScreen(ModeScreen):
    PANES = (
        Pane("happened", "TIMELINE"),
        Pane("points", "SCORE"),
        Pane("lesson", "ROOT CAUSE"),
        Pane("mitigations", "MITIGATIONS"),
    )
    VIEW = DrillView
    TITLE = "desk_title"
    PULSE = "batches"
    NARRATOR = "debrief_sentence"

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("happened")
            yield self.framed("points")
        with Horizontal(id="below"):
            yield self.framed("lesson")
            yield self.framed("mitigations")

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, DrillView)
        return status_rows(view, ui, width, 1)
