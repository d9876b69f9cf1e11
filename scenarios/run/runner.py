"""Runs one incident with real processes and faults, and derives the verdict from its records.

The *records* are the JSON lines that the processes write during the run. `run` is the entry point. It uses the sibling
modules `plan` to validate the options, `records_dir` to create the records' directory, and `launch` to start the
processes.

Invariants:
- An incident has a broken and a fixed variant, which differ only in their settings. For a given seed, both run the
  same faults and workload.
- The runner does not know the expected outcome. The incident's `oracle.py` finds violations in the records alone.
- No process, port or working directory of the run remains afterwards, even if the runner is killed.
"""

from __future__ import annotations

import secrets
import time
from pathlib import Path

from cluster.processes import rundir
from cluster.processes.limits import check_limits
from scenarios.catalog import Incident
from scenarios.records.outcome import Outcome, UnexpectedExit
from scenarios.records.retention import in_use, prune
from scenarios.run.launch import UiProcess, launch
from scenarios.run.plan import plan_run
from scenarios.run.records_dir import compute_and_store_verdict, create_records_dir, write_run_inputs
from scenarios.watch.request import RunOptions as RunOptions

SEED_MAX = 2**32 - 1
# The lowest resource limits with which the smallest incident runs. A server that needs more reports that itself.
_OPEN_FILES_MIN = 64
_PROCESSES_MIN = 16


def choose_seed(seed: int | None) -> int:
    """Return `seed`, or a random seed if it is None."""
    return 1 + secrets.randbelow(0xFFFF) if seed is None else seed


def run(incident: Incident, options: RunOptions, runs_dir: Path, ui: UiProcess | None = None) -> Outcome:
    """Run an incident, check its records and write the verdict, in a new directory under `runs_dir`.

    Raise `UsageError` for invalid options, and `EnvironmentFailed` if the machine or a server cannot support the run.

    This forks, so call it while the process has one thread and no event loop.
    """
    rundir.require_utf8(runs_dir)
    check_limits(incident.spec.slug, files=_OPEN_FILES_MIN, processes=_PROCESSES_MIN)
    plan = plan_run(incident, options, choose_seed(options.seed), has_ui=ui is not None)
    records_dir = create_records_dir(runs_dir, plan)
    with in_use(records_dir):
        prune(runs_dir)
        write_run_inputs(records_dir, plan)
        began_s = time.monotonic()

        def store_verdict(run_error: str, exits: tuple[UnexpectedExit, ...]) -> Outcome:
            duration_s = round(time.monotonic() - began_s, 3)
            return compute_and_store_verdict(incident, records_dir, duration_s, run_error, exits)

        return launch(plan, records_dir, store_verdict, ui)
