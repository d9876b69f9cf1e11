"""End-to-end drills with real processes, driven by keys from the first batch to the debrief."""

import asyncio
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster.lab.session.idle import IdleSession
from cluster.telemetry.view import EMPTY
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.plan import plan_incident_drill
from scenarios.drill.trainee.observations import ObservedProcess
from tests.tui.builders import ui_state
from tests.tui.running_app import painted, text_of
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.drill.handle import open_sole_handle
from tui.modes.drill.mode import DrillMode
from tui.modes.drill.run import DrillOptions, DrillRun
from tui.modes.drill.state import CONSOLE_SCREEN
from tui.modes.drill.view import DrillView

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(300)]

CARD = load_incident("stale-lock-holder").spec
SEED = next(seed for seed in range(100) if plan_incident_drill(CARD, load_specs(), seed, 2).batches[2].affected)


@pytest.mark.slow
async def test_drill_is_resolved_by_keys(tmp_path: Path) -> None:
    drill = DrillRun(DrillOptions(CARD, 2, 0, SEED, 0.5, {}, tmp_path / "runs", tmp_path / "drills", None, blind=True))

    def begin(app: FaultlineApp) -> None:
        app.context.controller_for_class(DrillMode).enter()

    app = FaultlineApp(
        IdleSession(),
        EMPTY,
        ui_state(screen=CONSOLE_SCREEN, has_lab=False),
        dashboard_options=DashboardOptions([DrillMode(open_sole_handle(drill))], on_start=begin),
    )
    changed = asyncio.Event()
    app.store.listen(changed.set)

    async def until(seen: Callable[[DrillView], object]) -> None:
        while not seen(app.store.mode_view(DrillView)):
            changed.clear()
            await changed.wait()

    async with app.run_test(size=(120, 36)) as pilot:
        await until(lambda view: view.pages)
        await pilot.press("a", "m")
        position = next(
            i for i, setting in enumerate(app.store.mode_view(DrillView).settings) if setting.name == "fencing"
        )
        await pilot.press(*["down"] * position, "right", "enter")
        await pilot.press("d", "abcdefgh"[app.store.mode_view(DrillView).root_causes.index(CARD.drill.right)], "enter")
        await pilot.press(*"w1", "enter", "slash", *"charged", "enter")
        await until(lambda view: view.search.phrase == "charged")
        assert all(app.store.mode_view(DrillView).search.counts[number] for number in (1, 2))
        await pilot.press("escape")
        await until(lambda view: view.recovered)
        assert CARD.slug not in "".join(
            text_of(app, pane) for pane in ("title", "pulse", "alerts", "changes", "log", "narrator", "status")
        )
        await pilot.press("D", "enter", *"asleep", "enter")
        await until(lambda view: view.debrief)
        await painted(pilot)
        assert "fencing=on  ✓ the service recovered" in text_of(app, "review")
        await pilot.press("tab")
        await painted(pilot)
        assert "root cause identified" in text_of(app, "narrator")
        assert "pause w1" in text_of(app, "debrief_timeline")
        assert "Your summary asleep" in " ".join(text_of(app, "root_cause").split())
        assert not app.errors
    assert drill.last_saved is not None
    assert drill.last_saved.succeeded
    assert len([*(tmp_path / "drills").glob("*.json")]) == 1
    await drill.close()


@pytest.mark.smoke
async def test_quitting_mid_drill_cleans_up(tmp_path: Path) -> None:
    drill = DrillRun(DrillOptions(CARD, 2, 0, SEED, 0.5, {}, tmp_path / "runs", tmp_path / "drills", None, blind=True))
    seen = asyncio.Event()
    drill.on_change = lambda view: seen.set() if view.batches and view.batches[-1].observation.processes else None
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(drill.run())
        await seen.wait()
        pids = [process.pid for process in drill.view.batches[-1].observation.processes]
        await drill.close()
    assert not any(map(_lives, pids))
    assert not [*(tmp_path / "drills").iterdir()]


def _lives(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


@pytest.mark.slow
async def test_restart_key_restarts_process(tmp_path: Path) -> None:
    drill = DrillRun(DrillOptions(CARD, 2, 0, SEED, 1.0, {}, tmp_path / "runs", None, None, blind=True))
    changed = asyncio.Event()
    drill.on_change = lambda view: changed.set()

    async def until(starts: int) -> None:
        while not any(one.name == "payd" and one.up and one.starts == starts for one in _processes(drill.view)):
            changed.clear()
            await changed.wait()

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(drill.run())
        await until(1)
        drill.execute("restart payd")
        await until(2)
        assert [change.text for change in drill.view.changes] == ["restarted payd"]
        await drill.close()


def _processes(view: DrillView) -> tuple[ObservedProcess, ...]:
    return view.batches[-1].observation.processes if view.batches else ()
