"""The Gossip screen: rumor spread and each node's view of its peers."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from tui.modes.lab.screens.base import LabScreen
from tui.shell.painter import Pane

BARS_HEIGHT = 6  # the rows above and below the panes: title, summary, narration, status and keys
SPREAD_HEIGHT_STACKED = 12  # height of the GOSSIP pane ("wave") when a small terminal shows two panes
LIVENESS_HEIGHT_MIN = 5  # minimum height of the LIVENESS pane ("beliefs") in that layout


class GossipScreen(LabScreen):
    PANES = (
        Pane("wave", "GOSSIP  rumor spread"),
        Pane("beliefs", "LIVENESS  as seen by peers"),
        Pane("lag", "LAG  heartbeats behind"),
        Pane("bands", "MEMBERSHIP  per node"),
    )

    def body(self) -> ComposeResult:
        yield self.framed("wave")
        with Horizontal(id="below"):
            yield self.framed("beliefs")
            yield self.framed("lag")
            yield self.framed("bands")

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the IDs of the panes shown with the `focused` pane on a small terminal.

        The GOSSIP and LIVENESS panes are shown together if both fit.
        """
        free_lines = self.size.height - BARS_HEIGHT - SPREAD_HEIGHT_STACKED
        pair = {"wave": ("beliefs",), "beliefs": ("wave",)}
        return pair.get(focused, ()) if free_lines >= LIVENESS_HEIGHT_MIN else ()

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Give the GOSSIP pane a fixed height if `stacked`, that is, if a small terminal shows two panes."""
        wave = self.query_one("#wave").styles
        if stacked:
            wave.height = SPREAD_HEIGHT_STACKED
        else:
            wave.clear_rule("height")
