"""The dashboard's pictures in the debugger."""

from contextlib import asynccontextmanager

import pytest

from cluster.core.detect.events import VerdictChanged
from cluster.debugger.traces.turn_queries import reports_of
from cluster.lab.session.idle import IdleSession
from cluster.telemetry.view import EMPTY
from tests.cluster.debugger.built_in.test_step_views import SETUP
from tests.tui.builders import MODES, ui_state
from tests.tui.debug_runs import new_debug_run
from tests.tui.running_app import painted, text_of, visible
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.lab.state import LabState

pytestmark = pytest.mark.exhaustive


@asynccontextmanager
async def debugger_at(is_wanted, size=(80, 24), commands=()):
    """Open the debugger at the first turn for which `is_wanted` is true."""
    run = new_debug_run(SETUP)
    await run.advance()
    for line, step in commands:
        await run.run_command(line, step)
        await run.advance()
    ui = ui_state(screen="timeline", has_lab=False)
    app = FaultlineApp(IdleSession(), EMPTY, ui, dashboard_options=DashboardOptions([DebuggerMode(run)]))
    async with app.run_test(size=size) as pilot:
        turn = next(filter(is_wanted, run.view.branch.trace.turns))
        app.context.controller_for_class(DebuggerMode).select_step(turn.step)
        await painted(pilot)
        yield pilot, turn


async def picture_after(pilot, *keys):
    await pilot.press(*keys)
    await painted(pilot)
    return text_of(pilot.app, "step_picture") if "step_picture" in visible(pilot.app) else ""


def is_election(turn):
    return turn.change("role") is not None and turn.change("role").after == "leader"


@pytest.mark.parametrize("size", [(80, 24), (120, 36), (200, 50)], ids=str)
async def test_pictures_follow_the_selection_until_closed(size):
    async with debugger_at(is_election, size) as (pilot, _):
        elected = await picture_after(pilot, "1")
        assert "★ LEADER" in elected
        assert "writes/s" not in elected
        assert ("diagram" in visible(pilot.app)) == (size[0] == 200)
        assert "★ LEADER" not in await picture_after(pilot, "left")
        assert await picture_after(pilot, "right") == elected
        assert "RAFT LOGS" in await picture_after(pilot, "2")
        assert "RAFT LOGS" in await picture_after(pilot, "w", "2")
        assert await picture_after(pilot, "2") == ""
        assert await picture_after(pilot, "3", "escape") == ""
        assert await picture_after(pilot, "7", "4") == ""
        assert "diagram" in visible(pilot.app)


async def test_phi_picture_shows_the_suspicion_of_the_step_and_its_keys_work():
    async with debugger_at(lambda turn: reports_of(turn, VerdictChanged)) as (pilot, turn):
        peer = reports_of(turn, VerdictChanged)[0].subject
        automatic = await picture_after(pilot, "7")
        assert f"WHY {turn.node} SUSPECTS {peer}" in automatic
        assert "[ ] peer" in automatic
        assert "4 detectors" not in automatic
        assert f"WHY {turn.node} TRUSTS" in await picture_after(pilot, "right_square_bracket")
        assert f"HEARTBEATS AT {turn.node}" not in await picture_after(pilot, "greater_than_sign")
        assert pilot.app.store.ui.mode_state(LabState).observer_node == ""
        assert await picture_after(pilot, "a") == automatic


async def test_gossip_picture_shows_the_rumors_of_a_branch():
    commands = [("rumor first", 100), ("rumor second", 200)]
    async with debugger_at(lambda turn: turn.step > 600, commands=commands) as (pilot, _):
        newest = await picture_after(pilot, "3")
        assert "“second”" in newest
        assert "lag matrix" not in newest
        assert "“first”" in await picture_after(pilot, "left_square_bracket")
        assert "Type :rumor" in await picture_after(pilot, "home")


def test_timeline_tab_and_live_debugger_keep_their_keys():
    ui = ui_state(screen="timeline")
    tab = ui.with_mode_state(DebuggerState(is_timeline_tab=True, has_pictures=True))
    assert [MODES.for_key(key, tab).name for key in "1237"] == ["live", "raft", "gossip", "detector"]
    assert MODES.for_key("1", ui.with_mode_state(DebuggerState(source=RunSource.LIVE))) is None
