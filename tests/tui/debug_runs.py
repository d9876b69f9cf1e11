"""Sample debugger runs. By default, the leader and a follower are partitioned at 1 s and the rest elect a leader."""

import asyncio

from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup
from tests.cluster.debugger.runs import PARTITIONED
from tui.modes.debugger.run import DebugRun


def new_debug_run(setup: Setup = PARTITIONED) -> DebugRun:
    """Create a debugger run that has not started and writes no files."""
    return DebugRun(Debugger(setup, lambda name, data: None), f"seed {setup.seed}")


def finished_debug_run(setup: Setup = PARTITIONED) -> DebugRun:
    run = new_debug_run(setup)
    asyncio.run(run.advance())
    return run
