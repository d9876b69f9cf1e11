"""A run among others, whose verdicts stand whatever becomes of it.

Law 1: what a machine had no time for is not laid to the settings of a run: times are stretched by what it wants as each one begins.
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
    """As `runner.run`; but for the first, one that cannot begin, or has lost its records, is an ERROR that says why."""
    from scenarios.card.model import choose
    from scenarios.records.outcome import not_begun
    from scenarios.run.runner import run

    try:
        return run(incident, asked, runs)
    except EnvironmentFailed as failed:
        if first:  # no verdict is lost with it, and the next would meet the same
            raise
        toggles = choose(incident.card, asked.variant, asked.settings)
        return not_begun(incident.card.slug, asked.variant, toggles, asked.seed or 0, asked.scale, str(failed))


def run_stretched(incident: Incident, asked: RunOptions, runs: Path, *, first: bool) -> Outcome:
    """As `run_one`, where nobody has asked for a scale (law 1): with `asked.scale` or more. Whose time is over before its work is done gets
    more of it, once."""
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
