"""The Raft screen: logs, leader terms, replication progress, and what blocks commits.

A small terminal shows only the focused pane, or that pane and one *secondary pane*. The two panes are then *stacked*.
"""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.chapters import Position
from cluster.telemetry.view import ClusterView
from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.state import UiState

LOGS_OVERHEAD_HEIGHT = 5  # the border, axis and legend of the RAFT LOGS pane, which also has one row per voter
# Heights of the LEADERS pane: normally, when stacked, and on a wide terminal.
LEADERS_HEIGHT = 6
LEADERS_HEIGHT_STACKED = 7
LEADERS_HEIGHT_WIDE = 9
BOTTOM_PANES_HEIGHT_MIN = 9  # minimum height of the bottom row of panes


class RaftScreen(LabScreen):
    # Each pane has an ID and a title. Docstrings use the titles.
    PANES = (
        Pane("lanes", "RAFT LOGS"),
        Pane("ribbon", "LEADERS"),
        Pane("progress", "REPLICATION  leader's view"),
        Pane("why", "WHY"),
        Pane("events", "EVENTS"),
    )
    # The panes that are shown only on a wide terminal.
    WIDE_ONLY = frozenset({"events"})

    def body(self) -> ComposeResult:
        yield self.framed("lanes")
        yield self.framed("ribbon")
        with Horizontal(id="below"):
            yield self.framed("progress")
            yield self.framed("why")
            yield self.framed("events")

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the ID of the secondary pane: LEADERS for REPLICATION and WHY, WHY for LEADERS, and otherwise none."""
        return ("why",) if focused == "ribbon" else ("ribbon",) if focused in ("progress", "why") else ()

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Give the LEADERS pane a fixed height if the panes are stacked. `item_count`, the node count, is unused."""
        ribbon = self.query_one("#ribbon").styles
        if stacked:
            ribbon.height = LEADERS_HEIGHT_STACKED
        else:
            ribbon.clear_rule("height")

    def repaint(self, view: View, ui: UiState, position: Position | None = None) -> int:
        """Resize the RAFT LOGS pane and repaint. Return the number of changed lines."""
        if self.is_mounted and self.size.height:
            assert isinstance(view, ClusterView)
            # One row per voter, and one between each two sides of a partition.
            self._fit_logs_pane(len(view.lab.voters) + max(0, len(view.sides) - 1) if view.lab is not None else 0)
        return super().repaint(view, ui, position)

    def _fit_logs_pane(self, row_count: int) -> None:
        body = self.query_one("#body").size.height
        ribbon = LEADERS_HEIGHT_WIDE if self.has_class("-wide") else LEADERS_HEIGHT
        free_lines = body - ribbon - BOTTOM_PANES_HEIGHT_MIN
        self.query_one("#lanes").styles.height = (
            "1fr" if self.single else max(LOGS_OVERHEAD_HEIGHT + 3, min(LOGS_OVERHEAD_HEIGHT + row_count, free_lines))
        )
