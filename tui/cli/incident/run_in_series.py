"""Runs an incident on behalf of `faultline pair`, `matrix` and `meta`, which each need several runs in a row.

If the first run cannot start, the command fails. If a later run cannot start, it gets the verdict ERROR, so that the
earlier verdicts are still reported.

`run_autoscaled` adjusts the time scale to the machine's load before each run, so that an overloaded machine is not
mistaken for the effect of a setting.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from scenarios.run.time_scale import measure_scale, retry_scale, scale_notice
from tui.cli.incident.options import print_progress

if TYPE_CHECKING:
    from scenarios.catalog import Incident
    from scenarios.records.outcome import Outcome
    from scenarios.watch.request import RunOptions


def run_one(incident: Incident, options: RunOptions, runs_dir: Path, *, is_first: bool) -> Outcome:
    """Run an incident once, and store its records under the directory `runs_dir`.

    A run that cannot start gets an ERROR outcome. With `is_first`, `EnvironmentFailed` is raised instead.
    """
    from scenarios.records.outcome import outcome_without_run
    from scenarios.run.runner import run
    from scenarios.spec.settings import resolve_settings

    try:
        return run(incident, options, runs_dir)
    except EnvironmentFailed as error:
        if is_first:  # no verdict is lost, and the later runs would fail the same way
            raise
        resolved_settings = resolve_settings(incident.spec, options.variant, options.settings)
        return outcome_without_run(
            incident.spec.slug, options.variant, resolved_settings, options.seed or 0, options.scale, str(error)
        )


def run_autoscaled(incident: Incident, options: RunOptions, runs_dir: Path, *, is_first: bool) -> Outcome:
    """Like `run_one`, but first increase the scale to what the machine's load requires.

    If the run is VACUOUS and its workload did not finish, retry once with a larger scale, unless the scale is already
    at its limit.
    """
    from scenarios.records import Records

    slug = incident.spec.slug
    required_scale = float(measure_scale(incident.spec.scenario.core_share))
    if required_scale > options.scale:
        print_progress(f"{slug}: {scale_notice(required_scale)}")
        options = replace(options, scale=required_scale)
    outcome = run_one(incident, options, runs_dir, is_first=is_first)
    if (
        outcome.verdict != "VACUOUS"
        or retry_scale(options.scale) <= options.scale
        or Records(Path(outcome.run_dir)).all_clients_finished()
    ):
        return outcome
    print_progress(
        f"{slug}: the run ended before its workload finished; retrying with --scale {retry_scale(options.scale):g}"
    )
    return run_one(incident, replace(options, scale=retry_scale(options.scale)), runs_dir, is_first=False)
