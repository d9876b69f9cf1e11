"""Playback of a recorded pair in the demo."""

import asyncio
from pathlib import Path

import pytest

from scenarios.records import RecordsDamaged
from tests.tui.golden.recorded_runs import initial_incident_view, load_recorded_runs
from tui.modes.demo.playback import PairPlayback
from tui.modes.incidents.view import IncidentView

PAIR = (Path("broken"), Path("canonical"))
FAST = 0.05


class Front:
    def __init__(self) -> None:
        self.view = initial_incident_view()
        self.told: list[IncidentView] = []
        self._bell = asyncio.Event()

    def publish(self, view: IncidentView) -> None:
        self.view = view
        self.told.append(view)
        self._bell.set()

    async def until_told(self) -> None:
        self._bell.clear()
        await self._bell.wait()


@pytest.fixture
def front(monkeypatch: pytest.MonkeyPatch) -> Front:
    monkeypatch.setattr(
        "tui.modes.demo.playback.load_updates", lambda _card, run_dir: load_recorded_runs().news[run_dir.name]
    )
    return Front()


async def test_each_side_starts_at_its_step_and_ends_with_its_verdict(front: Front) -> None:
    playback = PairPlayback(front)
    playing = asyncio.create_task(playback.play(load_recorded_runs().slug, PAIR, time_scale=FAST))
    await front.until_told()
    assert {run.phase for run in front.view.runs.values()} == {"waiting"}
    assert not any(run.workload_start_ns for run in front.view.runs.values())
    playback.start_variant("broken")
    while front.view.runs["broken"].outcome is None:
        await front.until_told()
    assert front.view.runs["canonical"].phase == "waiting"
    playback.start_variant("canonical")
    await playing
    assert [run.outcome.verdict for run in front.view.runs.values() if run.outcome is not None] == ["FAIL", "PASS"]
    assert front.view.differences is not None
    assert all(front.view.is_from_earlier_session(side) for side in front.view.runs)
    assert len({view.runs["broken"].now_ns for view in front.told}) > 2


async def test_presented_side_is_complete_immediately(front: Front) -> None:
    playback = PairPlayback(front)
    playing = asyncio.create_task(playback.play(load_recorded_runs().slug, PAIR, completed_variants=("broken",)))
    while not any(run.outcome for run in front.view.runs.values()):
        await front.until_told()
    assert front.view.runs["canonical"].phase == "waiting"
    playback.stop()
    await playing


async def test_paused_playback_resumes_at_the_same_position(front: Front) -> None:
    playback = PairPlayback(front)
    playing = asyncio.create_task(playback.play(load_recorded_runs().slug, PAIR, time_scale=FAST))
    playback.start_variant("broken")
    while not (front.view.runs and front.view.runs["broken"].workload_start_ns):
        await front.until_told()
    playback.set_frozen(frozen=True)
    await front.until_told()
    stood_ns = front.view.runs["broken"].now_ns
    for _ in range(5):
        await front.until_told()
    assert front.view.runs["broken"].now_ns == stood_ns
    playback.set_frozen(frozen=False)
    while front.view.runs["broken"].outcome is None:
        await front.until_told()
    playback.stop()
    await playing


async def test_unreadable_recording_raises(front: Front, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    with pytest.raises(RecordsDamaged, match="is missing"):
        await PairPlayback(front).play(load_recorded_runs().slug, PAIR)
