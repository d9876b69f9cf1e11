"""Throttled panes update less often, but always reach the latest state."""

from pathlib import Path

from msgspec.structs import replace

from cluster.core.types import MS
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold
from cluster.telemetry.view import ClusterView
from tests.tui import sample_views as views
from tests.tui.builders import MODES
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted
from tests.tui.sample_raft_gossip import fifty
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.incidents.mode import IncidentsMode
from tui.shell.config import load_config
from tui.shell.painting.motion import PaneThrottle, ReducedMotionThrottle
from tui.state import UiState


def changes(
    pane: str, frames_per_s: int, kind: type[PaneThrottle] = ReducedMotionThrottle, view: ClusterView | None = None
) -> int:
    """Count the updates of a pane over ten seconds in which every frame has a new view."""
    now_s, view, seen = 0.0, view or views.healthy(), list[ClusterView]()
    reduced = kind(lambda: now_s, MODES)
    for frame in range(10 * frames_per_s):
        now_s, view = frame / frames_per_s, replace(view, now_us=view.now_us + 1)
        shown = reduced.view_to_paint(pane, view)
        if not seen or shown is not seen[-1]:
            assert isinstance(shown, ClusterView)
            seen.append(shown)
    return len(seen)


def test_metrics_update_four_times_a_second_and_charts_once() -> None:
    for frames_per_s in (4, 12, 60):  # 60: with a key held down
        assert changes("nodes", frames_per_s) <= 40
        assert changes("metrics", frames_per_s) == 10


def test_large_matrices_update_at_the_report_rate() -> None:
    many = fifty()
    assert changes("phi", 12, PaneThrottle, many) == 20
    assert changes("nodes", 12, PaneThrottle, many) == changes("phi", 12, PaneThrottle) == 120


def test_new_events_bypass_the_matrix_throttle() -> None:
    motion, view = PaneThrottle(lambda: 0.0, MODES), fifty()
    assert motion.view_to_paint("phi", view) is view
    told = fold(view, e.SuspicionChanged("n1", view.now_us, "n2", True, 80, "phi", 900_000))
    assert motion.view_to_paint("phi", told) is told
    later = replace(told, now_us=told.now_us + 1)
    assert motion.view_to_paint("phi", later) is told
    assert motion.has_delayed_update


def test_freeze_is_shown_immediately() -> None:
    reduced = ReducedMotionThrottle(lambda: 0.0, MODES)
    moving = views.healthy()
    assert reduced.view_to_paint("leaders", moving) is moving
    still = replace(moving, frozen=True)
    assert reduced.view_to_paint("leaders", still) is still


async def test_throttled_update_is_eventually_shown(tmp_path: Path) -> None:
    session = FakeSession()
    config = load_config({}, {"FAULTLINE_MOTION": "reduced"}, None, None)
    app = FaultlineApp(
        session,
        views.healthy(),
        UiState(),
        dashboard_options=DashboardOptions([IncidentsMode(tmp_path)], config=config),
    )
    async with app.run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        for number in range(1, 6):
            session.emit(
                e.RumourLearned("n1", views.NOW + number * MS, f"word-{number}", "n1", number, "n1", f"word {number}")
            )
            await pilot.press("down")
        while app.store.view.log[-1].text != "word 5":
            await pilot.pause()
        await painted(pilot)
        text = "\n".join(strip.text for strip in app.screen._compositor.render_strips())
        assert "word 5" in text


def test_raft_logs_and_their_sentence_are_slowed_together() -> None:
    motion, view = PaneThrottle(lambda: 0.0, MODES), views.healthy()
    assert motion.view_to_paint("raft_logs", view) is view
    assert motion.view_to_paint("raftnarrator", replace(view, now_us=view.now_us + 1)) is view
