"""The STORY pane of `faultline debug`, and the folding of log lines."""

import re
from pathlib import Path

import pytest

from tests.tui.running_app import painted, text_of, visible
from tui.cli import run
from tui.cli.debug import debug, screen
from tui.modes.debugger.panes.causality import why_entries
from tui.modes.debugger.view import DebugView

pytestmark = pytest.mark.exhaustive

RELEASED = Path(__file__).parents[3] / "released"
SERVERS = RELEASED / "0b0cc732/repro-10.json"


@pytest.fixture
def open_debugger(monkeypatch):
    def open_with(scenario, size, *arguments):
        finished = []

        async def run_app(app, _session):
            async with app.run_test(size=size) as pilot:
                await painted(pilot)
                await scenario(app, pilot)
            finished.append(True)

        monkeypatch.setattr(debug, "supports_full_screen", lambda: True)
        monkeypatch.setattr(screen, "require_terminal", lambda: None)
        monkeypatch.setattr(screen, "run_app", run_app)
        assert run(["debug", *map(str, arguments)]) == 1
        assert finished

    return open_with


async def press(pilot, *keys):
    running = set(pilot.app.workers)
    await pilot.press(*keys)
    for worker in set(pilot.app.workers) - running:
        await worker.wait()
    await painted(pilot)


async def click_line(pilot, text):
    lines = text_of(pilot.app, "debugger_why").splitlines()
    await pilot.click("#debugger_why", offset=(20, next(at for at, line in enumerate(lines) if text in line)))
    await painted(pilot)


def selected_row(app):
    return re.search("▸.*", text_of(app, "diagram"))[0]


@pytest.mark.parametrize("size", [(80, 24), (120, 30)])
def test_story_lines_jump_to_their_steps_and_logs_stay_folded(open_debugger, size):
    async def scenario(app, pilot):
        assert {"diagram", "debugger_why"} <= visible(app)
        assert "violated" in selected_row(app)
        await press(pilot, "up")
        assert "read key 1 = nothing on store1: ok" in selected_row(app)
        await click_line(pilot, "acknowledges the write")
        assert "write key 1 = 1 on store1: ok" in selected_row(app)
        await press(pilot, "down", "enter")
        assert "#1 action chop" in selected_row(app)
        for is_unfolded in (False, True, False):
            assert ("store1 logs" in text_of(app, "diagram")) == is_unfolded
            assert "#1 action chop" in selected_row(app)
            await press(pilot, "l")
        await press(pilot, "s", "w")
        steps = [reason.step for reason in why_entries(app.store.mode_view(DebugView), app.store.ui)]
        assert {35, 36, 145} <= set(steps)
        assert steps == sorted(steps)

    open_debugger(scenario, size, SERVERS)


def test_each_branch_has_its_own_story(open_debugger):
    async def scenario(app, pilot):
        original = text_of(app, "debugger_why").splitlines()[1:]
        await click_line(pilot, "acknowledges")
        assert "broadcast_ok" in selected_row(app)
        await press(pilot, *":drop fault 1", "enter")
        assert "No check found a violation" in text_of(app, "debugger_why")
        assert "loses power" not in text_of(app, "debugger_why")
        await press(pilot, "u")
        assert text_of(app, "debugger_why").replace("▸", " ").splitlines()[1:] == original

    open_debugger(scenario, (120, 30), RELEASED / "80468238/repro-8.json", RELEASED / "80468238/unsynced.py")
