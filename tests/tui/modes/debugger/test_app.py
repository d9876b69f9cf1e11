"""The debugger screen in the app: mouse input, command output and pane layout."""

import asyncio
import re
import signal

import pytest

from cluster.lab.session.idle import IdleSession
from cluster.sim.setup import Setup
from cluster.telemetry.view import EMPTY
from tests.tui.builders import ui_state
from tests.tui.debug_runs import new_debug_run
from tests.tui.running_app import painted, text_of, visible
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.panes import selection
from tui.modes.debugger.screen import DebuggerScreen
from tui.modes.debugger.view import DebugView

pytestmark = pytest.mark.exhaustive


async def test_click_selects_row_and_double_click_opens_it() -> None:
    run = new_debug_run()
    await run.advance()
    app = FaultlineApp(
        IdleSession(),
        EMPTY,
        ui_state(screen="timeline", has_lab=False),
        dashboard_options=DashboardOptions([DebuggerMode(run)]),
    )
    async with app.run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        lines = text_of(app, "diagram").splitlines()
        line = next(at for at, text in enumerate(lines) if "vote: yes" in text)
        await pilot.click("#diagram", offset=(40, line))
        await painted(pilot)
        assert "▸" in text_of(app, "diagram").splitlines()[line]
        fold = next(at for at, text in enumerate(lines) if "heartbeats" in text)
        count = len(selection.visible_rows(app.store.mode_view(DebugView), app.store.ui))
        await pilot.click("#diagram", offset=(40, fold), times=2)
        await painted(pilot)
        assert len(selection.visible_rows(app.store.mode_view(DebugView), app.store.ui)) > count


@pytest.mark.parametrize("size", [(80, 24), (120, 36)])
async def test_command_output_is_fully_visible(size: tuple[int, int]) -> None:
    run = new_debug_run()
    await run.advance()
    app = FaultlineApp(
        IdleSession(),
        EMPTY,
        ui_state(screen="timeline", has_lab=False),
        dashboard_options=DashboardOptions([DebuggerMode(run)]),
    )
    async with app.run_test(size=size) as pilot:
        await painted(pilot)
        await pilot.press(
            "colon", *("space" if character == " " else character for character in "why commit 21 of n1"), "enter"
        )
        while not app.store.mode_view(DebugView).command:
            await pilot.pause()
        await painted(pilot)
        assert "debugger_why" in visible(app)
        assert "n1 committed entry 21 because" in text_of(app, "debugger_why")
        await pilot.press(*["down"] * len(app.store.mode_view(DebugView).reasons))
        await painted(pilot)
        assert "entry 21 (term 2) is committed at n1" in text_of(app, "debugger_why")


async def test_escape_cancels_slow_command(monkeypatch: pytest.MonkeyPatch) -> None:
    start_process = asyncio.create_subprocess_exec

    async def start_paused(*argv, **options):
        """Keep the worker from finishing before the key is pressed."""
        worker = await start_process(*argv, **options)
        worker.send_signal(signal.SIGSTOP)
        return worker

    monkeypatch.setattr(asyncio, "create_subprocess_exec", start_paused)
    run = new_debug_run(Setup(seed=0, injected_bugs=("apply_before_commit",), steps=2_000))
    await run.advance()
    app = FaultlineApp(
        IdleSession(),
        EMPTY,
        ui_state(screen="timeline", has_lab=False),
        dashboard_options=DashboardOptions([DebuggerMode(run)]),
    )
    async with app.run_test(size=(80, 24)) as pilot:
        await painted(pilot)
        await pilot.press("colon", *"blame", "enter")
        while not re.search(r"blame .*\besc\b", text_of(app, "narrator")):
            await pilot.pause()
        await pilot.press("escape")
        while app.store.mode_view(DebugView).running_command:
            await pilot.pause()
        await painted(pilot)
        assert "canceled" in text_of(app, "narrator")
        assert not app.store.mode_view(DebugView).command


async def test_comparison_shows_and_hides_second_diagram() -> None:
    run = new_debug_run()
    await run.advance()
    await run.run_command("drop m260", 0)
    await run.advance()
    app = FaultlineApp(
        IdleSession(),
        EMPTY,
        ui_state(screen="timeline", has_lab=False),
        dashboard_options=DashboardOptions([DebuggerMode(run)]),
    )
    async with app.run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        assert visible(app) == {"diagram", "message", "debugger_why"}
        await pilot.press("v")
        await painted(pilot)
        assert visible(app) == {"diagram", "other_branch", "message", "debugger_why"}
        await pilot.resize_terminal(80, 24)
        await painted(pilot)
        assert visible(app) == {"diagram", "other_branch"}
        await pilot.press("v")
        await painted(pilot)
        assert visible(app) == {"diagram"}
        assert not app.errors


async def test_why_pane_offers_jump_only_when_it_lists_causes() -> None:
    run = new_debug_run(Setup(seed=4, steps=2_000, uniform_environment=True))
    await run.advance()
    app = FaultlineApp(
        IdleSession(),
        EMPTY,
        ui_state(screen="timeline", has_lab=False),
        dashboard_options=DashboardOptions([DebuggerMode(run)]),
    )
    async with app.run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        assert isinstance(app.screen, DebuggerScreen)
        assert app.screen.title_suffix("debugger_why", app.store.mode_view(DebugView), 58) == ()
        await pilot.press("n")
        await painted(pilot)
        assert any(
            "enter" in text for text, _ in app.screen.title_suffix("debugger_why", app.store.mode_view(DebugView), 58)
        )
