"""Minimizes a failing simulated run, so that it is short enough to debug.

The search runs *candidates*: copies of the setup with fewer simulation steps, fewer faults, a uniform network or fewer
clients. One run is smaller than another if it has fewer faults, or as many faults and an earlier violation.

Invariants:
- The result violates the same invariant. A different violation found during the search is another bug, and is ignored.
- The number of runs and the steps of each run are bounded.
- Every candidate is an ordinary `Setup`, so the result can be replayed from its saved setup (the repro file) alone.
"""

from collections.abc import Callable
from functools import partial

import msgspec

from cluster.sim.run import Outcome, run
from cluster.sim.setup import Setup

RUNS_MAX = 150


class ShrinkInterrupted(KeyboardInterrupt):
    def __init__(self, best: Outcome) -> None:
        super().__init__()
        self.best = best


class Search:
    """The smallest failing outcome so far, and the remaining budget of runs.

    Args:
        run_candidate: Runs a setup. It returns None unless the run fails in the same way as `failing`.
        size: Returns the key by which outcomes are compared.
    """

    def __init__(
        self,
        failing: Outcome,
        run_candidate: Callable[[Setup], Outcome | None],
        size: Callable[[Outcome], tuple[int, ...]],
        runs_max: int,
    ) -> None:
        self.best = failing
        self._run_candidate = run_candidate
        self._size = size
        self._runs_left = runs_max

    @property
    def is_finished(self) -> bool:
        return self._runs_left <= 0

    def try_changes(self, **changes: object) -> bool:
        """Run the best setup with `changes`. Keep the outcome, and return True, if it still fails and is no larger."""
        if self.is_finished:
            return False
        self._runs_left -= 1
        outcome = self._run_candidate(msgspec.structs.replace(self.best.setup, **changes))
        if outcome is None or self._size(outcome) > self._size(self.best):
            return False
        self.best = outcome
        return True

    def repeat(self, *simplifications: Callable[[Search], None]) -> None:
        """Apply the simplifications in turn, until a whole round makes the outcome no smaller."""
        is_shrinking = True
        while is_shrinking and not self.is_finished:
            before = self._size(self.best)
            for simplify in simplifications:
                simplify(self)
            is_shrinking = self._size(self.best) < before

    def remove_items(self, field: str) -> None:
        """Try removing each half of a tuple in the setup, then each quarter, down to single items."""
        size = len(getattr(self.best.setup, field))
        while (count := len(getattr(self.best.setup, field))) and not self.is_finished:
            size = (min(size, count) + 1) // 2
            # Later items are first, because removing one leaves the run before it unchanged.
            for start in reversed(range(0, count, size)):
                items = getattr(self.best.setup, field)
                rest = items[:start] + items[start + size :]
                if len(rest) < len(items):
                    self.try_changes(**{field: rest})
            if size == 1:
                return


def shrink(failing: Outcome, runs_max: int = RUNS_MAX) -> Outcome:
    """Return the smallest failing outcome found within `runs_max` runs. Ctrl-C raises `ShrinkInterrupted`."""
    assert failing.violation is not None, "only a failing run can be shrunk"
    search = Search(failing, partial(_run_expecting, failing.violation.check_name), _size, runs_max)
    try:
        # An explicit schedule reproduces the same run, and allows single faults to be removed.
        if search.try_changes(schedule=failing.schedule):
            search.repeat(_reduce_steps, _reduce_faults, _try_uniform_environment, _reduce_clients)
            _reduce_steps(search)
    except KeyboardInterrupt:
        raise ShrinkInterrupted(search.best) from None
    return search.best


def _run_expecting(check_name: str, setup: Setup) -> Outcome | None:
    outcome = run(setup)
    return outcome if outcome.violation is not None and outcome.violation.check_name == check_name else None


def _size(outcome: Outcome) -> tuple[int, int]:
    """Return the key by which runs are compared: the number of faults, then the step of the violation."""
    return len(outcome.schedule), outcome.at_step


def _reduce_steps(search: Search) -> None:
    """Cut `Setup.steps`, the length of the phase with faults, to end at the violation.

    If the violation occurs only after that phase, when all faults are healed, halve the phase repeatedly for as long as
    the violation still occurs.
    """
    steps = min(search.best.setup.steps, search.best.at_step)
    if steps < search.best.setup.steps:
        search.try_changes(steps=steps)
    while search.best.at_step > search.best.setup.steps > 1:
        if not search.try_changes(steps=search.best.setup.steps // 2):
            break


def _reduce_faults(search: Search) -> None:
    if search.best.schedule != search.best.setup.schedule:
        # Drop the faults that were not applied.
        search.try_changes(schedule=search.best.schedule)
    search.remove_items("schedule")


def _try_uniform_environment(search: Search) -> None:
    """Try a fast, uniform network and fast disks instead of random ones (`Setup.uniform_environment`)."""
    if not search.best.setup.uniform_environment:
        search.try_changes(uniform_environment=True)


def _reduce_clients(search: Search) -> None:
    for clients in (1, 2, 3):
        if 0 < search.best.setup.clients <= clients or search.try_changes(clients=clients):
            return
