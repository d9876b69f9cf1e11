"""Creates the directory that holds an incident run's logs (*records*), and writes its inputs and verdict there.

The directory's name gives the start time, the incident, and the variant (such as the broken or the fixed system):
`20250131-120000.000-stale-lock-holder-broken`.

The name ends in `-changed` if the user changed the settings, the faults or the workload.
"""

from __future__ import annotations

import time
from pathlib import Path

import msgspec

from cluster.core.errors import EnvironmentFailed
from scenarios.catalog import Incident
from scenarios.record_writer import write_atomically
from scenarios.records import RecordsDamaged
from scenarios.records.outcome import Outcome, UnexpectedExit
from scenarios.records.version import write_version
from scenarios.run.plan import RunPlan
from scenarios.verdict.verdicts import compute_verdict, write_verdict

_CHANGED_SUFFIX = "-changed"


def create_records_dir(runs_dir: Path, plan: RunPlan) -> Path:
    """Create a new directory under `runs_dir`, and return its path."""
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
