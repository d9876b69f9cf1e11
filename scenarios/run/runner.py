"""Runs one incident with real processes and faults, and derives the verdict from its records.

`run` is the entry point. It uses the sibling modules `plan` to validate the options and `launch` to start the
processes.

Invariants:
- The variants differ only in their settings. For a given seed, both run the same faults and workload.
- The runner does not know the expected outcome. The incident's `oracle.py` finds violations in the records alone.
- No process, port or working directory of the run remains afterwards, even if the runner is killed.
"""

import secrets
import time
from pathlib import Path

import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.processes import rundir
from cluster.processes.limits import check_limits
from cluster.runtime.retention import in_use
from scenarios.catalog import Incident
from scenarios.record_writer import write_atomically
from scenarios.records import RecordsDamaged
from scenarios.records.outcome import Outcome, UnexpectedExit
from scenarios.records.version import write_version
from scenarios.run.launch import UiProcess, launch
from scenarios.run.plan import RunPlan, plan_run
from scenarios.verdict.retention import prune
from scenarios.verdict.verdicts import compute_verdict, write_verdict
from scenarios.watch.request import RunOptions as RunOptions

# The lowest resource limits with which the smallest incident runs. A server that needs more reports that itself.
_OPEN_FILES_MIN = 64
_PROCESSES_MIN = 16
_CHANGED_SUFFIX = "-changed"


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


def create_records_dir(runs_dir: Path, plan: RunPlan) -> Path:
    """Create a new directory under `runs_dir`, and return its path.

    The directory's name gives the start time, the incident, and the variant:
    `20250131-120000.000-stale-lock-holder-broken`.

    The name ends in `-changed` if the user changed the settings, the faults or the workload.
    """
    label = f"{plan.spec.slug}-{plan.options.variant}{_CHANGED_SUFFIX if plan.is_changed else ''}"
    while True:
        now_s = time.time()
        path = (
            runs_dir / f"{time.strftime('%Y%m%d-%H%M%S', time.localtime(now_s))}.{int(now_s * 1000) % 1000:03d}-{label}"
        )
        try:
            path.mkdir(mode=0o700, parents=True)
            (path / "log").mkdir(mode=0o700)
        except FileExistsError:
            continue
        except OSError as error:
            raise EnvironmentFailed(f"cannot create {path}: {error.strerror}") from error
        return path


def write_run_inputs(records_dir: Path, plan: RunPlan) -> None:
    """Write the format version, the run's parameters and its generated workload."""
    write_version(records_dir)
    write_atomically(records_dir / "params.json", msgspec.json.encode(plan.params) + b"\n")
    write_atomically(records_dir / "truth.json", msgspec.json.encode({"workload": plan.workload}) + b"\n")


def compute_and_store_verdict(
    incident: Incident, records_dir: Path, duration_s: float, run_error: str, exits: tuple[UnexpectedExit, ...]
) -> Outcome:
    """Compute and store the verdict. If the user intervened during the run, add `-changed` to the directory name."""
    try:
        outcome = compute_verdict(incident, records_dir, duration_s, run_error, exits)
    except RecordsDamaged as damage:  # even the parameters are unreadable, so the directory was removed from outside
        raise EnvironmentFailed(f"{records_dir}/{damage}") from None
    if outcome.manual_action_log and not records_dir.name.endswith(_CHANGED_SUFFIX):
        records_dir = records_dir.rename(records_dir.with_name(records_dir.name + _CHANGED_SUFFIX))
        outcome = msgspec.structs.replace(outcome, run_dir=str(records_dir))
    try:
        write_verdict(records_dir, outcome)
    except EnvironmentFailed as error:  # the records are complete, so the verdict is still valid
        return msgspec.structs.replace(outcome, write_error=str(error))
    return outcome
