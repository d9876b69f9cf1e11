"""Runs one setup outside a sweep. That can take minutes, so it shows its progress as a sweep does."""

import time

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import ProgramOutcome, RunListener
from cluster.user_systems.sim.search.totals import ProgramTotals
from cluster.user_systems.sim.setup import ProgramSetup
from tui.cli.debug.sweep_progress import Progress


def run_with_progress(launcher: Launcher, setup: ProgramSetup, listener: RunListener, activity: str) -> ProgramOutcome:
    began_s = time.monotonic()
    totals = ProgramTotals()

    def describe_progress() -> str:
        return ", ".join(filter(None, (f"{time.monotonic() - began_s:.0f} s", activity, totals.detail)))

    with Progress(1).refresh(describe_progress):
        return run_program(launcher, setup, listener, watch=totals.follow_turn)
