"""The Raft screen: logs, leader terms, replication progress, and what blocks commits."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.outline import PlaybackProgress
from cluster.telemetry.view import ClusterView
from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.state import UiState

LOGS_OVERHEAD_HEIGHT = 5  # the border, axis and legend of the RAFT LOGS pane, which also has one row per voter
# Heights of the LEADERS pane: normally, on a small terminal (where panes are stacked), and on a wide terminal.
LEADERS_HEIGHT = 6
LEADERS_HEIGHT_STACKED = 7
LEADERS_HEIGHT_WIDE = 9
BOTTOM_PANES_HEIGHT_MIN = 9  # minimum height of the bottom row of panes
# A small terminal cannot show all panes. This maps the focused pane's ID to the panes that are stacked with it.
# The "why" pane explains what blocks commits.
_SECONDARY_PANES_BY_FOCUSED = {"leaders": ("why",), "progress": ("leaders",), "why": ("leaders",)}


class RaftScreen(LabScreen):
    PANES: ClassVar[tuple[Pane, ...]] = (
        Pane("raft_logs", "RAFT LOGS"),
        Pane("leaders", "LEADERS"),
        Pane("progress", "REPLICATION  leader's view"),
        Pane("why", "WHY"),
        Pane("events", "EVENTS"),
    )
    # The panes that are shown only on a wide terminal.
    WIDE_ONLY = frozenset({"events"})

    def body(self) -> ComposeResult:
        yield self.framed("raft_logs")
        yield self.framed("leaders")
        with Horizontal(id="below"):
            yield self.framed("progress")
            yield self.framed("why")
            yield self.framed("events")

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        return _SECONDARY_PANES_BY_FOCUSED.get(focused, ())

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Give the LEADERS pane a fixed height if the panes are stacked."""
        leaders = self.query_one("#leaders").styles
        if stacked:
            leaders.height = LEADERS_HEIGHT_STACKED
        else:
            leaders.clear_rule("height")

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        """Resize the RAFT LOGS pane and repaint. Return the number of changed lines."""
        if self.is_mounted and self.size.height:
            assert isinstance(view, ClusterView)
            # One row per voter, and one between each two sides of a partition.
            self._fit_logs_pane(len(view.lab.voters) + max(0, len(view.sides) - 1) if view.lab is not None else 0)
        return super().repaint(view, ui, position)

    def _fit_logs_pane(self, row_count: int) -> None:
        body = self.query_one("#body").size.height
        leaders_height = LEADERS_HEIGHT_WIDE if self.has_class("-wide") else LEADERS_HEIGHT
        free_lines = body - leaders_height - BOTTOM_PANES_HEIGHT_MIN
        self.query_one("#raft_logs").styles.height = (
            "1fr" if self.single else max(LOGS_OVERHEAD_HEIGHT + 3, min(LOGS_OVERHEAD_HEIGHT + row_count, free_lines))
        )
