"""Continues a run whose check has waited in vain, to find out whether its work is lost or only late."""

import itertools
from typing import Final

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import Micros, NodeId
from cluster.failure_story.diagnosis import LateResult
from cluster.user_systems.servers.overtime import OVERTIME, Overtime
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import CUT_SHORT, Launcher
from cluster.user_systems.sim.run.outcome import ProgramOutcome, RunStopped, TurnWatcher
from cluster.user_systems.sim.runtimes.turns import Turn

# As much as shrinking may use. It counts turns and not time, so the result is the same on every machine.
TURNS_MAX: Final = 150_000
# For a user who skips shrinking to get a report soon, and for a run without faults, which awaits no lease or timeout.
QUICK_TURNS_MAX: Final = 30_000


def limit_turns(outcome: ProgramOutcome, turns_max: int, progress: TurnWatcher = lambda *_: None) -> TurnWatcher:
    """Return a watcher that stops a rerun of `outcome` after `turns_max` further turns."""
    turns = itertools.count()

    def watch(now_us: Micros, node: NodeId, turn: Turn) -> None:
        progress(now_us, node, turn)
        if next(turns) > outcome.turns + turns_max:
            raise RunStopped("the budget is spent", CUT_SHORT)

    return watch


def continue_run(
    launcher: Launcher, outcome: ProgramOutcome, check: str, turns_max: int, progress: TurnWatcher
) -> LateResult | None:
    """Repeat a run, and go on for up to `turns_max` turns. Return None if no further attempt had a result."""
    overtime = Overtime(check)
    token = OVERTIME.set(overtime)
    try:
        longer = run_program(launcher, outcome.setup, watch=limit_turns(outcome, turns_max, progress))
    except EnvironmentFailed, UsageError:  # a rare task that cannot be simulated must not cost the report
        return overtime.result
    finally:
        OVERTIME.reset(token)
    if overtime.result and longer.undecided and longer.undecided.code == CUT_SHORT:
        return replace(overtime.result, is_budget_spent=True)
    return overtime.result
