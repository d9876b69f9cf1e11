"""Confirmation dialogs, the help, the inspector and the command palette."""

from pathlib import Path

import pytest
from textual import events
from textual.command import CommandList
from textual.widgets import Button, Input

from cluster.telemetry import events as e
from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import dashboard, painted, text_of
from tests.tui.sample_raft_gossip import ZERO, healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.demo.state import DemoState
from tui.modes.lab.screens.inspector import InspectorScreen
from tui.modes.lab.state import LabState
from tui.shell.config import load_config
from tui.shell.help.help_screen import HelpScreen
from tui.shell.overlays import ConfirmScreen
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState
from tui.terminal.snapshot import render_text
from tui.widgets.rows import RowPane

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize(
    ("keys", "asked"),
    [
        (["enter"], []),
        (["escape"], []),
        (["n"], []),
        (["tab", "enter"], ["crash n1,n2,n3"]),
        (["right", "enter"], ["crash n1,n2,n3"]),
        (["y"], ["crash n1,n2,n3"]),
        (["j", "y"], ["crash n1,n2,n3"]),
    ],
    ids=["enter keeps it", "escape", "n", "tab, enter", "right, enter", "y", "another key, then y"],
)
async def test_quorum_loss_needs_confirmation(keys: list[str], asked: list[str]) -> None:
    async with dashboard(ui_state(marked_nodes=("n1", "n2", "n3"))) as (app, session, pilot):
        await pilot.press("x")
        await pilot.pause()
        assert isinstance(app.screen, ConfirmScreen)
        assert isinstance(app.focused, Button)
        assert app.focused.id == "cancel"
        await pilot.press(*keys)
        await painted(pilot)
        assert isinstance(app.screen, ModeScreen)
        assert session.submitted == asked


async def test_dialog_interprets_neither_controls_nor_markup():
    text = "a\x1b\x9b\u202e[/b]"
    async with dashboard() as (app, _, pilot):
        await app.push_screen(ConfirmScreen(text, text, text))
        app.screen.query_one(Input).value = text
        await painted(pilot)
        assert render_text(app).count("a[/b]") == 4


async def test_wipe_requires_typing_the_node_name() -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press(":", *"wipe", "space", *"n3", "enter")
        await painted(pilot)
        assert isinstance(app.focused, Input)
        await pilot.press(*"n4", "enter")
        await painted(pilot)
        assert session.submitted == []
        assert app.screen.query_one("#go", Button).disabled
        await pilot.press("backspace")
        await painted(pilot)  # Textual handles a key binding later than a typed character
        await pilot.press("3")
        await painted(pilot)
        assert not app.screen.query_one("#go", Button).disabled
        await pilot.press("enter")
        await painted(pilot)
        assert session.submitted == ["wipe n3"]


async def test_screen_keeps_updating_below_a_dialog() -> None:
    async with dashboard(ui_state(marked_nodes=("n1", "n2", "n3"))) as (app, session, pilot):
        await pilot.press("x")
        session.emit(e.FaultBegan(ZERO, 1, "isolate", "isolate n5", "isolate n5", ("n5",), 0, "you"))
        await painted(pilot)
        below = app.screen_stack[-2]
        assert "faults 1" in "\n".join(below.query_one("#topology", RowPane).text_rows())


async def test_help_and_inspector_open_scroll_and_close() -> None:
    long: list[Row] = [((f"line {number}", "text"),) for number in range(100)]
    async with dashboard(selectors={"inspector": lambda view, ui, width, height: long[:height]}) as (app, _, pilot):
        await pilot.press("enter")
        await painted(pilot)
        assert isinstance(app.screen, InspectorScreen)
        assert "line 0" in text_of(app, "overlay")
        await pilot.press("end")
        await painted(pilot)
        assert "line 99" in text_of(app, "overlay")
        assert "line 0 " not in text_of(app, "overlay")
        await pilot.press("right")
        await painted(pilot)
        assert app.store.ui.mode_state(LabState).selected_node == "n2"
        await pilot.press("escape", "question_mark")
        await painted(pilot)
        assert isinstance(app.screen, HelpScreen)
        assert "MAIN KEYS" in text_of(app, "overlay")
        await pilot.press("question_mark")
        await painted(pilot)
        assert isinstance(app.screen, ModeScreen)


async def test_help_search_finds_an_action_and_enter_runs_it() -> None:
    async with dashboard(size=(80, 24)) as (app, session, pilot):
        await pilot.press("question_mark")
        await painted(pilot)
        lines = text_of(app, "overlay").splitlines()
        assert lines[0].startswith("╭─ HELP: KEYS  type to search")
        assert lines[2].split()[1:3] == ["▸p", "Partition"]
        assert "tab legend" in lines[-1]
        await pilot.press("slash", *"kilx", "backspace", "alt+q", "l")
        await painted(pilot)
        assert "▸x " in text_of(app, "overlay")
        await pilot.press("enter")
        await painted(pilot)
        assert session.submitted == ["crash n1"]
        assert isinstance(app.screen, ModeScreen)


async def test_keys_typed_right_after_question_mark_go_to_the_help_search() -> None:
    """On a busy machine the keys arrive in one batch. None may act on the lab below."""
    async with dashboard(size=(80, 24)) as (app, session, pilot):
        for character in "?xkill":
            app.post_message(events.Key("question_mark" if character == "?" else character, character))
        await painted(pilot)
        assert "search xkill" in text_of(app, "overlay")
        assert session.submitted == []


@pytest.mark.parametrize("size", [(80, 24), (120, 36), pytest.param((200, 50), marks=pytest.mark.slow)])
async def test_tab_switches_between_keys_and_the_legend_of_the_current_screen(size: tuple[int, int]) -> None:
    async with dashboard(size=size) as (app, _, pilot):
        await pilot.press("2", "question_mark", "tab")
        await painted(pilot)
        assert "commit index" in text_of(app, "overlay")
        assert "MAIN KEYS" not in text_of(app, "overlay")
        await pilot.press("tab", "end")
        await painted(pilot)
        assert "▸q " in text_of(app, "overlay")
        assert ("LEGEND: LOGS" in text_of(app, "overlay")) == (size[0] >= 120), (
            "the legend stays beside the scrolled keys"
        )


async def test_slash_starts_the_help_search_in_a_demo() -> None:
    async with dashboard(ui_state(DemoState(("stale-lock-holder",)), screen="demo", has_lab=False)) as (app, _, pilot):
        await pilot.press("question_mark", "slash", *"next")
        await painted(pilot)
        assert "search next" in text_of(app, "overlay")


async def test_help_keeps_the_selection_in_view_and_treats_letters_as_search_text() -> None:
    async with dashboard(size=(80, 24)) as (app, session, pilot):
        await pilot.press("question_mark", "end", "down")
        await painted(pilot)
        assert "▸" in text_of(app, "overlay")
        await pilot.press("up", "home", *"qyx")
        await painted(pilot)
        assert "No key matches “qyx”" in text_of(app, "overlay")
        await pilot.press("enter", "escape")
        await painted(pilot)
        assert isinstance(app.screen, ModeScreen)
        assert session.submitted == []


async def test_first_run_hint_is_shown_until_the_first_command(tmp_path: Path) -> None:
    hint = "New here? p then enter partitions the network. ? shows the keys."
    for seen in (True, False):
        config = load_config({}, {}, None, tmp_path)
        session = FakeSession()
        app = FaultlineApp(
            session,
            healthy(),
            UiState(is_new_user=config.is_new_user),
            dashboard_options=DashboardOptions(config=config, state_dir=tmp_path),
        )
        async with app.run_test(size=(80, 24)) as pilot:
            await painted(pilot)
            assert (hint in text_of(app, "status")) == seen
            await pilot.press("i")
            await painted(pilot)
            assert session.submitted == ["isolate n1"]
            assert hint not in text_of(app, "status")


async def test_palette_runs_the_same_action_as_the_key() -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press("ctrl+p")
        await pilot.pause()
        await pilot.press(*"isolate")
        while not app.screen.query_one(CommandList).option_count:
            await pilot.pause()
        await pilot.press("enter")
        while not session.submitted:
            await pilot.pause()
        assert session.submitted == ["isolate n1"]


@pytest.mark.parametrize(
    ("keys", "asked"), [("H", ["heal"]), ("x", ["crash n1"]), (["p", "enter"], ["partition n3,n4 | rest"])]
)
async def test_inspector_forwards_action_keys(keys: str | list[str], asked: list[str]) -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press("enter")
        await painted(pilot)
        assert isinstance(app.screen, InspectorScreen)
        await pilot.press(*keys)
        await painted(pilot)
        assert isinstance(app.screen, ModeScreen)
        assert session.submitted == asked
