"""The Live screen: nodes, suspicion, topology, events and metrics."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical

from cluster.telemetry.outline import PlaybackProgress
from cluster.telemetry.view import ClusterView
from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.shell.screen import MULTI_PANE_SIZE
from tui.state import UiState

BARS_HEIGHT = 6  # the rows above and below the panes: title, summary, narration, status and keys
EVENTS_HEIGHT_MIN = 6
PHI_WIDTH_MIN = 38  # fits `n12 suspected n11: paused (alive)`
# The minimum height of the gossip summary (the pane with the ID "spread"), including its border.
GOSSIP_SUMMARY_HEIGHT_MIN = 6
# The minimum that applies instead while a partition with more than two sides makes the node table taller.
GOSSIP_SUMMARY_HEIGHT_REDUCED = 4
GOSSIP_SUMMARY_TERMINAL_WIDTH_MIN = 112  # a narrower terminal omits the gossip summary


class LiveScreen(LabScreen):
    PANES = (
        Pane("nodes", "NODES"),
        Pane("phi", "PHI SUSPICION  rows: observers"),
        Pane("topology", "TOPOLOGY"),
        Pane("events", "EVENTS"),
        Pane("why", "WHY"),
        Pane("metrics", "METRICS"),
        Pane("spread", "GOSSIP"),
    )
    # The panes that are shown only on a wide terminal.
    WIDE_ONLY = frozenset({"why"})
    _node_count = 0
    _extra_sides = 0  # partition sides beyond the second; each adds a heading to the node table
    _node_table_lines = 0  # 0: the table fills its column

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            with Vertical(id="left"):
                yield self.framed("nodes")
                yield self.framed("spread")
            yield self.framed("phi")
            yield self.framed("topology")
        with Horizontal(id="below"):
            yield self.framed("events")
            yield self.framed("why")
            yield self.framed("metrics")

    def shown_panes(self) -> tuple[Pane, ...]:
        """Return the visible panes. They include the gossip summary only if it fits below the node table."""
        return tuple(
            pane for pane in super().shown_panes() if pane.name != "spread" or self._has_room_for_gossip_summary()
        )

    def _has_room_for_gossip_summary(self) -> bool:
        width, height = self.size
        free_lines = self._upper_panes_height() - _node_table_height(self._node_count)
        return (
            width >= GOSSIP_SUMMARY_TERMINAL_WIDTH_MIN
            and height >= MULTI_PANE_SIZE[1]
            and free_lines >= GOSSIP_SUMMARY_HEIGHT_MIN
        )

    def _upper_panes_height(self) -> int:
        """Return the height of the upper row of panes, which styles.tcss sets to three fifths of the body."""
        return (self.size.height - BARS_HEIGHT) * 3 // 5

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        """Repaint, and give the node table one more line for each side of a partition beyond the second."""
        assert isinstance(view, ClusterView)
        self._node_count = len(view.nodes)
        self._extra_sides = max(0, len(view.sides) - 2)
        if self.is_mounted and self.size.height:
            self._fit_node_table()
        return super().repaint(view, ui, position)

    def _fit_node_table(self) -> None:
        lines = 0
        if not self.single and self._has_room_for_gossip_summary():
            lines = min(
                _node_table_height(self._node_count) + self._extra_sides,
                self._upper_panes_height() - GOSSIP_SUMMARY_HEIGHT_REDUCED,
            )
        if lines != self._node_table_lines:
            self._node_table_lines = lines
            self.query_one("#nodes").styles.height = lines or "1fr"

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the IDs of the panes shown with the `focused` pane on a small terminal.

        The events are shown below the node table if they fit. `item_count` is the number of nodes.
        """
        free_lines = self.size.height - BARS_HEIGHT - _node_table_height(item_count)
        return ("events",) if focused == "nodes" and free_lines >= EVENTS_HEIGHT_MIN else ()

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Size the φ matrix and the node table, and show the gossip summary if it fits."""
        self.query_one("#phi").styles.width = "1fr" if self.single else _phi_pane_width(item_count, self.size.width)
        self.set_class(self._has_room_for_gossip_summary(), "-spread", update=False)
        self._fit_node_table()
        above = self.query_one("#above").styles
        if stacked:
            above.height = _node_table_height(item_count)
        else:
            above.clear_rule("height")


def _phi_pane_width(node_count: int, screen_width: int) -> int:
    """Return the width of the pane with the matrix of suspicion levels (φ).

    If the screen is wide enough, the pane has room for numbers. Otherwise each node's column is two characters wide.
    With more than 16 nodes, each column is always one character wide.
    """
    max_width = max(PHI_WIDTH_MIN, screen_width * 3 // 10)
    widths = (6 * node_count + 8, 4 * node_count + 8, 2 * node_count + 12) if node_count <= 16 else (node_count + 10,)
    return max(PHI_WIDTH_MIN, next((width for width in widths if width <= max_width), max_width))


def _node_table_height(node_count: int) -> int:
    """Return the height of the node table, including its border, its heading and two headings for partition sides."""
    return node_count + 5
