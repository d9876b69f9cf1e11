"""Keys that come faster than the disk answers: what is run is the incident that stood under the cursor when the key went down."""

from __future__ import annotations

import asyncio
import random
import threading
from collections.abc import AsyncIterator
from pathlib import Path
from typing import ClassVar

import pytest
from msgspec.structs import replace

from scenarios.watch.messages import Judged, News
from scenarios.watch.request import RunRequest
from scenarios.watch.run_view import RunView
from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.golden.kept_runs import kept
from tests.tui.running_app import painted, text_of
from tests.tui.sample_raft_gossip import healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.incidents import runs as runs_module
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.runs import IncidentRuns, Settings
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView

KEYS = ("down", "down", "down", "up", "enter", "escape", "5", "v", "b", "c")


class Judge:
    """A seat at a run that is over at once, with a verdict on the incident that was asked for."""

    asked: ClassVar[list[str]] = []

    def __init__(self, slug: str) -> None:
        self._slug = slug

    @classmethod
    async def open(cls, request: RunRequest) -> Judge:
        cls.asked.append(request.slug)
        return cls(request.slug)

    async def news(self) -> AsyncIterator[tuple[News, ...]]:
        await asyncio.sleep(0)
        judged = next(one for one in kept().news["broken"] if isinstance(one, Judged))
        yield (Judged(replace(judged.outcome, slug=self._slug)),)

    async def close(self) -> None:
        """Nothing is behind it."""


async def at_rest(app: FaultlineApp) -> None:
    """Until nothing is read, run or brought up any more."""
    while at_work := [worker for worker in app.workers if worker.name != "session"]:
        await asyncio.gather(*(worker.wait() for worker in at_work), return_exceptions=True)


@pytest.mark.parametrize("seed", range(6))
async def test_a_burst_runs_what_the_cursor_stood_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    rng, last, answers = random.Random(seed), IncidentRuns._last, threading.Event()

    def slowly(runs: IncidentRuns, slug: str) -> dict[str, RunView]:
        answers.wait()
        return last(runs, slug)

    monkeypatch.setattr(IncidentRuns, "_last", slowly)
    monkeypatch.setattr(runs_module, "RunSession", Judge)
    monkeypatch.setattr(Judge, "asked", [])
    app = FaultlineApp(
        FakeSession(), healthy(), ui_state(), staging=DashboardOptions([IncidentsMode(tmp_path, Settings(scale=1.0))])
    )
    async with app.run_test(size=(120, 36)) as pilot:
        for burst in range(3):
            Judge.asked.clear()
            answers.clear()
            meant = ""
            for key in ("5", "down", "v") if not burst else rng.choices(KEYS, k=8):
                if key == "enter" and app.store.ui.screen == "run":
                    continue  # it opens records, over which these keys mean nothing
                if key in "vbc" and app.store.ui.screen in ("incidents", "run"):
                    meant = meant or app.store.ui.of(IncidentState).slug  # while one runs no other is begun
                with app._context():
                    app.keyboard.press(key, key if len(key) == 1 else "")
                assert app.store.get(IncidentView).slug == app.store.ui.of(IncidentState).slug
            answers.set()
            await at_rest(app)
            await painted(pilot)
            await at_rest(app)  # a frame may have brought up another screen
            assert set(Judge.asked) == ({meant} if meant else set())
            if meant:
                app.context.controller(IncidentsMode).runs.turn_to(meant)
                assert {
                    run.outcome.slug for run in app.store.get(IncidentView).runs.values() if run.outcome is not None
                } == {meant}
                app.context.controller(IncidentsMode).runs.turn_to(app.store.ui.of(IncidentState).slug)
            if app.store.ui.screen == "run":
                assert app.store.ui.of(IncidentState).slug in text_of(app, "title")
