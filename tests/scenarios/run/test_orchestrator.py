"""A process killed by a fault restarts with its data on disk, and the run continues."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from scenarios.records import Records
from tests.scenarios.faultline_runs import ROOT


@pytest.mark.exhaustive
@pytest.mark.processes
def test_killed_worker_restarts_and_finishes(tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-P", "-m", "tests.scenarios.killed_worker", str(tmp_path)],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    records = Records(Path(done.stdout))
    lives = [
        line for line in records.supervisor_log() if line["process"] == "w1" and line["event"] in ("started", "exited")
    ]
    assert [line["event"] for line in lives[:3]] == ["started", "exited", "started"]
    assert lives[1]["status"] == -signal.SIGKILL
    assert lives[0]["pid"] != lives[2]["pid"]
    assert [(line["do"], line["phase"]) for line in records.fault_log()] == [("kill", "landed"), ("kill", "ended")]
    # The killed worker's locks expired, and every order was charged exactly once.
    charged = [line["order"] for line in records.ledger("payd") if line["kind"] == "charged"]
    assert sorted(charged) == sorted(order["id"] for order in records.generated_input()["workload"])
    assert {line["process"] for line in records.trace("w1", "lock.acquired")} == {"w1"}
    assert records.all_clients_finished()
