"""Quitting asks before it stops anything, and pressing the key again confirms."""

import pytest
from msgspec.structs import replace
from textual.widgets import Button, Static

from cluster.telemetry import events as e
from tests.tui.fake_session import FakePlayback, FakeSession
from tests.tui.incident_views import seedless, view_of
from tests.tui.running_app import dashboard, painted, toasts
from tests.tui.sample_raft_gossip import ZERO, healthy, lab, up
from tui.app import FaultlineApp
from tui.modes.incidents.mode import IncidentsMode
from tui.shell.quitting import QuitScreen
from tui.shell.screen import ModeScreen
from tui.state import UiState

pytestmark = pytest.mark.exhaustive


def question(app: FaultlineApp) -> str:
    assert isinstance(app.screen, QuitScreen)
    return str(app.screen.query_one("#sentence", Static).content)


@pytest.mark.parametrize(
    "keys",
    [("q", "ctrl+c"), ("q", "y"), (":", "q", "enter", "q"), *[("q", "q"), ("ctrl+c", "ctrl+c")]],
    ids=" ".join,
)
async def test_quit_asks_before_stopping_a_lab_and_a_second_press_confirms(keys: tuple[str, ...]) -> None:
    async with dashboard() as (app, _, pilot):
        await pilot.press(*keys[:-1])
        await painted(pilot)
        assert "The lab will stop: 5 nodes" in question(app)
        assert "no faults, not recorded." in question(app)
        assert not app._exit
        await pilot.press(keys[-1])
        await pilot.pause()
        assert app._exit


async def test_escape_cancels_quitting() -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press("q", "escape")
        await painted(pilot)
        assert isinstance(app.screen, ModeScreen)
        assert (app._exit, session.submitted) == (False, [])


async def test_k_quits_only_after_the_lab_confirms_keep() -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press("q", "k")
        await painted(pilot)
        assert (session.submitted, app._exit) == (["keep"], False)
        session.emit(e.KeepRunningEnabled(ZERO))
        await painted(pilot)
        assert app._exit


@pytest.mark.parametrize(
    ("ui", "event"),
    [
        (UiState(observer=True), None),
        (UiState(), e.KeepRunningEnabled(ZERO)),
        (UiState(), e.AttachmentChanged(ZERO, "bob", is_attached=True, observer=False)),
        (UiState(), e.LabClosed(ZERO, True, "ended")),
    ],
    ids=["an observer", "a kept lab", "another operator", "a lab that is over"],
)
async def test_quit_does_not_ask_if_nothing_would_stop(ui: UiState, event: e.Event | None) -> None:
    session = FakeSession(observer=ui.observer)
    async with dashboard(ui, session=session) as (app, _, pilot):
        if event is not None:
            session.emit(event)
            await painted(pilot)
        await pilot.press("q")
        await pilot.pause()
        assert app._exit


async def test_another_observer_does_not_keep_a_lab() -> None:
    async with dashboard() as (app, session, pilot):
        session.emit(e.AttachmentChanged(ZERO, "eve", is_attached=True, observer=True))
        await painted(pilot)
        await pilot.press("q")
        await painted(pilot)
        assert "The lab will stop" in question(app)


async def test_replay_quits_without_confirmation() -> None:
    playback = FakePlayback([lab(5, 5), *up(5)])
    async with dashboard(UiState(mode="REPLAY", paused=True), session=playback, view=playback.initial) as (
        app,
        _,
        pilot,
    ):
        await pilot.press("q")
        await pilot.pause()
        assert app._exit


async def test_w_waits_for_the_verdict_of_the_run() -> None:
    async with dashboard(UiState(has_lab=False), view=healthy()) as (app, _, pilot):
        going = view_of("seed-bootstrap", seedless())
        app.context.controller_for_class(IncidentsMode).publish(going)
        await pilot.press("q")
        await painted(pilot)
        assert "The broken run of seed-bootstrap will stop without a verdict." in question(app)
        await pilot.press("escape")
        app.context.controller_for_class(IncidentsMode).publish(
            replace(going, expected_duration_s={"broken": going.runs["broken"].workload_elapsed_s + 6})
        )
        await pilot.press("q")
        await painted(pilot)
        assert "The broken run of seed-bootstrap will stop without a verdict (6 s remaining)." in question(app)
        assert [button.id for button in app.screen.query(Button)] == ["leave", "wait", "stay"]
        await pilot.press("w")
        await painted(pilot)
        assert not app._exit
        assert "waiting for the verdict" in toasts(app)[0]
        app.context.controller_for_class(IncidentsMode).publish(replace(going, running_variants=()))
        assert app._exit


async def test_late_screen_switch_does_not_replace_the_dialog() -> None:
    """If `3` and `q` arrive together, the dialog stays open and the screen switches afterwards."""
    async with dashboard() as (app, _, pilot):
        app.keyboard.press("3", "3")
        app.paint()
        app.action_help_quit()
        await painted(pilot)
        assert isinstance(app.screen, QuitScreen)
        await pilot.press("escape")
        await painted(pilot)
        assert app.screen is app._screens["gossip"]


async def test_unknown_key_shows_the_valid_keys() -> None:
    async with dashboard() as (app, _, pilot):
        await pilot.press("q", "x")
        await painted(pilot)
        assert (
            str(app.screen.query_one("#other", Static).content)
            == "Unknown key x. Press q to quit, k to keep the lab, esc to cancel."
        )
