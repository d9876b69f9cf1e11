"""The `blame` worker process never outlives the dashboard."""

import subprocess
import sys

import msgspec
import pytest

from cluster.sim.setup import Setup
from tui.modes.debugger import blame_process


@pytest.mark.processes
def test_worker_exits_if_dashboard_is_gone() -> None:
    """The worker detects this because its parent is not the process that it was given."""
    setup = msgspec.json.encode(Setup(seed=4, steps=100))
    orphan = subprocess.run(
        [sys.executable, "-P", "-m", blame_process.__name__, "1"], input=setup, capture_output=True, check=False
    )
    assert (orphan.returncode, orphan.stdout) == (1, b"")
