"""The overlay with the details of the selected node."""

from __future__ import annotations

from tui.modes.lab.state import LabState
from tui.shell.mode import View
from tui.shell.overlays import ROWS_MAX, Overlay
from tui.state import Row, UiState


class InspectorScreen(Overlay):
    """Shows the selected node. Left and right select its neighbours; other keys reach the screen below."""

    LETS_KEYS_THROUGH = True

    def render_header(self, ui: UiState) -> Row:
        return ((f"INSPECTOR  {ui.mode_state(LabState).selected_node}", "title"), ("   ← → other nodes", "dim"))

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        return list(self._painter.rows("inspector", view, ui, width, ROWS_MAX))

    def closing_keys(self) -> tuple[str, ...]:
        return ("enter",)

    def item_keys(self) -> dict[str, int]:
        """Map the keys that switch to another node to their direction."""
        return {"left": -1, "right": 1}
