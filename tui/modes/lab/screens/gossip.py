"""The Gossip screen: rumor spread and each node's view of its peers."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from tui.modes.lab.screens.base import LabScreen
from tui.shell.painter import Pane

GOSSIP_PANE = "wave"
LIVENESS_PANE = "beliefs"
BARS_HEIGHT = 6  # the rows above and below the panes: title, summary, narration, status and keys
# The heights of the GOSSIP and LIVENESS panes when a small terminal stacks them and hides the other panes.
GOSSIP_HEIGHT_STACKED = 12
LIVENESS_HEIGHT_MIN = 5


class GossipScreen(LabScreen):
    PANES = (
        Pane(GOSSIP_PANE, "GOSSIP  rumor spread"),
        Pane(LIVENESS_PANE, "LIVENESS  as seen by peers"),
        Pane("lag", "LAG  heartbeats behind"),
        Pane("bands", "MEMBERSHIP  per node"),
    )

    def body(self) -> ComposeResult:
        yield self.framed(GOSSIP_PANE)
        with Horizontal(id="below"):
            yield self.framed(LIVENESS_PANE)
            yield self.framed("lag")
            yield self.framed("bands")

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the IDs of the panes shown with the `focused` pane on a small terminal.

        The GOSSIP and LIVENESS panes are shown together if both fit. `item_count`, the number of nodes, is not used.
        """
        free_lines = self.size.height - BARS_HEIGHT - GOSSIP_HEIGHT_STACKED
        pair = {GOSSIP_PANE: (LIVENESS_PANE,), LIVENESS_PANE: (GOSSIP_PANE,)}
        return pair.get(focused, ()) if free_lines >= LIVENESS_HEIGHT_MIN else ()

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Give the GOSSIP pane a fixed height if the two panes are `stacked`, whatever the number of nodes."""
        styles = self.query_one(f"#{GOSSIP_PANE}").styles
        if stacked:
            styles.height = GOSSIP_HEIGHT_STACKED
        else:
            styles.clear_rule("height")
