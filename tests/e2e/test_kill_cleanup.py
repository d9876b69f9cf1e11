"""Killing the CLI, supervisor or zygote leaves nothing behind, even with a paused node and a partition.

`faultline bench lifecycle` measures how long the cleanup takes.
"""

import os
import signal

import pytest

from tests.e2e.cli_process import HeadlessRun, faulty_headless_run
from tests.marks import slow_except

pytestmark = pytest.mark.processes


async def _kill(run: HeadlessRun, victim: str, signum: signal.Signals = signal.SIGKILL) -> None:
    os.kill({"front": run.pid, "supervisor": run.supervisor, "zygote": run.zygote}[victim], signum)
    await run.assert_no_leftovers()


@pytest.mark.parametrize(
    "victim",
    [
        pytest.param("front", marks=pytest.mark.smoke),
        # `test_cli_reports_which_process_died` also kills these two.
        pytest.param("supervisor", marks=pytest.mark.slow),
        pytest.param("zygote", marks=pytest.mark.slow),
    ],
)
async def test_nothing_outlives_sigkill(victim: str) -> None:
    async with faulty_headless_run() as run:
        await _kill(run, victim)


@pytest.mark.exhaustive
@pytest.mark.parametrize("signum", slow_except([signal.SIGTERM, signal.SIGINT, signal.SIGHUP], [signal.SIGINT]))
async def test_signal_stops_the_lab_and_prints_the_report(signum: signal.Signals) -> None:
    async with faulty_headless_run("--json") as run:
        await _kill(run, "front", signum)
        assert run.process.stdout is not None
        assert b'"clean_exit": true' in run.process.stdout.read()
        assert run.process.returncode == 130


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("victim", "line"),
    [
        ("supervisor", "the supervisor terminated"),
        ("zygote", "the lab ended early: the zygote process exited"),
    ],
)
async def test_cli_reports_which_process_died(victim: str, line: str) -> None:
    async with faulty_headless_run("--json") as run:
        await _kill(run, victim)
        assert run.process.stderr is not None
        errors = run.process.stderr.read().decode()
        assert line in errors
        assert "Traceback" not in errors
        assert run.process.returncode == 4
