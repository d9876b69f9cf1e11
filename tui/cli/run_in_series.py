"""Runs an incident as one of a series, so that a failing run does not discard the earlier verdicts.

Unless the user sets a scale, it follows the machine's load at the start of each run, so that an overloaded machine is
not mistaken for the effect of a setting.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from tui.cli.incident import progress
from tui.modes.incidents.time_scale import scale_here, slower, stretched_times_notice

if TYPE_CHECKING:
    from scenarios.catalog import Incident
    from scenarios.records.outcome import Outcome
    from scenarios.watch.request import RunOptions


def run_one(incident: Incident, asked: RunOptions, runs: Path, *, first: bool) -> Outcome:
    """Run an incident. An environment failure is raised for the first run, and is an ERROR outcome for later ones."""
    from scenarios.card.model import choose
    from scenarios.records.outcome import not_begun
    from scenarios.run.runner import run

    try:
        return run(incident, asked, runs)
    except EnvironmentFailed as failed:
        if first:  # no verdict is lost, and the later runs would fail the same way
            raise
        toggles = choose(incident.card, asked.variant, asked.settings)
        return not_begun(incident.card.slug, asked.variant, toggles, asked.seed or 0, asked.scale, str(failed))


def run_stretched(incident: Incident, asked: RunOptions, runs: Path, *, first: bool) -> Outcome:
    """Like `run_one`, but raise the scale to what the machine's load requires.

    If the run ends before its workload finishes, retry once with a larger scale.
    """
    from scenarios.records import Records

    slug = incident.card.slug
    wanted = float(scale_here(incident.card.scenario.core_share))
    if wanted > asked.scale:
        progress(f"{slug}: {stretched_times_notice(wanted)}")
        asked = replace(asked, scale=wanted)
    outcome = run_one(incident, asked, runs, first=first)
    if outcome.verdict != "VACUOUS" or slower(asked.scale) <= asked.scale or Records(Path(outcome.run_dir)).all_done():
        return outcome
    progress(f"{slug}: the run ended before its workload finished; retrying with --scale {slower(asked.scale):g}")
    return run_one(incident, replace(asked, scale=slower(asked.scale)), runs, first=False)
