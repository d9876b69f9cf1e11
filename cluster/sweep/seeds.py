"""Runs a sweep, adds up the results in seed order and shrinks the failures.

All runs of a sweep use the same `Setup`, the *template*, apart from the seed. *Shrinking* minimizes a failing run (see
`cluster.sim.shrink`).

Invariants:
- The totals and the trace hash depend only on the seeds, not on the number of workers or their timing.
- Memory is bounded: passing runs are only counted.
- An interrupt or a lost worker ends the sweep, is reported, and keeps the results so far.
"""

from __future__ import annotations

import hashlib
import time
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import chain

from cluster.commands.script import ScriptLine
from cluster.core.errors import EnvironmentFailed
from cluster.sim.run import Outcome
from cluster.sim.setup import Setup
from cluster.sim.shrink import RUNS_MAX, shrink
from cluster.sweep.engines import Engine, serial_engine, split_into_chunks
from cluster.sweep.totals import Failure, SweepTotals
from cluster.telemetry.script.results import LineResult

# The number of failing seeds to keep. More would only be repetitive.
FAILURES_MAX = 100
# Shrinking costs hundreds of runs, so only this many failures are shrunk for each checker that fails.
SHRUNK_FAILURES_PER_CHECKER = 1


def sweep(
    template: Setup,
    first: int,
    last: int,
    engine: Engine = serial_engine,
    *,
    stop_after: int = 0,
    shrink_runs: int = RUNS_MAX,
    progress: Callable[[SweepTotals], None] = lambda _: None,
    script: Sequence[ScriptLine] = (),
) -> SweepTotals:
    """Run the seeds from `first` to `last` inclusive, and shrink failures with at most `shrink_runs` runs each.

    `stop_after` ends the sweep after that many failing seeds (0: never). `script` holds the parsed lines of
    `template.script`, and supplies their line numbers.

    On `KeyboardInterrupt`, return the totals so far with `interrupted` set. On `EnvironmentFailed`, do the same and
    also set `error_message`, but raise the error again if no seed has finished.
    """
    began_s = time.monotonic()
    totals = SweepTotals(template=template)
    hashes = hashlib.blake2b(digest_size=16)
    failing = list[Outcome]()
    totals.script_results = [LineResult(line) for line in script]
    outcomes = chain.from_iterable(engine(split_into_chunks(template, first, last)))
    try:
        for outcome in outcomes:
            totals.add(outcome)
            hashes.update(outcome.trace_hash.encode())
            if outcome.violation is not None and len(failing) < FAILURES_MAX:
                failing.append(outcome)
            totals.wall_s = time.monotonic() - began_s
            progress(totals)
            if stop_after and totals.violating_seeds >= stop_after:
                break
    except KeyboardInterrupt:
        totals.interrupted = True
    except EnvironmentFailed as error:
        if not totals.seed_count:
            raise
        totals.interrupted = True
        totals.error_message = str(error)
    totals.trace_hash = hashes.hexdigest()
    totals.failures = [Failure(outcome, outcome) for outcome in failing]
    if not totals.interrupted:
        _shrink_first_failures(totals, shrink_runs)
    return totals


def _shrink_first_failures(totals: SweepTotals, runs_max: int) -> None:
    """Shrink the first failures of each checker, in place."""
    failures_by_check = Counter[str]()
    try:
        for at, failure in enumerate(totals.failures):
            assert failure.outcome.violation is not None
            check = failure.outcome.violation.check_name
            failures_by_check[check] += 1
            if failures_by_check[check] <= SHRUNK_FAILURES_PER_CHECKER:
                totals.failures[at] = Failure(failure.outcome, shrink(failure.outcome, runs_max))
    except KeyboardInterrupt:
        totals.interrupted = True
