"""Sample debugger runs. By default, the leader and a follower are partitioned at 1 s and the rest elect a leader."""

from __future__ import annotations

import asyncio

from cluster.sim.debugger import Debugger
from cluster.sim.setup import Setup
from tests.cluster.causes.runs import CUT
from tui.modes.debugger.run import DebugRun


def opened(setup: Setup = CUT) -> DebugRun:
    """Create a debugger run that has not started and writes no files."""
    return DebugRun(Debugger(setup, lambda name, data: None), f"seed {setup.seed}")


def played(setup: Setup = CUT) -> DebugRun:
    run = opened(setup)
    asyncio.run(run.play())
    return run
