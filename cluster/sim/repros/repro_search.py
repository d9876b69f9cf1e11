"""Searches for a new failing run when a repro file no longer reproduces its invariant violation.

After a change to the simulator or a protocol, the stored seed may produce a different run, even though the bug is still
there. The search then runs the stored setup with other seeds.
"""

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.sim.repros.repro import Repro
from cluster.sim.run import Outcome, run
from cluster.sim.setup import FAULTS, SCRIPT_REVISION, STEPS_DEFAULT, Setup

SEARCH_STEPS_MAX: Final = 200_000  # per run


class SearchResult(msgspec.Struct, frozen=True):
    """The result of a search.

    Attributes:
        run_count: The number of runs tried.
        violating_run: The first run that violated the repro's invariant, or None.
    """

    run_count: int
    violating_run: Outcome | None


def search_for_violation(repro: Repro, seeds: range) -> SearchResult:
    """Try the repro's own seed and then `seeds`, until a run violates the same invariant as the repro."""
    run_count = 0
    for run_count, setup in enumerate(_iter_candidate_setups(repro.setup, seeds), 1):
        outcome = run(setup)
        if outcome.violation is not None and outcome.violation.check_name == repro.monitor:
            return SearchResult(run_count, outcome)
    return SearchResult(run_count, None)


def _iter_candidate_setups(stored: Setup, seeds: range) -> Iterator[Setup]:
    """Yield the setups to try, in order. A seed may be tried twice: with the stored faults, and with random ones."""
    same_faults = _adapt_for_search(stored)
    random_faults = replace(same_faults, schedule=None, fault_kinds=FAULTS, uniform_environment=False, clients=0)
    # An explicit schedule was minimized for the stored seed, and rarely triggers the bug with another seed.
    needs_random_faults = stored.schedule is not None and not stored.script
    yield same_faults
    for seed in seeds:
        if seed != stored.seed:
            yield replace(same_faults, seed=seed)
        if needs_random_faults:
            yield replace(random_faults, seed=seed)


def _adapt_for_search(stored: Setup) -> Setup:
    """Return the setup without the parts that fit only the stored run: its exact length and its debugger actions."""
    steps = stored.steps if stored.script else max(2 * stored.steps, STEPS_DEFAULT)
    # Debugger actions refer to the step and message numbers of the stored run.
    return replace(stored, steps=min(steps, SEARCH_STEPS_MAX), overrides=(), script_revision=SCRIPT_REVISION)
