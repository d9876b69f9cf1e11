"""The screens and overlays for a local cluster of real servers, such as etcd.

Each class extends the corresponding screen for the built-in Raft cluster or for user-written nodes (`faultline own`).
It shows server names (etcd1) instead of node IDs (n1).
"""

from typing import ClassVar

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.geometry import Region

from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.replay.outline import PlaybackProgress
from cluster.telemetry.view import ClusterView
from tui.modes.lab.screens.base import LabScreen
from tui.modes.lab.screens.faults import FaultsScreen
from tui.modes.lab.screens.inspector import InspectorScreen
from tui.modes.lab.screens.live import EVENT_PANES, PICTURE_PANE
from tui.modes.own.panes import requests
from tui.modes.own.preceding import list_explainable_lines, render_preceding
from tui.modes.own.screens.live import UserNodeLiveScreen
from tui.modes.own.screens.protocols import UserNodeRaftScreen
from tui.modes.own.server_names import with_server_names, with_server_names_in_chapters
from tui.shell.mode import View
from tui.shell.overlays import Overlay
from tui.shell.painting.painter import Painter, Pane
from tui.state import Row, Span, UiState
from tui.widgets.themes import ThemeStyles

_SUSPICION_PANE = Pane("phi", "SUSPICION  rows: observers")
_SINGLE_SERVER_LINKS_HEIGHT = 4  # the title, the heading, the server and its clients
_APPLICATION_PICTURE_HEIGHT = 12  # its cards have little to show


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
        assert isinstance(view, ClusterView)
        # Roles are only sampled, so the duration of a leader change would be misleading.
        return super().status(replace(view, leader_terms=()), ui, width)


class ServersLiveScreen(UserNodeLiveScreen, _ServerNamesScreen):
    PANES: ClassVar[tuple[Pane, ...]] = (
        PICTURE_PANE,
        Pane("nodes", "SERVERS"),
        Pane("links", "LINKS"),
        Pane("checker", "CHECKER"),
        Pane("stderr", "LOG"),
        *EVENT_PANES,
    )
    PICTURE_HEIGHT = 15

    def arrange_first_page(self, view: ClusterView, body: Region, log: str, tables: list[str]) -> dict[str, Region]:
        """Also show the links of a single server: they show whether the application uses the proxy."""
        regions = super().arrange_first_page(view, body, log, tables)
        if len(view.servers) == 1 and "links" not in regions:
            picture = regions[PICTURE_PANE.name]
            regions[PICTURE_PANE.name], regions["links"] = picture.split_horizontal(-_SINGLE_SERVER_LINKS_HEIGHT)
        return regions

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        if pane == "links":
            return (Span("  bytes per second, from row to column", "dim"),)
        if pane == "nodes" and self.focused_pane(self._ui) in (PICTURE_PANE.name, "nodes"):
            return (Span("  y ", "key"), Span("copy address", "dim"))
        return super().title_suffix(pane, view, max_width)


class ApplicationLiveScreen(ServersLiveScreen):
    PANES = (PICTURE_PANE, Pane("requests", "REQUESTS"), *ServersLiveScreen.PANES[1:])
    PICTURE_HEIGHT = 30  # with the requests

    def arrange_first_page(self, view: ClusterView, body: Region, log: str, tables: list[str]) -> dict[str, Region]:
        """Give the lower part of the picture's region to the requests."""
        regions = UserNodeLiveScreen.arrange_first_page(self, view, body, log, tables[1:])
        picture = regions[PICTURE_PANE.name]
        height = min(_APPLICATION_PICTURE_HEIGHT, picture.height // 2)
        regions[PICTURE_PANE.name], regions["requests"] = picture.split_horizontal(height)
        return regions

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        assert isinstance(view, ClusterView)
        return requests.title_suffix(view) if pane == "requests" else super().title_suffix(pane, view, max_width)


class MembersLiveScreen(ServersLiveScreen):
    PANES = (*ServersLiveScreen.PANES[:2], _SUSPICION_PANE, *ServersLiveScreen.PANES[2:])
    PICTURE_HEIGHT = 20


class ServersRaftScreen(UserNodeRaftScreen, _ServerNamesScreen):
    pass


class ServersGossipScreen(_ServerNamesScreen):
    PANES = (_SUSPICION_PANE, Pane("events", "EVENTS"))

    def body(self) -> ComposeResult:
        yield self.framed("phi")
        yield self.framed("events")


class ServersFaultsScreen(FaultsScreen, _ServerNamesScreen):
    pass


class ServerInspectorScreen(InspectorScreen):
    ITEMS = "servers"


class PrecedingScreen(Overlay):
    """Shows what preceded the event of `line`. It keeps `view`, so that its text does not change as the lab runs."""

    def __init__(self, theme_styles: ThemeStyles, painter: Painter, view: ClusterView, line: LogLine) -> None:
        super().__init__(theme_styles, painter)
        self._view = view
        self._lines = list_explainable_lines(view)
        self._index = self._lines.index(line)

    def render_header(self, ui: UiState) -> Row:
        position = f"   {self._index + 1} of {len(self._lines)}   W ← earlier   → later"
        return (Span("WHAT CAME BEFORE", "title"), Span(position, "dim"))

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        return render_preceding(self._view, self._lines[self._index], width)

    def item_keys(self) -> dict[str, int]:
        return {"W": -1, "shift+w": -1, "left": -1, "right": 1}

    def on_overlay_item_switched(self, message: Overlay.ItemSwitched) -> None:
        message.stop()  # the controller would select another server
        self._index = (self._index + message.offset) % len(self._lines)
        self.post_message(self.RepaintRequested())
