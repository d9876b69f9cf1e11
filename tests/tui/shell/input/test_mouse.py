"""Clicks on the tabs of the title bar."""

import re

import pytest

from tests.cluster.debugger.user_systems.sample_lab import SampleLab
from tests.tui.fake_session import FakeSession
from tests.tui.modes.debugger.test_timeline_tab import TracedSession, open_timeline
from tests.tui.modes.own.sample_servers import sample_servers
from tests.tui.running_app import dashboard, painted, text_of
from tui.app import FaultlineApp
from tui.modes.lab.panes import title as lab_title
from tui.state import UiState

pytestmark = pytest.mark.exhaustive


async def click_title(pilot, pattern):
    found = [*re.finditer(pattern, text_of(pilot.app, "title"))][-1]
    await pilot.click("#title", offset=(found.end() - 1, 0))
    await painted(pilot)


@pytest.mark.parametrize("size", [(80, 24), (120, 36)])
async def test_click_on_a_tab_switches_screens_in_the_lab_the_timeline_and_the_incidents(size):
    session = TracedSession()
    async with dashboard(session=session, size=size, selectors={"title": lab_title.rows}) as (app, _, pilot):
        await open_timeline(app, session, pilot)
        for tab in [*app.store.ui.tabs, *reversed(app.store.ui.tabs[:-1])]:
            await click_title(pilot, f"{tab.key} ?{tab.label}")
            assert app.store.ui.screen == tab.screens[0]


@pytest.mark.parametrize("lab", [SampleLab, sample_servers])
async def test_click_on_a_tab_switches_screens_for_user_supplied_systems(lab):
    app = FaultlineApp(FakeSession(), lab().view, UiState())
    async with app.run_test(size=(80, 24)) as pilot:
        await painted(pilot)
        await click_title(pilot, "6 ?faults")
        assert app.store.ui.screen == "faults"


async def test_click_beside_the_tabs_or_during_a_prompt_does_nothing():
    async with dashboard(selectors={"title": lab_title.rows}) as (app, _, pilot):
        await click_title(pilot, "no faults")
        await pilot.press("colon")
        prompt = app.store.ui.prompt
        await click_title(pilot, "2 raft")
        assert (app.store.ui.screen, app.store.ui.prompt) == ("live", prompt)


async def test_position_of_a_pane_is_spelled_out_and_not_part_of_its_title():
    async with dashboard(UiState(pane=2, zoom=True), size=(80, 24)) as (app, _, _pilot):
        top, *_, bottom = text_of(app, "nodes").splitlines()
        assert top.split()[1:3] == ["NODES", "─" * 70 + "╮"]
        assert "pane 2 of 6" in bottom
