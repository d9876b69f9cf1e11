"""Runs a sweep, adds up the results in seed order and shrinks the failures.

All runs of a sweep use the same `Setup`, the *template*, apart from the seed. *Shrinking* minimizes a failing run (see
`cluster.sim.repros.shrink`).

Invariants:
- The totals and the trace hash depend only on the seeds, not on the number of workers or their timing.
- Memory is bounded: passing runs are only counted.
- An interrupt or a lost worker ends the sweep, is reported, and keeps the results so far.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial

from msgspec.structs import replace

from cluster.commands.script import ScriptLine
from cluster.scripts.results import LineResult
from cluster.sim.repros.shrink import RUNS_MAX, ShrinkInterrupted, shrink
from cluster.sim.run import Outcome, run_whole_script
from cluster.sim.setup import Setup
from cluster.sim.sweep.base import FAILURES_MAX, collect_outcomes
from cluster.sim.sweep.engines import SEEDS_PER_CHUNK, Engine, serial_engine, split_into_chunks
from cluster.sim.sweep.totals import Failure, SweepTotals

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
    `template.script`, and supplies their line numbers. See `collect_outcomes` for interrupts.
    """
    totals = SweepTotals(template=template, script_results=[LineResult(line) for line in script])

    def add(outcome: Outcome) -> None:
        totals.add(outcome)
        if outcome.violation is not None and len(totals.failures) < FAILURES_MAX:
            totals.failures.append(Failure(outcome, outcome))

    chunks = split_into_chunks(partial(_run_seed, template), first, last, SEEDS_PER_CHUNK)
    collect_outcomes(engine(chunks), totals, add, stop_after=stop_after, progress=lambda: progress(totals))
    if not totals.interrupted:
        _shrink_first_failures(totals, shrink_runs)
    return totals


def _run_seed(template: Setup, seed: int) -> Outcome:
    return run_whole_script(replace(template, seed=seed))


def _shrink_first_failures(totals: SweepTotals, runs_max: int) -> None:
    """Shrink the first failures of each checker, in place."""
    failures_by_check = Counter[str]()
    for at, failure in enumerate(totals.failures):
        failures_by_check[failure.violation.check_name] += 1
        if failures_by_check[failure.violation.check_name] <= SHRUNK_FAILURES_PER_CHECKER:
            try:
                totals.failures[at] = Failure(failure.outcome, shrink(failure.outcome, runs_max))
            except ShrinkInterrupted as interrupt:
                totals.failures[at] = Failure(failure.outcome, interrupt.best)
                totals.interrupted = True
                return
