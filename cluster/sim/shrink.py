"""Minimizes a failing simulated run, so that it is short enough to debug.

The search runs *candidates*: copies of the setup with fewer simulation steps, fewer faults, a uniform network or fewer
clients. One run is smaller than another if it has fewer faults, or as many faults and an earlier violation.

Invariants:
- The result violates the same invariant. A different violation found during the search is another bug, and is ignored.
- The number of runs and the steps of each run are bounded.
- Every candidate is an ordinary `Setup`, so the result can be replayed from its saved setup (the repro file) alone.
"""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from cluster.sim.run import Outcome, run
from cluster.sim.setup import Setup

RUNS_MAX = 150


class _Search:
    """The smallest failing outcome so far, and the remaining budget of runs."""

    def __init__(self, failing: Outcome, runs_max: int) -> None:
        assert failing.violation is not None, "only a failing run can be shrunk"
        self.best = failing
        self._monitor = failing.violation.check_name
        self._runs_left = runs_max

    @property
    def is_finished(self) -> bool:
        return self._runs_left <= 0

    def keep_if_smaller(self, setup: Setup) -> bool:
        """Run a candidate, and return whether its outcome was kept as the new best one.

        The outcome is kept if it violates the same invariant and is no larger than the best outcome so far.
        """
        if self.is_finished:
            return False
        self._runs_left -= 1
        outcome = run(setup)
        if (
            outcome.violation is None
            or outcome.violation.check_name != self._monitor
            or _size(outcome) > _size(self.best)
        ):
            return False
        self.best = outcome
        return True

    def best_setup_with(self, **changes: object) -> Setup:
        """Return the setup of the best outcome with `changes` applied."""
        return msgspec.structs.replace(self.best.setup, **changes)


def shrink(failing: Outcome, runs_max: int = RUNS_MAX) -> Outcome:
    """Return the smallest failing outcome found within `runs_max` runs."""
    search = _Search(failing, runs_max)
    # An explicit schedule reproduces the same run, and allows single faults to be removed.
    if not search.keep_if_smaller(search.best_setup_with(schedule=failing.schedule)):
        return failing
    is_shrinking = True
    while is_shrinking and not search.is_finished:
        before = _size(search.best)
        for simplify in (_reduce_steps, _reduce_faults, _try_uniform_environment, _reduce_clients):
            simplify(search)
        is_shrinking = _size(search.best) < before
    _reduce_steps(search)
    return search.best


def _size(outcome: Outcome) -> tuple[int, int]:
    """Return the key by which runs are compared: the number of faults, then the step of the violation."""
    return len(outcome.schedule), outcome.at_step


def _reduce_steps(search: _Search) -> None:
    """Cut `Setup.steps`, the length of the phase with faults, to end at the violation.

    If the violation occurs only after that phase, when all faults are healed, halve the phase repeatedly for as long as
    the violation still occurs.
    """
    steps = min(search.best.setup.steps, search.best.at_step)
    if steps < search.best.setup.steps:
        search.keep_if_smaller(search.best_setup_with(steps=steps))
    while search.best.at_step > search.best.setup.steps > 1:
        if not search.keep_if_smaller(search.best_setup_with(steps=search.best.setup.steps // 2)):
            break


def _reduce_faults(search: _Search) -> None:
    """Try removing each half of the fault schedule, then each quarter, down to single faults (delta debugging)."""
    if search.best.schedule != search.best.setup.schedule:
        # Drop the faults that were not applied.
        search.keep_if_smaller(search.best_setup_with(schedule=search.best.schedule))
    schedule = search.best.setup.schedule or ()
    size = max(1, len(schedule) // 2)
    while True:
        for rest in _without_each_chunk(schedule, size):
            is_shorter = len(rest) < len(search.best.setup.schedule or ())
            if is_shorter and search.keep_if_smaller(search.best_setup_with(schedule=rest)):
                break
        else:
            if size == 1:
                return
            size = max(1, size // 2)
        schedule = search.best.setup.schedule or ()
        size = min(size, max(1, len(schedule)))
        if search.is_finished or not schedule:
            return


def _without_each_chunk(schedule: tuple[str, ...], size: int) -> Iterator[tuple[str, ...]]:
    """Yield the schedule once for each chunk of `size` faults, with that chunk removed."""
    for start in range(0, len(schedule), size):
        yield schedule[:start] + schedule[start + size :]


def _try_uniform_environment(search: _Search) -> None:
    """Try a fast, uniform network and fast disks instead of random ones (`Setup.uniform_environment`)."""
    if not search.best.setup.uniform_environment:
        search.keep_if_smaller(search.best_setup_with(uniform_environment=True))


def _reduce_clients(search: _Search) -> None:
    for clients in (1, 2, 3):
        if 0 < search.best.setup.clients <= clients or search.keep_if_smaller(search.best_setup_with(clients=clients)):
            return
