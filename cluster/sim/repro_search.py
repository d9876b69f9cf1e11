"""Finds a saved violation again after its repro file has stopped reproducing it.

A change to the simulator or a protocol can make the stored seed produce a different run. The search then tries the
stored setup with other seeds.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.sim.repro import Repro
from cluster.sim.run import Outcome, run
from cluster.sim.setup import FAULTS, SCRIPT_REVISION, STEPS_DEFAULT, Setup

SEARCH_STEPS_MAX: Final = 200_000  # per run


class SearchResult(msgspec.Struct, frozen=True):
    """The number of runs tried, and the first one that violated the same invariant, or None if none did."""

    runs: int
    found: Outcome | None


def search_for_violation(repro: Repro, seeds: range) -> SearchResult:
    """Run the repro's setup with its own seed and then with `seeds`, until the same checker reports a violation."""
    runs = 0
    for runs, setup in enumerate(_candidate_setups(repro.setup, seeds), 1):
        outcome = run(setup)
        if outcome.violation is not None and outcome.violation.check_name == repro.monitor:
            return SearchResult(runs, outcome)
    return SearchResult(runs, None)


def _candidate_setups(stored: Setup, seeds: range) -> Iterator[Setup]:
    """Yield the setups to try: the stored seed first, and then each of `seeds`.

    Each seed is tried with the stored faults. If the stored run has an explicit fault schedule and no script, each of
    `seeds` is also tried with random faults. Such a schedule was minimized for one seed, and rarely fits another.

    The debugger's overrides are removed, because they refer to the step and message numbers of the stored run.
    """
    steps = stored.steps if stored.script else min(max(2 * stored.steps, STEPS_DEFAULT), SEARCH_STEPS_MAX)
    same_faults = replace(stored, steps=min(steps, SEARCH_STEPS_MAX), overrides=(), script_revision=SCRIPT_REVISION)
    random_faults = replace(same_faults, schedule=None, faults=tuple(FAULTS), calm=False, clients=0)
    yield same_faults
    for seed in seeds:
        if seed != stored.seed:
            yield replace(same_faults, seed=seed)
        if stored.schedule is not None and not stored.script:
            yield replace(random_faults, seed=seed)
