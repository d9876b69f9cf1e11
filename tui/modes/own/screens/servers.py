"""The Live, Faults and inspector screens for a local cluster of real servers, such as etcd.

Each class extends the corresponding screen for the built-in Raft cluster or for user-written nodes (`faultline own`).
It shows server names (etcd1) instead of node IDs (n1).
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.telemetry.outline import PlaybackProgress
from cluster.telemetry.server_names import name_servers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.screens.base import LabScreen
from tui.modes.lab.screens.faults import FaultsScreen
from tui.modes.lab.screens.inspector import InspectorScreen
from tui.modes.lab.screens.live import BARS_HEIGHT, EVENTS_HEIGHT_MIN
from tui.modes.lab.state import LabState
from tui.modes.own.screens.live import TABLE_FRAME_LINES, UserNodeLiveScreen
from tui.modes.own.server_names import with_server_names, with_server_names_in_chapters
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.state import Row, UiState
from tui.widgets.drawing.spans import clip

_SINGLE_SERVER_LINES = 3 + 2 * TABLE_FRAME_LINES  # one row in SERVERS, and the server and its clients in LINKS


class _ServerNamesScreen(LabScreen):
    """A mixin that replaces node IDs with server names on a screen.

    Subclasses must list it as their last base class, because Textual inherits CSS only from the first base class.
    """

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        """Repaint with server names, and return the number of changed lines."""
        assert isinstance(view, ClusterView)
        if position is not None:
            position = with_server_names_in_chapters(view, position)
            ui = replace(ui, status=replace(ui.status, text=name_servers(view, ui.status.text)))
        return super().repaint(with_server_names(view), ui, position)

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        """Render the status row with server names."""
        assert isinstance(view, ClusterView)
        # Roles are only sampled, so the duration of a leader change would be misleading.
        rows = super().status(replace(view, leader_terms=()), ui, width)
        return [clip(tuple((name_servers(view, text), style) for text, style in row), width) for row in rows]


class ServersLiveScreen(UserNodeLiveScreen, _ServerNamesScreen):
    PANES = (
        Pane("nodes", "SERVERS"),
        Pane("links", "LINKS"),
        Pane("checker", "CHECKER"),
        Pane("stderr", "LOG"),
        Pane("events", "EVENTS"),
    )
    _shows_links = False

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Also show the links of a single server: they show whether the application uses the proxy."""
        panes = super().secondary_panes(focused, item_count)
        has_room = self.size.height - BARS_HEIGHT >= _SINGLE_SERVER_LINES + EVENTS_HEIGHT_MIN
        self._shows_links = bool(panes) and item_count == 1 and has_room
        return ("links", *panes) if self._shows_links else panes

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        super().fit_panes(item_count, stacked=stacked)
        if stacked and self._shows_links:
            self.query_one("#nodes").styles.height = item_count + TABLE_FRAME_LINES
            self.query_one("#above").styles.height = _SINGLE_SERVER_LINES

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        if pane == "links":
            return (("  bytes per second, from row to column", "dim"),)
        if pane == "nodes" and (self._ui.pane - 1) % len(self.PANES) == 0:
            return (("  y ", "key"), ("copy address", "dim"))
        return super().title_suffix(pane, view, max_width)


class ServersFaultsScreen(FaultsScreen, _ServerNamesScreen):
    pass


class ServerInspectorScreen(InspectorScreen):
    _view: ClusterView | None = None

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        """Render the details, and remember `view` for the heading."""
        assert isinstance(view, ClusterView)
        self._view = view
        return super().render_rows(view, ui, width)

    def render_header(self, ui: UiState) -> Row:
        """Render the heading, which names the server."""
        name = self._view.name_of(ui.mode_state(LabState).selected_node) if self._view else ""
        return ((f"INSPECTOR  {name}", "title"), ("   ← → other servers", "dim"))
