"""The Raft screen: the logs and the history of leaders, and a second page with the details."""

from collections.abc import Mapping
from typing import ClassVar

from textual.app import ComposeResult

from cluster.telemetry.queries.roster import current_members
from cluster.telemetry.view import ClusterView
from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count

LOGS_PANE = Pane("raft_logs", "RAFT LOGS")
LEADERS_PANE = Pane("leaders", "LEADERS")
_LOGS_HEIGHT = 18  # nine logs on two sides of a partition, with every annotation
_LEADERS_HEIGHT_MIN = 3  # the title, the timeline and its faults
_LEADERS_HEIGHT_MAX = 10  # also the summary and six terms
_DETAILS_HEIGHT_MIN = 8  # four followers, two headings and the borders


class RaftScreen(LabScreen):
    # The two panes of the second page follow the logs, so that one press of tab opens it.
    PANES: ClassVar[tuple[Pane, ...]] = (
        LOGS_PANE,
        Pane("progress", "REPLICATION  leader's view"),
        Pane("why", "WHY"),
        LEADERS_PANE,
    )
    NARRATION_BAR_ID = "raftnarrator"
    SHADES_NARRATION = True
    _heights: Mapping[str, int] = {}
    _is_framed = False

    def body(self) -> ComposeResult:
        for pane in self.PANES:
            yield self.framed(pane.name)

    def place_panes(self, view: View, ui: UiState) -> None:
        heights = self._divide_height(ui, self.query_one("#body").size.height)
        is_framed = ui.zoom or self.focused_pane(ui) != LOGS_PANE.name
        if (heights, is_framed) == (self._heights, self._is_framed):
            return
        self._heights = heights
        self._is_framed = is_framed
        for pane in self.PANES:
            widget = self._find_widget(pane.name)
            widget.display = pane.name in heights
            widget.styles.height = heights.get(pane.name)
            widget.set_framed(is_framed, has_rule=not is_framed)
        self.lay_out_now()

    def _divide_height(self, ui: UiState, height: int) -> dict[str, int]:
        """Return the height of each pane on the page that has the focus."""
        focused = self.focused_pane(ui)
        if ui.zoom or ui.presenting or focused == LEADERS_PANE.name:
            return {focused: height}
        if focused == LOGS_PANE.name:
            leaders = min(_LEADERS_HEIGHT_MAX, max(_LEADERS_HEIGHT_MIN, height - _LOGS_HEIGHT))
            return {focused: height - leaders, LEADERS_PANE.name: leaders}
        upper, lower = (pane.name for pane in self.PANES[1:3])
        if height < 2 * _DETAILS_HEIGHT_MIN or (self.single and focused == lower):
            return {focused: height}
        return {upper: height // 2, lower: height - height // 2}

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        assert isinstance(view, ClusterView)
        others = len(view.nodes.keys() - current_members(view)) if pane == LOGS_PANE.name else 0
        return (Span(f"  {count(others, 'node')} outside Raft not shown", "dim"),) if others else ()

    def border_hint(self, pane: str, ui: UiState) -> Row:
        if ui.zoom:
            return super().border_hint(pane, ui)
        if pane != self.focused_pane(ui) or ui.presenting:
            return ()
        return Span("tab ", "key"), Span("details" if pane == LOGS_PANE.name else "next pane", "dim")
