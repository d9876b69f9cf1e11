"""The process that looks for the step that mattered never outlives the dashboard that waits for it."""

from __future__ import annotations

import subprocess
import sys

import msgspec
import pytest

from cluster.sim.setup import Setup
from tui.modes.debugger import blame_process


@pytest.mark.processes
def test_it_does_nothing_for_a_dashboard_that_is_gone() -> None:
    """Another process than the one that started it is its parent then."""
    setup = msgspec.json.encode(Setup(seed=4, steps=100))
    orphan = subprocess.run(
        [sys.executable, "-P", "-m", blame_process.__name__, "1"], input=setup, capture_output=True, check=False
    )
    assert (orphan.returncode, orphan.stdout) == (1, b"")
