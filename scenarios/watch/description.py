"""Builds the updates from which a UI displays an incident run.

`describe_run` builds the first update of every run. `load_updates` rebuilds all updates of a finished run from its
directory, so that the UI can show it like a live one.
"""

from pathlib import Path
from typing import Any

from msgspec.structs import replace

from cluster.runtime.retention import in_use
from scenarios.records import Records, RunParams
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import condition_holds, spec_for_settings
from scenarios.verdict.verdicts import VERDICT_FILE, read_verdict
from scenarios.watch.messages import (
    LINES_MAX,
    Clock,
    PlannedFault,
    ProcessDescription,
    RecordLines,
    RunDescription,
    RunFinished,
    RunUpdate,
    record_time_ns,
)
from scenarios.watch.tail import Tail


def describe_run(
    spec: IncidentSpec, params: RunParams, run_dir: Path, workload: Any, failpoints: tuple[str, ...] = ()
) -> RunDescription:
    """Build the update that describes a run.

    The IDs of the items in `workload`, such as orders, pre-populate the rows of the table on the UI's run screen.
    """
    return RunDescription(
        slug=spec.slug,
        variant=params.variant,
        settings=params.settings,
        seed=params.seed,
        scale=params.scale,
        run_dir=str(run_dir),
        duration_s=spec.scenario.duration_s * params.scale,
        processes=tuple(
            ProcessDescription(proc.name, proc.module, proc.client, bool(proc.start_on), proc.editor)
            for proc in spec.processes
        ),
        planned_faults=tuple(
            PlannedFault(
                fault.do,
                fault.target,
                fault.on or f"at {fault.at_ms} ms",
                fault.reason,
                condition_holds(fault.when, params.settings),
            )
            for fault in spec.faults
        ),
        live_settings={setting.name: setting.values for setting in spec.settings if setting.is_live},
        view_spec=spec.view,
        window=spec.window,
        initial_row_ids=_initial_row_ids(spec, workload),
        failpoints=failpoints,
        uses_full_duration=spec.scenario.typical_durations_s[params.variant == "canonical"] >= spec.scenario.duration_s,
    )


def _initial_row_ids(spec: IncidentSpec, workload: Any) -> tuple[str, ...]:
    id_field = spec.view.workload
    if not id_field or not isinstance(workload, list):
        return ()
    return tuple(str(item[id_field]) for item in workload[:LINES_MAX] if isinstance(item, dict) and id_field in item)


def load_updates(spec: IncidentSpec, run_dir: Path) -> list[RunUpdate]:
    """Return all updates of a recorded run. Raise `RecordsDamaged` or `UsageError` for an invalid run directory."""
    with in_use(run_dir):
        return _read_updates(spec, run_dir)


def _read_updates(spec: IncidentSpec, run_dir: Path) -> list[RunUpdate]:
    records = Records(run_dir)
    params = records.params()
    updates: list[RunUpdate] = [
        describe_run(
            spec_for_settings(spec, params.settings), params, run_dir, records.generated_input().get("workload")
        )
    ]
    tail = Tail(run_dir)
    while more := tail.read_new():
        updates += more
    newest = max(
        (record_time_ns(line) for batch in updates if isinstance(batch, RecordLines) for line in batch.lines), default=0
    )
    updates.append(Clock(newest, 0))
    if (run_dir / VERDICT_FILE).is_file():
        outcome = replace(read_verdict(run_dir).outcome, run_dir=str(run_dir))  # the directory may have been moved
        updates.append(RunFinished(outcome))
    return updates
