"""Runs an incident as one of a series, so that a failing run does not discard the earlier verdicts.

Unless the user sets a scale, it follows the machine's load at the start of each run, so that an overloaded machine is
not mistaken for the effect of a setting.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from tui.cli.incident_options import progress
from tui.modes.incidents.time_scale import measure_scale, retry_scale, scale_notice

if TYPE_CHECKING:
    from scenarios.catalog import Incident
    from scenarios.records.outcome import Outcome
    from scenarios.watch.request import RunOptions


def run_one(incident: Incident, asked: RunOptions, runs: Path, *, first: bool) -> Outcome:
    """Run an incident. An environment failure is raised for the first run, and is an ERROR outcome for later ones."""
    from scenarios.card.model import resolve_settings
    from scenarios.records.outcome import outcome_without_run
    from scenarios.run.runner import run

    try:
        return run(incident, asked, runs)
    except EnvironmentFailed as failed:
        if first:  # no verdict is lost, and the later runs would fail the same way
            raise
        toggles = resolve_settings(incident.card, asked.variant, asked.settings)
        return outcome_without_run(
            incident.card.slug, asked.variant, toggles, asked.seed or 0, asked.scale, str(failed)
        )


def run_autoscaled(incident: Incident, asked: RunOptions, runs: Path, *, first: bool) -> Outcome:
    """Like `run_one`, but raise the scale to what the machine's load requires.

    If the run ends before its workload finishes, retry once with a larger scale.
    """
    from scenarios.records import Records

    slug = incident.card.slug
    wanted = float(measure_scale(incident.card.scenario.core_share))
    if wanted > asked.scale:
        progress(f"{slug}: {scale_notice(wanted)}")
        asked = replace(asked, scale=wanted)
    outcome = run_one(incident, asked, runs, first=first)
    if (
        outcome.verdict != "VACUOUS"
        or retry_scale(asked.scale) <= asked.scale
        or Records(Path(outcome.run_dir)).all_done()
    ):
        return outcome
    progress(f"{slug}: the run ended before its workload finished; retrying with --scale {retry_scale(asked.scale):g}")
    return run_one(incident, replace(asked, scale=retry_scale(asked.scale)), runs, first=False)
