"""Races between freezing a run and a process that stops itself at a failpoint."""

import asyncio
import signal
from pathlib import Path

import pytest

from cluster.clock import lab_clock
from cluster.clock.lab_clock import LabClockWriter
from cluster.processes.exits import describe_exit
from cluster.processes.owner import ShutdownResult
from cluster.processes.zygote import Continued, Report, Stopped
from scenarios.process_messages import FailpointFired
from scenarios.record_writer import LineFile
from scenarios.run import processes
from scenarios.run.processes import Processes


class Kernel:
    """A fake kernel with one process, which stops itself once it has reached its failpoint and is running."""

    def __init__(self) -> None:
        self.runs, self.at_failpoint = True, False
        self.names: frozenset[str] = frozenset()

    async def connect(self, hear, _lost) -> None:
        self._hear = hear

    def signal(self, name: str, signum: signal.Signals) -> None:
        if signum == signal.SIGSTOP and self.runs:
            self.runs = False
            self._hear(Stopped(name, 1))
        elif signum == signal.SIGCONT and not self.runs:
            self.runs = True
            self._hear(Continued(name, 1))
            self.reach_failpoint(name)

    def reach_failpoint(self, name: str) -> None:
        if self.runs and self.at_failpoint:
            self.at_failpoint = False
            self.signal(name, signal.SIGSTOP)

    async def shut_down(self, **_deadlines: float) -> ShutdownResult:
        return ShutdownResult(frozenset(), describe_exit(0))


class Run:
    """A freezable run with one process, `w1`, and the reports that the run received."""

    def __init__(self, place: Path, kernel: Kernel) -> None:
        self.kernel, self.heard = kernel, list[Report]()
        self.log = LineFile(place / "supervisor.jsonl")
        self.processes = Processes(place, place, self.log, lambda word: None, self.heard.append, lambda why: None)
        lab_clock.create_clock_page(str(place / "clock"))
        self.processes.use_clock(LabClockWriter(str(place / "clock")))

    async def settle(self) -> None:
        for _ in range(5):
            await asyncio.sleep(0)


@pytest.fixture
async def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    kernel = Kernel()
    monkeypatch.setattr(processes, "ProcessOwner", lambda *_: kernel)
    run = Run(tmp_path, kernel)
    await run.processes.open(1, None)  # type: ignore[arg-type]
    yield run
    await run.processes.close()
    run.log.close()


async def test_process_about_to_stop_itself_is_not_stopped_early(run: Run) -> None:
    run.kernel.at_failpoint = True
    run.processes.expect_self_stop("w1")
    run.processes.freeze(("w1",))
    assert run.kernel.runs
    run.processes.signal("w1", signal.SIGSTOP)  # the fault that the operator chose
    assert run.kernel.runs
    run.kernel.reach_failpoint("w1")
    await run.processes.wait_until_frozen()
    run.processes.resume(())
    await run.settle()
    assert (run.kernel.runs, run.heard) == (True, [])


async def test_process_frozen_just_before_its_failpoint_resumes_past_it(run: Run) -> None:
    run.kernel.at_failpoint = True
    run.processes.freeze(("w1",))
    assert not run.kernel.runs
    run.processes.expect_self_stop("w1")
    await run.processes.wait_until_frozen()
    run.processes.resume(())
    await run.settle()
    assert (run.kernel.runs, run.heard) == (True, [])
    run.kernel.signal("w1", signal.SIGSTOP)  # an external signal
    await run.settle()
    assert [type(report) for report in run.heard] == [Stopped]


async def test_process_that_sent_a_message_is_past_its_failpoint(run: Run) -> None:
    run.processes.freeze(("w1",))
    run.processes.expect_self_stop("w1")
    run.processes.resume(())
    await run.settle()
    run.processes.handle_message("w1", FailpointFired("w1", 0, ""))
    run.kernel.signal("w1", signal.SIGSTOP)
    await run.settle()
    assert (run.kernel.runs, [type(report) for report in run.heard]) == (False, [Stopped])
