"""Watching and controlling a run from another process: records, setting changes, manual faults and cleanup."""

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
from scenarios.catalog import load_incident
from scenarios.records import Records
from scenarios.verdict.verdicts import last_runs, verify
from scenarios.watch.client import LostRun, RunSession
from scenarios.watch.description import load_updates
from scenarios.watch.messages import START_WORKLOAD, Clock
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from scenarios.watch.window import describe_window_position
from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of, zygote_of
from tests.scenarios.faultline_runs import ROOT

pytestmark = pytest.mark.processes

SLUG = "stale-lock-holder"


async def open_run(runs: Path, *settings: str) -> RunSession:
    return await RunSession.open(RunRequest(SLUG, RunOptions("broken", settings, seed=5), str(runs)))


async def watch(
    session: RunSession, until: Callable[[RunView], object] = lambda run: run.outcome, run: RunView | None = None
) -> RunView:
    """Fold events into the view until `until` holds, and return the view."""
    run = run or RunView()
    async for batch in session.updates():
        run = apply_updates(run, batch)
        if until(run):
            break
    return run


def w1_is_paused(run: RunView) -> bool:
    return run.processes["w1"].state == "paused"


def processes_are_up(run: RunView) -> bool:
    """Return whether all processes that start with the run are up."""
    assert run.description is not None
    return all(
        run.processes[member.name].state == "up" for member in run.description.processes if not member.starts_on_event
    )


async def start_after(
    runs: Path, command: str, *, without: tuple[str, ...] = ("faults",)
) -> tuple[RunSession, RunView]:
    """Start a run whose workload begins only after `command` has been accepted."""
    options = RunOptions("broken", seed=5, without=without, waits_for_go=True)
    session = await RunSession.open(RunRequest(SLUG, options, str(runs)))
    run = await watch(session, lambda run: run.phase == "waiting" and processes_are_up(run))
    session.submit(command)
    run = await watch(session, lambda run: run.last_response, run)
    assert run.last_response is not None
    assert run.last_response.ok, run.last_response
    session.submit(START_WORKLOAD)
    return session, run


async def start_and_keep_w1_paused(runs: Path) -> tuple[RunSession, RunView]:
    """Return a run that does not finish before its time limit, because w1 stays paused."""
    session, run = await start_after(runs, "arm pay.before_charge@w1 pause 60s")
    return session, await watch(session, w1_is_paused, run)


@pytest.mark.exhaustive
async def test_live_view_matches_the_records_and_the_stored_verdict(tmp_path: Path) -> None:
    session = await open_run(tmp_path)
    run = await watch(session)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.violations.count) == ("FAIL", 10)
    assert {row: cells[3].value for row, cells in run.rows.items()} == dict.fromkeys(run.rows, 2)
    assert len(run.rows) == 10
    assert [describe_window_position(run, fault) for fault in run.faults] == ["inside the window"]
    assert verify(session.run_dir).verdict == "FAIL"
    # The run loaded from its files is the same, except for the time and what its processes did after the last message.
    again = apply_updates(RunView(), load_updates(load_incident(SLUG).spec, session.run_dir))
    assert (again.rows, again.counters, again.record_counts, again.faults) == (
        run.rows,
        run.counters,
        run.record_counts,
        run.faults,
    )
    assert again.outcome == run.outcome


@pytest.mark.exhaustive
async def test_waiting_run_starts_on_go(tmp_path: Path) -> None:
    session = await RunSession.open(RunRequest(SLUG, RunOptions("broken", seed=5, waits_for_go=True), str(tmp_path)))
    run = await watch(session, lambda run: run.phase == "waiting" and processes_are_up(run))
    assert not run.workload_start_ns
    session.submit(START_WORKLOAD)
    run = await watch(session, run=run)
    await session.close()
    assert run.workload_start_ns
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.violations.count) == ("FAIL", 10)


@pytest.mark.exhaustive
async def test_waiting_run_ends_when_its_client_detaches(tmp_path: Path) -> None:
    session = await RunSession.open(RunRequest(SLUG, RunOptions("broken", seed=5, waits_for_go=True), str(tmp_path)))
    await watch(session, lambda run: run.phase == "waiting")
    await session.close()
    with pytest.raises(ProcessLookupError):
        os.kill(session.pid, 0)


@pytest.mark.exhaustive
async def test_manually_armed_failpoint_stops_its_process_there(tmp_path: Path) -> None:
    """The planned fault, injected manually without waiting for the window, works and marks the run as changed."""
    session, run = await start_after(tmp_path, "arm pay.before_charge@w1 pause 2.5s")
    assert run.last_response is not None
    assert run.last_response.text.startswith("armed: ")
    assert all(value in run.last_response.text for value in ("w1", "pay.before_charge", "SIGSTOP", "2.5s"))
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert run.outcome.manual_action_log == ("pause w1",)
    assert run.outcome.error == ""
    records = Records(Path(run.outcome.run_dir))
    (landed,) = [line["mono_ns"] for line in records.fault_log() if line["phase"] == "landed"]
    said = [line["mono_ns"] for line in records.trace("w1", "pay.before_charge") if line["mono_ns"] <= landed]
    # The process traced the failpoint, and nothing else before the pause took effect.
    assert not [line for line in records.trace("w1") if said[-1] < line["mono_ns"] <= landed]


@pytest.mark.exhaustive
async def test_manually_dropped_responses_are_retried(tmp_path: Path) -> None:
    """Alongside the planned faults: clients whose responses were lost retry after three times the scale-1 timeout."""
    asked = RunOptions("broken", (), seed=5, scale=3.0)
    session = await RunSession.open(RunRequest("retry-double-charge", asked, str(tmp_path)))
    await watch(session, lambda run: run.phase == "running")
    session.submit("drop-response checkout > payd 2")
    run = await watch(session)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.manual_action_log) == ("FAIL", ("drop_response checkout > payd",))
    assert [(fault.fault_type, fault.hits, bool(fault.ended_ns)) for fault in run.faults if fault.step < 0] == [
        ("drop_response", 2, True)
    ]


@pytest.mark.exhaustive
async def test_setting_changed_in_time_fixes_the_run_and_is_recorded(tmp_path: Path) -> None:
    session, run = await start_after(tmp_path, "set fencing on", without=())
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.manual_action_log) == ("PASS", ("set fencing=on",))
    assert run.counters[1].value == 10
    run_dir = Path(run.outcome.run_dir)
    assert run_dir.name == f"{session.run_dir.name}-changed"
    assert verify(run_dir).verdict == "PASS"
    assert last_runs(tmp_path, SLUG) == {}  # a changed run does not count for its variant


@pytest.mark.exhaustive
async def test_manual_pause_inside_the_window_matches_the_planned_fault(tmp_path: Path) -> None:
    """The window lasts as long as the fraud check, so pausing that service keeps it open."""
    session, run = await start_after(tmp_path, "pause fraud 60s")
    run = await watch(session, lambda run: run.window_opens_ns and run.processes["fraud"].state == "paused", run)
    session.submit("pause w1 2500ms")
    session.submit("resume fraud")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert [(fault.fault_type, fault.target, describe_window_position(run, fault)) for fault in run.faults] == [
        ("pause", "fraud", ""),
        ("pause", "w1", "inside the window"),
    ]
    assert (run.outcome.verdict, run.outcome.violations.count) == ("FAIL", 10)


@pytest.mark.exhaustive
async def test_invalid_commands_are_rejected_and_the_run_continues(tmp_path: Path) -> None:
    session, run = await start_and_keep_w1_paused(tmp_path)
    for text in ("pause nobody", "set lock redlock5", "transfer w1", "restart payd"):
        request = session.submit(text)
        run = await watch(
            session, lambda run, request=request: run.last_response and run.last_response.request == request, run
        )
        assert run.last_response is not None
        assert not run.last_response.ok, run.last_response
    await session.close()


@pytest.mark.exhaustive
async def test_crashed_proxy_restarts(tmp_path: Path) -> None:
    session = await RunSession.open(RunRequest("retry-double-charge", RunOptions("canonical", seed=5), str(tmp_path)))
    run = await watch(session, lambda run: run.phase == "running")
    session.submit("crash x1 200ms")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.error, run.outcome.manual_action_log) == ("", ("kill x1",))
    assert run.processes["x1"].start_count == 2


@pytest.mark.exhaustive
async def test_workers_survive_a_server_crash(tmp_path: Path) -> None:
    """The locks are lost with Redis, so the other worker does not have to wait for them to expire."""
    session = await open_run(tmp_path)
    run = await watch(session, w1_is_paused)
    session.submit("crash redis fraud 300ms")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.error, {*run.outcome.manual_action_log}) == ("", {"kill redis", "kill fraud"})  # both at once
    assert run.outcome.violations.count == 10


@pytest.mark.exhaustive
async def test_externally_stopped_process_is_recorded_in_the_verdict(tmp_path: Path) -> None:
    session = await open_run(tmp_path)
    run = await watch(session, w1_is_paused)
    redis = run.processes["redis"].pid
    os.kill(redis, signal.SIGSTOP)
    run = await watch(session, lambda run: run.processes["redis"].state == "paused", run)
    os.kill(redis, signal.SIGCONT)
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert run.outcome.manual_action_log == ("pause redis",)
    assert run.outcome.run_dir.endswith("-broken-changed")
    assert [(fault.target, bool(fault.ended_ns)) for fault in run.faults if fault.step < 0] == [("redis", True)]


@pytest.mark.slow
async def test_command_during_shutdown_is_rejected(tmp_path: Path) -> None:
    """The stopped zygote delays the shutdown, during which no fault can begin or end."""
    session = await open_run(tmp_path)
    run = await watch(session, w1_is_paused)
    session.submit("crash w2 3s")
    run = await watch(session, lambda run: run.processes["w2"].state == "gone", run)
    os.kill(zygote_of(session.pid), signal.SIGSTOP)
    run = await watch(session, lambda run: run.phase == "ending", run)
    session.submit("pause w1")
    run = await watch(session, run=run)
    await session.close()
    assert run.last_response is not None
    assert (run.last_response.ok, run.last_response.text) == (False, "the run has finished")
    assert run.outcome is not None
    assert run.outcome.error == "a process did not exit at the end of the run"


async def test_invalid_setting_is_rejected_before_the_run_starts(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="expected one of off, on"):
        await open_run(tmp_path, "fencing=maybe")


async def test_detaching_ends_the_run(tmp_path: Path) -> None:
    session, _ = await start_and_keep_w1_paused(tmp_path)
    with closing(
        ProcessWatcher([session.pid, *children_of(session.pid), *children_of(zygote_of(session.pid))])
    ) as family:
        await session.close()
        assert family.still_there() == []
    assert not (session.run_dir / "verdict.json").exists()


async def test_killed_runner_is_reported(tmp_path: Path) -> None:
    session, run = await start_and_keep_w1_paused(tmp_path)
    os.kill(session.pid, signal.SIGKILL)
    with pytest.raises(LostRun, match="the run ended without a verdict"):
        await watch(session, run=run)
    await session.close()


def test_killed_ui_process_leaves_nothing_behind(tmp_path: Path) -> None:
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
        with closing(ProcessWatcher([runner, *children_of(runner), *children_of(zygote_of(runner))])) as family:
            front.send_signal(signal.SIGKILL)
            assert family.still_there() == []


@pytest.mark.exhaustive
async def test_clock_advances_while_no_records_are_written(tmp_path: Path) -> None:
    session, _ = await start_and_keep_w1_paused(tmp_path)
    clocks: list[int] = []
    async for batch in session.updates():
        clocks += [one.mono_ns for one in batch if isinstance(one, Clock)]
        if len(clocks) > 4:
            break
    await session.close()
    assert clocks == sorted(clocks)
    assert len({*clocks}) > 1


@pytest.mark.exhaustive
async def test_runs_can_be_opened_concurrently(tmp_path: Path) -> None:
    async with asyncio.TaskGroup() as tasks:
        both = [tasks.create_task(open_run(tmp_path, f"fencing={value}")) for value in ("off", "on")]
    runs = [await watch(task.result()) for task in both]
    for task in both:
        await task.result().close()
    assert [run.outcome.verdict for run in runs if run.outcome] == ["FAIL", "PASS"]
