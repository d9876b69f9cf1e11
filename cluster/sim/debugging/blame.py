"""The `blame` command: finds the step at which an injected bug causes an invariant violation.

The search is a bisection. It replays the failing run about 15 times, and fixes the bug after a different step each
time. For example, if a fix after step 499 prevents the violation and a fix after step 500 does not, the result is step
500. The bug may take effect at other steps too, but only one is reported.
"""

import msgspec

from cluster.core.errors import UsageError
from cluster.core.policy import ClientPolicy
from cluster.sim.setup import STEPS_MAX, Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.display.check_names import display_check


class Blame(msgspec.Struct, frozen=True):
    """The result of a search: the `step` that causes the violation of `invariant`, found with `runs` replays."""

    step: int
    invariant: str
    runs: int


def can_blame(setup: Setup) -> bool:
    """Check whether the run has injected bugs and all of them can be fixed mid-run."""
    return bool(setup.injected_bugs) and set(setup.injected_bugs).isdisjoint(ClientPolicy.__struct_fields__)


def find_culprit_step(setup: Setup, invariant: str, detected_at_step: int) -> Blame:
    """Find the step that causes the violation of `invariant` that was detected at `detected_at_step`.

    Raise `UsageError` if the run has no injected bug that can be fixed mid-run, or if the bug is not the cause.
    """
    if not setup.injected_bugs:
        raise UsageError(
            "'blame' requires a run with an injected bug (--break); use 'why violation' or 'compare' instead"
        )
    if not can_blame(setup):
        raise UsageError(
            f"{', '.join(setup.injected_bugs)}: 'blame' does not support client-side bugs, "
            f"which cannot be fixed mid-run"
        )
    # Each replay stops injecting faults at the step where the violation was detected, and then runs the final checks.
    setup = msgspec.structs.replace(setup, steps=min(setup.steps, detected_at_step))
    if _is_still_violated(setup, invariant, 0):
        raise UsageError(
            f"the injected bug is not the cause: the violation ({display_check(invariant)}) also occurs without it"
        )
    last_safe = 0
    first_violating = detected_at_step
    runs = 1
    while first_violating - last_safe > 1:
        middle = (last_safe + first_violating) // 2
        runs += 1
        if _is_still_violated(setup, invariant, middle):
            first_violating = middle
        else:
            last_safe = middle
    return Blame(first_violating, invariant, runs)


def _is_still_violated(setup: Setup, invariant: str, fixed_after_step: int) -> bool:
    """Check whether the invariant is still violated if the injected bugs are fixed at the end of the given step."""
    simulation = SteppedRun(setup)
    simulation.advance(fixed_after_step)
    simulation.world.tuner.fix_bugs()
    while not simulation.is_finished:
        simulation.advance(STEPS_MAX)
    return simulation.violation is not None and simulation.violation.check_name == invariant
