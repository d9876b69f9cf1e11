"""An interrupted sweep reports its completed seeds, writes its repro files and leaves no worker process."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from tests.e2e.cli_process import environment

pytestmark = [pytest.mark.processes]

INTERRUPTED = 130
ENVIRONMENT = 4
WITHIN_S = 45.0
ENDINGS = {
    "killed": (signal.SIGKILL,),
    "interrupted twice": (signal.SIGINT, signal.SIGINT),
}
# The tests act after the first progress line, so print one every half second instead of every ten seconds.
WITH_FAST_PROGRESS = """
from unittest.mock import patch
from tui.cli import main
with patch("tui.cli.debug.sweep_progress._LOG_INTERVAL_S", 0.5):
    main()
"""
ENDLESS_SWEEP = [sys.executable, "-P", "-c", WITH_FAST_PROGRESS, "sim", "--steps", "2000", "--seeds", "0..9999999"]


def _wait_for_progress(sweep: subprocess.Popen[str], failing: int = 0) -> None:
    """Read standard error up to a progress line with a completed seed and at least `failing` failing seeds."""
    assert sweep.stderr is not None
    for line in sweep.stderr:
        progress = re.match(r"[1-9]\d*/\d+ seeds, .* (\d+) failing", line)
        if progress and int(progress[1]) >= failing:
            return
        assert "Traceback" not in line, sweep.stderr.read()
    pytest.fail("the sweep ended without a progress line")


def _interrupted(runtime: Path, folder: Path, *arguments: str, failing: int = 0) -> tuple[int, dict[str, object], str]:
    """Start a sweep, wait for progress, then send SIGINT to its process group as a terminal does on Ctrl-C."""
    command = [*ENDLESS_SWEEP, "--json", "--stop", "0", *arguments]
    pipe = subprocess.PIPE
    with subprocess.Popen(
        command, cwd=folder, env=environment(runtime), stdout=pipe, stderr=pipe, text=True, start_new_session=True
    ) as sweep:
        _wait_for_progress(sweep, failing)
        workers = psutil.Process(sweep.pid).children(recursive=True)
        os.killpg(sweep.pid, signal.SIGINT)
        out, err = sweep.communicate(timeout=WITHIN_S)
    _, alive = psutil.wait_procs(workers, timeout=WITHIN_S)
    assert not alive
    return sweep.returncode, json.loads(out), err


@pytest.mark.exhaustive
@pytest.mark.parametrize("jobs", [pytest.param("1", marks=pytest.mark.slow), "2"])
def test_interrupted_sweep_reports_completed_seeds(runtime: Path, tmp_path: Path, jobs: str) -> None:
    code, report, err = _interrupted(runtime, tmp_path, "--jobs", jobs)
    assert code == INTERRUPTED
    assert report["interrupted"] is True
    assert report["verdict"] == "unknown"
    assert isinstance(report["seeds"], int)
    assert report["seeds"] > 0
    assert err.splitlines()[-1].startswith(f"faultline: interrupted after {report['seeds']:,} of 10,000,000 seeds")
    assert "Traceback" not in err


@pytest.mark.exhaustive
def test_interrupted_sweep_writes_repro_files(runtime: Path, tmp_path: Path) -> None:
    code, report, _ = _interrupted(runtime, tmp_path, "--break", "apply_before_commit", failing=2)
    assert code == INTERRUPTED
    assert report["verdict"] == "violated"
    found = report["violations"]
    assert isinstance(found, list)
    assert len(found) > 1
    assert all((tmp_path / violation["repro"]).is_file() for violation in found)


@pytest.mark.exhaustive
@pytest.mark.parametrize("ending", ENDINGS)
def test_no_worker_outlives_the_sweep(runtime: Path, tmp_path: Path, ending: str) -> None:
    command = [*ENDLESS_SWEEP, "--jobs", "2"]
    with subprocess.Popen(
        command,
        cwd=tmp_path,
        env=environment(runtime),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as sweep:
        assert sweep.stderr is not None
        _wait_for_progress(sweep)
        workers = psutil.Process(sweep.pid).children(recursive=True)
        assert len(workers) >= 2
        first, *more = ENDINGS[ending]
        sweep.send_signal(first)
        for another in more:
            # After this line, the sweep only has to stop its workers.
            assert any(line.startswith("faultline: interrupted") for line in sweep.stderr)
            sweep.send_signal(another)
        _, alive = psutil.wait_procs(workers, timeout=WITHIN_S)
        for worker in alive:
            worker.kill()
        assert not alive


@pytest.mark.exhaustive
def test_killed_worker_is_an_environment_error(runtime: Path, tmp_path: Path) -> None:
    command = [*ENDLESS_SWEEP, "--json", "--jobs", "2"]
    pipe = subprocess.PIPE
    with subprocess.Popen(
        command, cwd=tmp_path, env=environment(runtime), stdout=pipe, stderr=pipe, text=True
    ) as sweep:
        assert sweep.stderr is not None
        _wait_for_progress(sweep)
        workers = [one for one in psutil.Process(sweep.pid).children() if "--multiprocessing-fork" in one.cmdline()]
        workers[0].kill()
        out, err = sweep.communicate(timeout=WITHIN_S)
    report = json.loads(out)
    assert sweep.returncode == ENVIRONMENT
    assert report["interrupted"] is True
    assert report["seeds"] > 0
    assert err.splitlines()[-1].startswith(
        "faultline: a worker process was killed by an external signal: interrupted after"
    )
    assert "Traceback" not in err
    _, alive = psutil.wait_procs(workers, timeout=WITHIN_S)
    assert not alive
