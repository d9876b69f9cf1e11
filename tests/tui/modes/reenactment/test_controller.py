"""Keys I and S, in the replay of a short run. `tests/e2e/test_dashboard.py` presses them in a real lab."""

import asyncio
import gc
import signal
import weakref
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

import cluster
from cluster.core.types import MS, SECOND
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.debug_commands import parse_command
from cluster.lab.session.journal import Journal
from cluster.lab.session.playback import Playback
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.event_types.traffic import KIND_USER_NODES
from cluster.telemetry.events import FaultBegan, FaultEnded, RoleReported, SupervisorTick
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.sim.test_zones import build_setup
from tests.tui.running_app import dashboard, painted, text_of, toasts, until
from tests.tui.sample_raft_gossip import healthy
from tui.modes.debugger import lab_keys
from tui.modes.debugger.panes import selection
from tui.modes.debugger.screen import DebuggerScreen
from tui.modes.debugger.view import DebugView
from tui.modes.drill.mode import DrillMode
from tui.modes.reenactment import controller
from tui.modes.registry import load_modes, load_user_node_modes
from tui.shell.overlays import Overlay
from tui.state import UiState

LAB = replace(healthy().lab, at_us=SECOND)


def elect(at_ms, node, term):
    return RoleReported(node, LAB.at_us + at_ms * MS, "leader", term, node, "")


def pause(at_ms, number, node):
    at_us = LAB.at_us + at_ms * MS
    until_us = at_us + 50 * MS
    text = f"pause {node} for 50ms"
    began = FaultBegan(at_us, number, "pause", text, text, (node,), until_us, "me")
    return began, FaultEnded(until_us, number, "expired", "")


RUN = (LAB, elect(200, "n2", 1), *pause(500, 1, "n3"), *pause(900, 2, "n4"))


@pytest.fixture
def replay(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(Path(cluster.__file__).parents[1]))  # for the worker
    monkeypatch.setattr("tui.app.TOAST_S", 3_600)  # a slow test must still find its toast

    @asynccontextmanager
    async def open_at_end(events=RUN):
        journal = Journal("run.flt", pytest.fail)
        for event in (*events, SupervisorTick(LAB.at_us + 2 * SECOND, 0)):
            journal.write(event)
        journal.close()
        playback = Playback.open("run.flt")
        view = playback.seek(playback.length_us)
        ui = UiState(mode="REPLAY", paused=True)
        async with dashboard(ui, session=playback, view=view, size=(80, 24)) as (app, _, pilot):
            yield app, pilot
            assert app.errors == []
        await playback.close()

    return open_at_end


async def reenact(app, pilot):
    """Press I and close the menu of questions. Return the menu's first line."""
    await pilot.press("I")
    await until(pilot, lambda: toasts(app) or (isinstance(app.screen, Overlay) and "▸" in text_of(app, "overlay")))
    assert toasts(app) == []
    header = text_of(app, "overlay").splitlines()[0]
    await pilot.press("escape")
    await painted(pilot)
    return header


def selected_ms(app):
    return selection.selected_time_us(app.store.mode_view(DebugView), app.store.ui) // MS


@pytest.mark.exhaustive
async def test_opens_at_the_latest_fault_and_escape_returns_last_and_frees_the_run(replay):
    async with replay() as (app, pilot):
        await pilot.press("2")
        await painted(pilot)
        assert "I What if" in text_of(app, "keys")
        assert "WHAT IF  simulated" in await reenact(app, pilot)
        assert selected_ms(app) == 900
        assert "SIMULATION of the live run" in text_of(app, "title")
        assert "matches the live run" in text_of(app, "narrator")
        assert "Press I to ask what if" in text_of(app, "narrator")
        assert "esc Back" in text_of(app, "keys")
        assert [action.name for action in app.modes.offered_actions(app.store.ui) if action.role != "all"] == []
        trace = weakref.ref(app.store.mode_view(DebugView).branch.trace)

        for key in ("tab", "m"):
            await pilot.press(key)
            await painted(pilot)
            await pilot.press("escape")
            await painted(pilot)
            assert "SIMULATION" in text_of(app, "title")
        await pilot.press("escape")
        assert app.store.ui.screen == "raft"

        await until(pilot, lambda: all(worker.group != "background" for worker in app.workers))
        await asyncio.get_running_loop().shutdown_default_executor()  # a canceled redraw ends in its thread
        gc.collect()
        assert trace() is None


@pytest.mark.exhaustive
async def test_opens_at_the_selected_fault_and_says_where_it_differs(replay):
    impossible = elect(1_500, "n5", 7)
    async with replay((*RUN, impossible)) as (app, pilot):
        await pilot.press("6", "up")
        assert "the simulation differs from the live run" in await reenact(app, pilot)
        assert selected_ms(app) == 500
        assert "n5 won term 7" in text_of(app, "narrator")
        await pilot.press("up")
        await painted(pilot)
        assert "n5 won term 7" not in text_of(app, "narrator")
        assert "SIMULATION differs" in text_of(app, "title")
        await pilot.press("home")
        await painted(pilot)
        assert "n5 won term 7" in text_of(app, "narrator")


@pytest.fixture
def stopped_workers(monkeypatch):
    """Stop each worker as it starts, so that it cannot finish before the test acts."""
    workers = []
    start = asyncio.create_subprocess_exec

    async def start_and_stop(*argv, **options):
        workers.append(await start(*argv, **options))
        workers[-1].send_signal(signal.SIGSTOP)
        return workers[-1]

    monkeypatch.setattr(asyncio, "create_subprocess_exec", start_and_stop)
    return workers


@pytest.mark.exhaustive
async def test_loading_ignores_keys_and_ends_with_escape_or_with_its_worker(replay, stopped_workers):
    async with replay() as (app, pilot):
        await pilot.press("I", "2", "I")
        await until(pilot, lambda: stopped_workers)
        assert "fault #2: pause n4" in text_of(app, "narrator")
        await pilot.press("escape")
        assert [await worker.wait() for worker in stopped_workers] == [-signal.SIGKILL]
        assert (app.store.ui.screen, app.store.ui.prompt, toasts(app)) == ("live", None, [])

        await pilot.press("I")
        await until(pilot, lambda: len(stopped_workers) == 2)
        stopped_workers[1].kill()
        await until(pilot, lambda: toasts(app))
        assert toasts(app) == ["the re-enactment failed: its worker process exited with status -9"]
        assert app.store.ui.prompt is None


@pytest.mark.exhaustive
async def test_loading_names_an_ignored_key_and_keeps_those_for_the_menu(replay, stopped_workers):
    async with replay() as (app, pilot):
        await pilot.press("I", "2")
        await until(pilot, lambda: stopped_workers)
        assert "2 was ignored" in text_of(app, "narrator")
        await pilot.press("down")
        await painted(pilot)
        assert "then the menu opens" in text_of(app, "narrator")
        stopped_workers[0].send_signal(signal.SIGCONT)
        await until(pilot, lambda: isinstance(app.screen, Overlay))
        assert isinstance(app.screen_stack[-2], DebuggerScreen)
        await until(pilot, lambda: "▸" in text_of(app, "overlay"))
        assert "▸ with a pause of" in text_of(app, "overlay")
        await pilot.press("escape")
        await painted(pilot)
        assert "matches the live run" in text_of(app, "narrator")


@pytest.mark.exhaustive
async def test_lab_key_in_the_simulation_says_what_to_do_instead(replay):
    async with replay() as (app, pilot):
        await reenact(app, pilot)
        for key, advice in (("x", "use ':crash leader'"), ("H", "use ':heal'"), ("6", "press : for a command")):
            await pilot.press(key)
            await painted(pilot)
            assert f"This is a simulation: {advice}. esc returns to the lab." in text_of(app, "narrator")


@pytest.mark.parametrize(("name", "command"), lab_keys.COMMAND_BY_ACTION.items())
def test_notice_for_a_lab_key_fits_a_line_and_has_the_key_s_command(name, command):
    assert len(lab_keys.format_notice([name])) <= 78  # the narration has a margin on each side
    assert parse_command(command, PROTOCOLS).command.verb == load_modes().by_name[name].verb


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("events", "reason"),
    [
        (RUN[:2], controller.NO_FAULT),
        ((replace(LAB, nodes=tuple(f"n{number}" for number in range(1, 51))), *RUN[1:]), "this lab has 50"),
        ((replace(LAB, kind=KIND_USER_NODES), *RUN[1:]), "needs the built-in cluster"),
    ],
)
async def test_impossible_reenactment_is_refused_without_a_worker(replay, stopped_workers, events, reason):
    async with replay(events) as (app, pilot):
        await pilot.press("I")
        await until(pilot, lambda: toasts(app))
        assert reason in toasts(app)[0]
        assert (app.store.ui.prompt, stopped_workers) == (None, [])


@pytest.mark.exhaustive
async def test_healthy_lab_with_zones_answers_why_slow_and_offers_what_if(replay):
    records = []
    simulation = SteppedRun(build_setup("at 60 heal", seed=4), records.append)  # n1 is elected after 1.2 s
    while simulation.world.now < 2_900 * MS:
        simulation.advance(1)
    lab, *events = (record for record in records if not isinstance(record, HistoryLine))

    async def wait_for(pane, words):
        await until(pilot, lambda: toasts(app) or (isinstance(app.screen, Overlay) and words in text_of(app, pane)))
        assert toasts(app) == []

    async with replay((replace(lab, profile="lan"), *events)) as (app, pilot):
        await pilot.press("W")
        await wait_for("overlay", "The median write from ap takes 231 ms")
        await pilot.press("left")
        await wait_for("overlay", "The median write from eu takes 161 ms")
        await pilot.press("escape")
        await painted(pilot)
        assert app.store.ui.screen == "live"

        await pilot.press("colon", *"why slow from eu", "enter")
        await wait_for("overlay", "The median write from eu takes 161 ms")
        await pilot.press("escape")
        await painted(pilot)
        assert app.store.ui.screen == "live"

        await pilot.press("I")
        await wait_for("overlay", "with the leader in eu")
        assert "n1 leads from us" in text_of(app, "overlay")


@pytest.mark.exhaustive
async def test_script_is_saved_and_never_replaces_a_file(replay, tmp_path):
    (tmp_path / "run-1.txt").write_text("mine")
    async with replay() as (app, pilot):
        await pilot.press("S", "enter")
        await until(pilot, lambda: toasts(app))
        first, *_, last = (tmp_path / "run-2.txt").read_text().splitlines()
        assert first.endswith("--script run-2.txt")
        assert last == "at 0.700 pause followers.1 for 50ms  # was pause n4 for 50ms"
        await pilot.press("S", *"run-1.txt", "enter")
        await until(pilot, lambda: len(toasts(app)) == 2)
        assert toasts(app)[1].startswith("run-1.txt already exists")
        assert (tmp_path / "run-1.txt").read_text() == "mine"


def test_only_the_built_in_lab_lists_the_keys():
    def list_keys(modes, screen):
        return {action.name for action in modes.offered_actions(UiState(screen=screen))} & {"reenact", "save-script"}

    assert len(list_keys(load_modes(), "live")) == 2
    assert not list_keys(load_user_node_modes(), "live")
    for screen in DrillMode.screens:
        assert not list_keys(load_modes(), screen)
