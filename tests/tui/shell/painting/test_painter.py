"""Painting has no side effects on the store."""

import pytest

from cluster.telemetry.view import EMPTY
from tests.tui.builders import SCREENS, ui_state
from tests.tui.fake_session import FakePlayback, FakeSession
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.running_app import dashboard, painted
from tests.tui.sample_raft_gossip import healthy, lab, up
from tui.app import FaultlineApp
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.mode import LabMode
from tui.state import UiState

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize("screen", [*SCREENS.values(), "run"])
async def test_painting_changes_nothing(screen: str) -> None:
    app = FaultlineApp(FakeSession(), healthy(), UiState(screen=screen))
    app.context.controller_for_class(IncidentsMode).runs.publish(incidents_at(1.6))
    before = (app.store.ui, app.store.view, app.store.mode_view(IncidentView))
    async with app.run_test(size=(120, 36)) as pilot:
        for _ in range(3):  # the first frame brings the screen up, the next ones fill it
            await pilot.pause()
            app.paint()
        assert all(
            now is was
            for now, was in zip((app.store.ui, app.store.view, app.store.mode_view(IncidentView)), before, strict=True)
        )


async def test_a_frame_does_not_stop_a_recording_at_its_end_but_its_keys_do() -> None:
    playback = FakePlayback([lab(5, 5), *up(5)])
    app = FaultlineApp(playback, playback.initial, UiState(mode="REPLAY"))
    async with app.run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        playback.seek(playback.length_us)
        playback.resume()
        app.paint()
        assert playback.playing
        assert app.context.controller_for_class(LabMode).playback is not None
        app.context.controller_for_class(LabMode).playback.pause_at_end()
        assert not playback.playing


def test_selection_is_valid_before_the_first_frame() -> None:
    app = FaultlineApp(FakeSession(), EMPTY, ui_state(screen="run", pane=3, process="n1"))
    app.context.controller_for_class(IncidentsMode).runs.publish(incidents_at(1.6))
    assert (
        app.store.ui.mode_state(IncidentState).variant,
        app.store.ui.mode_state(IncidentState).process,
        app.store.ui.mode_state(IncidentState).is_busy,
    ) == ("canonical", "w1", True)


async def test_no_screen_is_created_after_exit() -> None:
    async with dashboard() as (app, _, _):
        pass
    app.paint()
    assert not any(worker.name == "screen" for worker in app.workers)
