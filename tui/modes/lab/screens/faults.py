"""The Faults screen: the timeline of the faults, and the journal (the full event log)."""

from collections.abc import Mapping

from textual.app import ComposeResult

from cluster.telemetry.impact.model import Level
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.faults.chart import SPAN_CELLS
from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import width_of

_BOTH_PANES_HEIGHT = 30  # the timeline keeps about ten faults and all details
_JOURNAL_HINT: Row = (Span("tab ", "key"), Span("journal", "dim"))
_LEGEND: Row = (
    Span("   "),
    SPAN_CELLS[Level.HEALTHY],
    Span(" fault  ", "dim"),
    SPAN_CELLS[Level.DEGRADED],
    Span(" with errors or delays  ", "dim"),
    SPAN_CELLS[Level.OUTAGE],
    Span(" with outage", "dim"),
)


class FaultsScreen(LabScreen):
    PANES = (Pane("faultlist", "FAULTS"), Pane("journal", "JOURNAL"))
    SHADES_NARRATION = True
    _heights: Mapping[str, int] = {}

    def body(self) -> ComposeResult:
        for pane in self.PANES:
            yield self.framed(pane.name)

    def place_panes(self, view: View, ui: UiState) -> None:
        heights = self._divide_height(ui, self.query_one("#body").size.height)
        if heights == self._heights:
            return
        self._heights = heights
        for pane in self.PANES:
            widget = self._find_widget(pane.name)
            widget.display = pane.name in heights
            widget.styles.height = heights.get(pane.name)
            widget.set_framed(False, has_rule=True)
        self.lay_out_now()

    def _divide_height(self, ui: UiState, height: int) -> dict[str, int]:
        focused = self.focused_pane(ui)
        needs_journal = height >= _BOTH_PANES_HEIGHT or ui.filter  # the filter applies to the journal
        if ui.zoom or ui.presenting or focused == "journal" or not needs_journal:
            return {focused: height}
        return {"faultlist": height - height // 3, "journal": height // 3}

    def bar_rows(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        """Narrate the worst fault, once there is a fault."""
        assert isinstance(view, ClusterView)
        if name == self.NARRATION_BAR_ID and view.faults_total:
            name = "faultnarrator"
        return super().bar_rows(name, view, ui, width, height)

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        has_room = width_of(_LEGEND + _JOURNAL_HINT) < max_width
        return _LEGEND if pane == "faultlist" and has_room else ()

    def border_hint(self, pane: str, ui: UiState) -> Row:
        if ui.zoom:
            return super().border_hint(pane, ui)
        if pane != self.focused_pane(ui) or ui.presenting:
            return ()
        return _JOURNAL_HINT if pane == "faultlist" else (Span("tab ", "key"), Span("faults", "dim"))
