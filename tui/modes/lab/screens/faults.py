"""The Faults screen: active and past faults, and the journal (the full event log)."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from tui.modes.lab.screens.base import LabScreen
from tui.shell.painter import Pane


class FaultsScreen(LabScreen):
    PANES = (Pane("faultlist", "FAULTS"), Pane("journal", "JOURNAL"))

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("faultlist")
            yield self.framed("journal")

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the IDs of the panes shown with the `focused` pane on a small terminal.

        The journal is shown below the fault list.
        """
        return ("journal",) if focused == "faultlist" else ()
