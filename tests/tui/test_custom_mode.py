"""A mode that is registered from outside the shell works like a built-in one."""

import subprocess
import sys
from typing import ClassVar

import pytest
from textual.app import ComposeResult

from cluster.telemetry.view import ClusterView
from tests.tui.builders import MODES
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted, text_of
from tests.tui.sample_raft_gossip import healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.registry import load_modes
from tui.shell import reducer as r
from tui.shell.action import TAB_GROUP, Action
from tui.shell.controller import Context, Controller, QuitNotice
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.shell.overlays import Overlay
from tui.shell.painting.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import ModeState, Row, UiState
from tui.widgets.legend import Symbol

pytestmark = pytest.mark.exhaustive


class CounterState(ModeState, frozen=True):
    count: int = 0


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    return [((f"count {ui.mode_state(CounterState).count} of {len(view.nodes)} nodes", "text"),)]


class CounterScreen(ModeScreen):
    PANES = (Pane("total", "TOTAL"),)

    def body(self) -> ComposeResult:
        yield self.framed("total")


class CounterController(Controller):
    def run_action(self, action: Action, key: str = "") -> None:
        if action.name == "counter":
            self._store.dispatch(r.ScreenChosen("counter", 1))
        else:
            self.move_selection(1)

    def move_selection(self, by: int) -> None:
        self._store.dispatch(r.StateChanged(CounterState(self._store.ui.mode_state(CounterState).count + by)))

    def quit_notice(self) -> QuitNotice:
        return QuitNotice("The count will be lost.")


class CounterMode(Mode[CounterController]):
    name = "counter"
    screens: ClassVar = {"counter": f"{__name__}:CounterScreen"}
    panes: ClassVar = {"total": __name__}
    topics: ClassVar = {"counting": "Counting"}
    actions = (
        Action(name="counter", scope="tabs", keys=("7",), key_label="7", group=TAB_GROUP, order=7, label="Counter"),
        Action(
            name="add",
            scope="counter",
            keys=("x",),
            key_label="x",
            group="counting",
            label="Add",
            description="Add one.",
        ),
    )

    def create_controller(self, context: Context) -> CounterController:
        return CounterController(context)

    def footer(self, ui: UiState) -> Footer:
        return Footer(({"add": 0}, FOOTER_TAIL_PRIORITIES))

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp({"Counter": [Symbol("#", "text", "the running total")]})


async def test_custom_mode_has_its_own_screen_state_keys_footer_and_help() -> None:
    session = FakeSession()
    app = FaultlineApp(session, healthy(), UiState(), dashboard_options=DashboardOptions([CounterMode()]))
    async with app.run_test(size=(200, 50)) as pilot:

        async def press(*keys: str) -> None:
            for key in keys:
                await pilot.press(key)
                await painted(pilot)

        await painted(pilot)
        assert "7 counter" in text_of(app, "title")
        assert "x Add" not in text_of(app, "keys")

        await press("7", "x", "x", "down")
        assert "count 3 of 5 nodes" in text_of(app, "total")
        assert text_of(app, "keys").startswith(" x Add  │ y Copy")
        assert not app.store.ui.status, "x crashes a node only on the lab's screens"

        await press("question_mark")
        assert all(text in text_of(app, "overlay") for text in ("COUNTING", "Add one.", "the running total"))
        await press("enter")
        assert "count 4" in text_of(app, "total")

        await press("1")
        assert "x Crash" in text_of(app, "keys")
        await press("7")
        assert "count 4" in text_of(app, "total")

        await press("q")
        assert "The count will be lost." in str(app.screen.query_one("#sentence").render())
    assert app.errors == []


def test_duplicate_action_name_is_rejected() -> None:
    class Clashing(CounterMode):
        actions = (Action(name="crash", scope="counter", keys=("x",), key_label="x", group="counting", label="Crash"),)

    with pytest.raises(ValueError, match="'crash' is declared twice"):
        load_modes(Clashing())


@pytest.mark.parametrize("mode", MODES.modes, ids=lambda mode: mode.name)
def test_every_declared_screen_overlay_and_pane_can_be_loaded(mode: Mode[Controller]) -> None:
    assert all(issubclass(MODES.load_overlay(name), Overlay) for name in mode.overlays)
    assert all(callable(MODES.load_renderer(name)) for name in mode.panes)
    for name in mode.screens:
        screen = MODES.load_screen(name)
        assert {
            screen.TITLE_BAR_ID,
            *filter(None, [screen.SUMMARY_BAR_ID]),  # the moving picture has its own summary
            screen.NARRATION_BAR_ID,
            *(pane.name for pane in screen.PANES),
        } <= set(mode.panes)


@pytest.mark.processes
def test_importing_the_app_loads_no_controller_screen_or_pane_of_a_mode() -> None:
    code = "import sys, tui.app; print(*(name for name in sys.modules if name.startswith('tui.modes.')))"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    declarations = {"footer", "keys", "mode", "picture_keys", "replay_keys", "state"}
    assert {name.split(".", 3)[3] for name in loaded if name.count(".") > 2} == declarations
