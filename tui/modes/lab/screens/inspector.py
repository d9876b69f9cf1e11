"""The overlay with the details of the selected node."""

from cluster.telemetry.view import EMPTY, ClusterView
from tui.modes.lab.panes.status import render_target
from tui.modes.lab.state import LabState
from tui.shell.mode import View
from tui.shell.overlays import ROWS_MAX, Overlay
from tui.state import Row, Span, UiState


class InspectorScreen(Overlay):
    """Shows the selected node. Left and right select its neighbours; other keys reach the screen below."""

    LETS_KEYS_THROUGH = True
    ITEMS = "nodes"
    _view = EMPTY  # of the latest frame, for the heading

    def render_header(self, ui: UiState) -> Row:
        """Name the node. The fault keys work here too, so also name their targets if these are the marked nodes."""
        selection = ui.mode_state(LabState).selection
        style = "title" if selection.marked else "cursor"
        name = self._view.name_of(selection.node)
        header: Row = (Span("INSPECTOR  ", "title"), Span(name, style), Span(f"   ← → other {self.ITEMS}", "dim"))
        return (*header, Span("  "), *render_target(self._view, ui)) if selection.marked else header

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, ClusterView)
        self._view = view
        return list(self._painter.rows("inspector", view, ui, width, ROWS_MAX))

    def closing_keys(self) -> tuple[str, ...]:
        return ("enter",)

    def item_keys(self) -> dict[str, int]:
        """Map the keys that switch to another node to their direction."""
        return {"left": -1, "right": 1}
