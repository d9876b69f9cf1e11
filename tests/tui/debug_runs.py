"""A run in the debugger, as its screen has it: the leader and a follower are cut off at one second, and the others elect another."""

from __future__ import annotations

import asyncio

from cluster.sim.debugger import Debugger
from cluster.sim.setup import Setup
from tests.cluster.causes.runs import CUT
from tui.modes.debugger.run import DebugRun


def opened(setup: Setup = CUT) -> DebugRun:
    """Nothing of it is played yet, and nothing is written."""
    return DebugRun(Debugger(setup, lambda name, data: None), f"seed {setup.seed}")


def played(setup: Setup = CUT) -> DebugRun:
    run = opened(setup)
    asyncio.run(run.play())
    return run
