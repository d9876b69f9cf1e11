"""Renders every lab pane without a terminal, so that a rendering error raises in the test."""

import resource
import sys
from contextlib import closing

from cluster.lab.session.playback import Playback
from cluster.telemetry.view import ClusterView
from tests.tui.builders import running_context, ui_state
from tests.tui.modes.lab.panes.test_every_pane import pane_of
from tui.modes.lab.panes.status import status_rows
from tui.modes.lab.screens.detector import DetectorScreen
from tui.modes.lab.screens.faults import FaultsScreen
from tui.modes.lab.screens.gossip import GossipScreen
from tui.modes.lab.screens.live import LiveScreen
from tui.modes.lab.screens.raft import RaftScreen
from tui.state import UiState
from tui.widgets.replay_bar import render_chapter_summary, render_timeline

SIZES = ((80, 24), (120, 36), (200, 50))
SCREENS = (LiveScreen, RaftScreen, GossipScreen, FaultsScreen, DetectorScreen)
PLAIN = ui_state()
BARS = ("title", "pulse", "narrator", "phinarrator", "inspector")
PANES = sorted({pane.name for screen in SCREENS for pane in screen.PANES} | set(BARS))


def render_all_panes(view: ClusterView, *sizes: tuple[int, int], ui: UiState = PLAIN) -> None:
    """Render every pane and the status line at the given sizes (default: all sizes)."""
    for width, height in sizes or SIZES:
        for name in PANES:
            assert len(pane_of(name)(view, ui, width, height)) <= height, name
        assert len(status_rows(view, ui, width)) == 1


def render_playback(playback: Playback, size: tuple[int, int]) -> None:
    """Render a recording at its start, middle and end, step back by a line and a chapter, and close it."""
    with closing(playback.recording):
        store = running_context(playback.initial, ui_state(mode="REPLAY", observer=True)).store
        for part in (0.0, 0.5, 1.0):
            store.replace_cluster_view(playback.seek(round(part * playback.length_us)))
            render_all_panes(store.view, size, ui=store.ui)
        store.replace_cluster_view(playback.step_line(-1))
        assert playback.current_event_text
        store.replace_cluster_view(playback.step_chapter(-1))
        assert [
            len(rows(playback.progress, store.ui, size[0])) for rows in (render_timeline, render_chapter_summary)
        ] == [1, 1]


def peak_rss_bytes() -> int:
    """Return the peak resident set size of this process."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
