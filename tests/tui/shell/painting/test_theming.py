"""The theme follows the terminal's background until the user chooses one."""

from pathlib import Path

import pytest
from textual.widgets import OptionList

from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted
from tests.tui.sample_raft_gossip import healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.incidents.mode import IncidentsMode
from tui.shell.config import load_config
from tui.shell.painting.theming import ThemesScreen
from tui.state import UiState
from tui.widgets.themes import PAPER, ThemeStyles

pytestmark = pytest.mark.exhaustive


async def test_theme_follows_the_background_until_one_is_chosen(tmp_path: Path) -> None:
    config = load_config({}, {}, None, tmp_path)
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        UiState(),
        theme=config.of("theme"),
        dashboard_options=DashboardOptions([IncidentsMode(tmp_path)], config=config, state_dir=tmp_path),
    )
    async with app.run_test(size=(120, 36)) as pilot:

        async def choose_theme(movement: str) -> None:
            for key in ("T", movement, "enter"):
                await pilot.press(key)
                await painted(pilot)

        await painted(pilot)
        assert app.theme == "faultline"
        app.set_terminal_background(True)
        assert app.theme == "paper"
        await choose_theme("down")
        chosen = app.theme
        assert chosen not in ("paper", "faultline")
        app.set_terminal_background(True)
        assert app.theme == chosen
        await choose_theme("home")
        assert app.theme == "paper"
    assert load_config({}, {}, None, tmp_path).of("theme") == "auto"


async def test_background_that_is_reported_before_the_first_screen_styles_it() -> None:
    app = FaultlineApp(FakeSession(), healthy(), UiState(), theme="auto")
    app.set_terminal_background(True)
    async with app.run_test() as pilot:
        await painted(pilot)
        assert app._theme_styles.base == ThemeStyles(PAPER).base


async def test_explicit_theme_ignores_the_background() -> None:
    app = FaultlineApp(FakeSession(), healthy(), UiState(), theme="nord")
    async with app.run_test():
        app.set_terminal_background(True)
        assert app.theme == "nord"


async def test_picker_previews_only_the_theme_where_the_cursor_rests() -> None:
    app, worn = FaultlineApp(FakeSession(), healthy(), UiState()), list[str]()
    async with app.run_test() as pilot:
        screen = ThemesScreen(["one", "two", "three", "four"], "one", worn.append)
        await app.push_screen(screen)
        await painted(pilot)
        worn.clear()
        for place in (1, 2, 3):
            screen.query_one(OptionList).highlighted = place
        await painted(pilot)
        await pilot.pause()
        assert worn == ["four"]
        await pilot.press("escape")
        assert worn == ["four", "one"]
