"""Watching and controlling a run from another process: records, setting changes, manual faults and cleanup."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import load
from scenarios.records import Records
from scenarios.verdict.judging import last_runs, verify
from scenarios.watch.client import LostRun, RunSession
from scenarios.watch.fold import fold_all
from scenarios.watch.messages import GO, Clock
from scenarios.watch.opening import told_of
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView, position_to_window
from tests.cluster.supervisor.labs import Watched, children_of, zygote_of
from tests.scenarios.faultline_runs import ROOT

pytestmark = [pytest.mark.processes, pytest.mark.timeout(120)]

SLUG = "stale-lock-holder"


async def opened(runs: Path, *settings: str, without: tuple[str, ...] = ()) -> RunSession:
    return await RunSession.open(RunRequest(SLUG, RunOptions("broken", settings, seed=5, without=without), str(runs)))


async def watch(
    session: RunSession, until: Callable[[RunView], object] = lambda run: run.outcome, run: RunView | None = None
) -> RunView:
    """The run at the first moment at which `until` holds."""
    run = run or RunView()
    async for batch in session.news():
        run = fold_all(run, batch)
        if until(run):
            break
    return run


def standing_still(run: RunView) -> bool:
    return run.processes["w1"].state == "paused"


def standing_ready(run: RunView) -> bool:
    """Everything that begins with the run is up."""
    assert run.opened is not None
    return all(run.processes[member.name].state == "up" for member in run.opened.processes if not member.late)


async def test_a_seat_sees_what_the_records_hold_and_the_verdict_is_the_files(tmp_path: Path) -> None:
    session = await opened(tmp_path)
    run = await watch(session)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.violations.count) == ("FAIL", 10)
    assert {row: cells[3].value for row, cells in run.rows.items()} == dict.fromkeys(run.rows, 2)
    assert len(run.rows) == 10
    assert [position_to_window(run, fault) for fault in run.faults] == ["inside the window"]
    assert verify(session.run_dir).verdict == "FAIL"
    # The run loaded from its files is the same, except for the time and what its processes did after the last message.
    again = fold_all(RunView(), told_of(load(SLUG).card, session.run_dir))
    assert (again.rows, again.counters, again.counts, again.faults) == (run.rows, run.counters, run.counts, run.faults)
    assert again.outcome == run.outcome


async def test_a_run_that_waits_begins_when_it_is_told(tmp_path: Path) -> None:
    session = await RunSession.open(RunRequest(SLUG, RunOptions("broken", seed=5, waits=True), str(tmp_path)))
    run = await watch(session, lambda run: run.phase == "waiting" and standing_ready(run))
    assert not run.went_ns
    session.ask(GO)
    run = await watch(session, run=run)
    await session.close()
    assert run.went_ns
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.violations.count) == ("FAIL", 10)


async def test_a_run_that_waits_ends_with_its_seat(tmp_path: Path) -> None:
    session = await RunSession.open(RunRequest(SLUG, RunOptions("broken", seed=5, waits=True), str(tmp_path)))
    await watch(session, lambda run: run.phase == "waiting")
    await session.close()
    with pytest.raises(ProcessLookupError):
        os.kill(session.pid, 0)


async def test_a_failpoint_armed_by_hand_stops_its_process_on_that_line(tmp_path: Path) -> None:
    """The planned fault, injected manually without waiting for the window, works and marks the run as changed."""
    session = await opened(tmp_path, without=("faults",))
    await watch(session, lambda run: run.phase == "running")
    session.ask("arm pay.before_charge@w1 pause 2.5s")
    run = await watch(session, lambda run: run.answer)
    assert run.answer is not None
    assert run.answer.text.startswith("armed: ")
    assert all(value in run.answer.text for value in ("w1", "pay.before_charge", "SIGSTOP", "2.5s"))
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert run.outcome.by_hand == ("pause w1",)
    assert run.outcome.why == ""
    records = Records(Path(run.outcome.run_dir))
    (landed,) = [line["mono_ns"] for line in records.faults() if line["phase"] == "landed"]
    said = [line["mono_ns"] for line in records.trace("w1", "pay.before_charge") if line["mono_ns"] <= landed]
    # It said so on that line, and nothing after it until it was let go on.
    assert not [line for line in records.trace("w1") if said[-1] < line["mono_ns"] <= landed]


async def test_answers_dropped_by_hand_are_asked_for_again(tmp_path: Path) -> None:
    """Alongside the planned faults: clients whose responses were lost retry after three times the scale-1 timeout."""
    asked = RunOptions("broken", (), seed=5, scale=3.0)
    session = await RunSession.open(RunRequest("retry-double-charge", asked, str(tmp_path)))
    await watch(session, lambda run: run.phase == "running")
    session.ask("drop-response checkout > payd 2")
    run = await watch(session)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.by_hand) == ("FAIL", ("drop_response checkout > payd",))
    assert [(fault.do, fault.hits, bool(fault.ended_ns)) for fault in run.faults if fault.step < 0] == [
        ("drop_response", 2, True)
    ]


async def test_a_toggle_flipped_in_time_cures_and_the_run_says_so(tmp_path: Path) -> None:
    session = await opened(tmp_path)
    run = await watch(session, standing_still)
    session.ask("set fencing on")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.by_hand) == ("PASS", ("set fencing=on",))
    assert run.counters[1].value == 10
    run_dir = Path(run.outcome.run_dir)
    assert run_dir.name == f"{session.run_dir.name}-changed"
    assert verify(run_dir).verdict == "PASS"
    assert last_runs(tmp_path, SLUG) == {}  # it is no run of the variant any more


async def test_a_pause_by_hand_inside_the_window_does_what_the_cards_fault_does(tmp_path: Path) -> None:
    session = await opened(tmp_path, without=("faults",))
    run = await watch(session, lambda run: run.opens)
    session.ask("pause w1 2500ms")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert [(fault.do, fault.target, position_to_window(run, fault)) for fault in run.faults] == [
        ("pause", "w1", "inside the window")
    ]
    assert (run.outcome.verdict, run.outcome.violations.count) == ("FAIL", 10)


async def test_what_cannot_be_done_is_answered_and_ends_nothing(tmp_path: Path) -> None:
    session = await opened(tmp_path)
    run = await watch(session, lambda run: run.went_ns)
    for text in ("pause nobody", "set lock redlock5", "transfer w1", "restart payd"):
        request = session.ask(text)
        run = await watch(session, lambda run, request=request: run.answer and run.answer.request == request, run)
        assert run.answer is not None
        assert not run.answer.ok, run.answer
    await session.close()


async def test_a_proxy_that_was_crashed_comes_back(tmp_path: Path) -> None:
    session = await RunSession.open(RunRequest("retry-double-charge", RunOptions("canonical", seed=5), str(tmp_path)))
    run = await watch(session, lambda run: run.phase == "running")
    session.ask("crash x1 200ms")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.why, run.outcome.by_hand) == ("", ("kill x1",))
    assert run.processes["x1"].lives == 2


async def test_workers_outlive_the_servers_that_are_crashed_under_them(tmp_path: Path) -> None:
    """The locks are gone with Redis, and the other worker need not even wait for their end."""
    session = await opened(tmp_path)
    run = await watch(session, standing_still)
    session.ask("crash redis fraud 300ms")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.why, {*run.outcome.by_hand}) == ("", {"kill redis", "kill fraud"})  # both at once
    assert run.outcome.violations.count == 10


async def test_a_process_that_was_stopped_from_outside_is_in_the_verdict(tmp_path: Path) -> None:
    session = await opened(tmp_path)
    run = await watch(session, standing_still)
    redis = run.processes["redis"].pid
    os.kill(redis, signal.SIGSTOP)
    run = await watch(session, lambda run: run.processes["redis"].state == "paused", run)
    os.kill(redis, signal.SIGCONT)
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert run.outcome.by_hand == ("pause redis",)
    assert run.outcome.run_dir.endswith("-broken-changed")
    assert [(fault.target, bool(fault.ended_ns)) for fault in run.faults if fault.step < 0] == [("redis", True)]


@pytest.mark.slow
async def test_what_is_asked_of_a_run_that_is_over_is_answered(tmp_path: Path) -> None:
    """It takes its time to end, since its zygote stands still, and nothing is begun or undone in it any more."""
    session = await opened(tmp_path)
    run = await watch(session, standing_still)
    session.ask("crash w2 3s")
    run = await watch(session, lambda run: run.processes["w2"].state == "gone", run)
    os.kill(zygote_of(session.pid), signal.SIGSTOP)
    run = await watch(session, lambda run: run.phase == "ending", run)
    session.ask("pause w1")
    run = await watch(session, run=run)
    await session.close()
    assert run.answer is not None
    assert (run.answer.ok, run.answer.text) == (False, "the run has finished")
    assert run.outcome is not None
    assert run.outcome.why == "a process did not exit at the end of the run"


async def test_what_cannot_be_asked_is_refused_before_it_begins(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="expected one of off, on"):
        await opened(tmp_path, "fencing=maybe")


async def test_leaving_the_seat_ends_the_run(tmp_path: Path) -> None:
    session = await opened(tmp_path)
    await watch(session, standing_still)
    with closing(Watched([session.pid, *children_of(session.pid), *children_of(zygote_of(session.pid))])) as family:
        await session.close()
        assert family.still_there() == []
    assert not (session.run_dir / "verdict.json").exists()


async def test_a_runner_that_is_killed_is_told(tmp_path: Path) -> None:
    session = await opened(tmp_path)
    run = await watch(session, standing_still)
    os.kill(session.pid, signal.SIGKILL)
    with pytest.raises(LostRun, match="the run ended without a verdict"):
        await watch(session, run=run)
    await session.close()


def test_a_front_that_is_killed_leaves_nothing(tmp_path: Path) -> None:
    front = subprocess.Popen(
        [sys.executable, "-P", "-m", "tests.scenarios.watch.front", str(tmp_path)],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        text=True,
    )
    assert front.stdout is not None
    with front, closing(front.stdout) as said:
        runner = int(said.readline())
        with closing(Watched([runner, *children_of(runner), *children_of(zygote_of(runner))])) as family:
            front.send_signal(signal.SIGKILL)
            assert family.still_there() == []


async def test_the_clock_goes_on_when_nothing_is_written(tmp_path: Path) -> None:
    session = await opened(tmp_path)
    await watch(session, standing_still)
    clocks: list[int] = []
    async for batch in session.news():
        clocks += [one.mono_ns for one in batch if isinstance(one, Clock)]
        if len(clocks) > 4:
            break
    await session.close()
    assert clocks == sorted(clocks)
    assert len({*clocks}) > 1


async def test_many_runs_can_be_opened_at_once(tmp_path: Path) -> None:
    async with asyncio.TaskGroup() as tasks:
        both = [tasks.create_task(opened(tmp_path, f"fencing={value}")) for value in ("off", "on")]
    runs = [await watch(task.result()) for task in both]
    for task in both:
        await task.result().close()
    assert [run.outcome.verdict for run in runs if run.outcome] == ["FAIL", "PASS"]
