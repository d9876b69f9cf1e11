"""The Live screen for user-supplied nodes: its tables show the nodes, links, checks and stderr."""

from typing import ClassVar

from cluster.telemetry.replay.outline import PlaybackProgress
from cluster.telemetry.view import ClusterView
from tui.modes.lab.screens.live import EVENT_PANES, PICTURE_PANE, LiveScreen
from tui.modes.lab.state import LabState
from tui.modes.own.state import ScrollState
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.state import Row, Span, UiState


class UserNodeLiveScreen(LiveScreen):
    PANES: ClassVar[tuple[Pane, ...]] = (
        PICTURE_PANE,
        Pane("nodes", "NODES"),
        Pane("links", "LINKS"),
        Pane("checker", "CHECKER"),
        Pane("stderr", "STDERR"),
        *EVENT_PANES,
    )
    CHECKS_PANE = "checker"
    PICTURE_HEIGHT = 19
    _ui = UiState()

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        self._ui = ui
        return super().repaint(view, ui, position)

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        if pane == "links":
            return (Span("  messages per second, from row to column", "dim"),)
        if pane != "stderr":
            return super().title_suffix(pane, view, max_width)
        scrolled: Row = (
            (Span("  end ", "key"), Span("follow", "dim")) if self._ui.mode_state(ScrollState).stderr_scroll else ()
        )
        assert isinstance(view, ClusterView)
        return (Span(f"  {view.name_of(self._ui.mode_state(LabState).selected_node)}", "accent"), *scrolled)
