"""Keys that arrive faster than disk reads complete act on the incident that was selected at the key press."""

import asyncio
import random
import threading
from collections.abc import AsyncIterator
from pathlib import Path
from typing import ClassVar

import pytest
from msgspec.structs import replace

from scenarios.watch.messages import RunFinished, RunUpdate
from scenarios.watch.request import RunRequest
from scenarios.watch.run_view import RunView
from tests.marks import slow_except
from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.golden.recorded_runs import load_recorded_runs
from tests.tui.running_app import painted, text_of
from tests.tui.sample_raft_gossip import healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.incidents import runs as runs_module
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.runs import IncidentRuns, RunDefaults
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView

pytestmark = pytest.mark.exhaustive

KEYS = ("down", "down", "down", "up", "enter", "escape", "5", "v", "b", "c")


class InstantRunSession:
    """A fake run session that finishes immediately with a verdict for the requested incident."""

    requested: ClassVar[list[str]] = []

    def __init__(self, slug: str) -> None:
        self._slug = slug

    @classmethod
    async def open(cls, request: RunRequest) -> InstantRunSession:
        cls.requested.append(request.slug)
        return cls(request.slug)

    async def updates(self) -> AsyncIterator[tuple[RunUpdate, ...]]:
        await asyncio.sleep(0)
        judged = next(one for one in load_recorded_runs().news["broken"] if isinstance(one, RunFinished))
        yield (RunFinished(replace(judged.outcome, slug=self._slug)),)

    async def close(self) -> None:
        pass


async def wait_for_workers(app: FaultlineApp) -> None:
    """Wait for all workers except the session's event reader."""
    while pending := [worker for worker in app.workers if worker.name != "session"]:
        await asyncio.gather(*(worker.wait() for worker in pending), return_exceptions=True)


@pytest.mark.parametrize("seed", slow_except(range(6), [0, 1, 2]))
async def test_key_burst_runs_the_incident_selected_at_the_key_press(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    rng, last, disk_ready = random.Random(seed), IncidentRuns._read_last_runs, threading.Event()

    def blocking_last(runs: IncidentRuns, slug: str) -> dict[str, RunView]:
        disk_ready.wait()
        return last(runs, slug)

    monkeypatch.setattr(IncidentRuns, "_read_last_runs", blocking_last)
    monkeypatch.setattr(runs_module, "RunSession", InstantRunSession)
    monkeypatch.setattr(InstantRunSession, "requested", [])
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        ui_state(),
        dashboard_options=DashboardOptions([IncidentsMode(tmp_path, RunDefaults(scale=1.0))]),
    )
    async with app.run_test(size=(120, 36)) as pilot:
        for burst in range(3):
            InstantRunSession.requested.clear()
            disk_ready.clear()
            expected = ""
            for key in ("5", "down", "v") if not burst else rng.choices(KEYS, k=8):
                if key == "enter" and app.store.ui.screen == "run":
                    continue  # Enter opens the records overlay, which ignores these keys
                if key in "vbc" and app.store.ui.screen in ("incidents", "run"):
                    # Only the first request counts: no run starts while another is in progress.
                    expected = expected or app.store.ui.mode_state(IncidentState).slug
                with app._context():
                    app.keyboard.press(key, key if len(key) == 1 else "")
                assert app.store.mode_view(IncidentView).slug == app.store.ui.mode_state(IncidentState).slug
            disk_ready.set()
            await wait_for_workers(app)
            await painted(pilot)
            await wait_for_workers(app)  # painting may have opened another screen
            assert set(InstantRunSession.requested) == ({expected} if expected else set())
            if expected:
                app.context.controller_for_class(IncidentsMode).runs.select(expected)
                assert {
                    run.outcome.slug
                    for run in app.store.mode_view(IncidentView).runs.values()
                    if run.outcome is not None
                } == {expected}
                app.context.controller_for_class(IncidentsMode).runs.select(app.store.ui.mode_state(IncidentState).slug)
            if app.store.ui.screen == "run":
                assert app.store.ui.mode_state(IncidentState).slug in text_of(app, "title")
