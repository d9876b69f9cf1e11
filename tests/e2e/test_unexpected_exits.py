"""A headless run reports the name, cause and last output of a process that exits unexpectedly."""

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from cluster.lab.session.live import LiveSession
from cluster.telemetry.queries.roster import find_running_leader
from tests.cluster.lab.supervisor.labs import Listener, children_of, parent_of
from tests.e2e.cli_process import ROOT, environment, wait_for_run_dir

pytestmark = pytest.mark.processes


class HeldRun:
    """A headless run that keeps serving its clients until `finish` is called."""

    def __init__(self, process: subprocess.Popen[str], observer: Listener) -> None:
        self._process = process
        self.observer = observer

    async def kill_and_wait(self, pid: int, signum: signal.Signals) -> None:
        """Send a signal and wait until the lab reports the exit."""
        os.kill(pid, signum)
        await self.observer.until(lambda view: view.exits)

    async def release(self) -> tuple[int, Any, str]:
        """Let the run finish. Return its exit code, its report and standard error."""
        output, errors = await asyncio.to_thread(self._process.communicate, "continue\n")
        return self._process.returncode, json.loads(output), errors

    async def finish(self) -> tuple[int, Any, str]:
        """Like `release`, but return the report's only unexpected exit."""
        code, report, errors = await self.release()
        (entry,) = report["unexpected_exits"]
        return code, entry, errors


@asynccontextmanager
async def held(runtime: Path, *arguments: str) -> AsyncIterator[HeldRun]:
    process = subprocess.Popen(  # noqa: ASYNC220 - blocks briefly, and the deadlines are seconds
        [sys.executable, "-P", "-m", "tests.e2e.held_run", "-n", "3", *arguments],
        cwd=ROOT,
        env=environment(runtime),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    try:
        assert await asyncio.to_thread(process.stdout.readline) == "held\n"
        observer = Listener(
            await LiveSession.attach(await wait_for_run_dir(runtime / "faultline"), "eye", observer=True)
        )
        await observer.until(lambda view: view.ops and view.ops.ok)
        yield HeldRun(process, observer)
        await observer.session.close()
    finally:
        process.kill()
        process.communicate()


@pytest.mark.exhaustive
async def test_externally_killed_node_is_reported_without_failing_the_run(runtime: Path) -> None:
    async with held(runtime) as run:
        victim = find_running_leader(await run.observer.until(find_running_leader))
        assert victim is not None
        pid = run.observer.view.nodes[victim].pid
        await run.kill_and_wait(pid, signal.SIGKILL)
        code, entry, errors = await run.finish()
    assert (entry["process"], entry["pid"], entry["signal"], entry["exit_code"]) == (victim, pid, "SIGKILL", None)
    assert re.fullmatch(rf"faultline: {victim} exited at \d+\.\d s: SIGKILL from outside\n", errors)
    assert code == 0  # the other two nodes kept serving, and all checks completed


@pytest.mark.exhaustive
async def test_externally_killed_client_makes_the_run_inconclusive(runtime: Path) -> None:
    async with held(runtime) as run:
        nodes = run.observer.node_pids
        client = next(pid for pid in children_of(parent_of(nodes[0])) if pid not in nodes)
        await run.kill_and_wait(client, signal.SIGKILL)
        code, entry, errors = await run.finish()
    name = entry["process"]
    assert (entry["pid"], entry["signal"]) == (client, "SIGKILL")
    ended, inconclusive = errors.splitlines()
    assert re.fullmatch(rf"faultline: client {name} exited at \d+\.\d s: SIGKILL from outside", ended)
    assert re.match(rf"faultline: the run could not be fully checked: [\w ]+: client {name} exited", inconclusive)
    assert code == 3


@pytest.mark.exhaustive
async def test_node_internal_error_is_a_violation_with_its_last_output(runtime: Path) -> None:
    async with held(runtime) as run:
        await run.kill_and_wait(run.observer.view.nodes["n2"].pid, signal.SIGUSR1)
        why = run.observer.view.nodes["n2"].reason
        code, entry, errors = await run.finish()
    assert (entry["process"], entry["signal"], entry["exit_code"]) == ("n2", None, 1)
    assert entry["last_words"][-1] == "internal error: InvariantViolation: terms never fall: from 7 to 3"
    # The dashboard and the report use the same text.
    assert entry["how"] == why == f"exited with 1: {entry['last_words'][-1]}"
    assert re.fullmatch(rf"faultline: n2 exited at \d+\.\d s: {re.escape(why)}\n", errors)
    assert code == 1
