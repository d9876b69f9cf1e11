"""`faultline pair SLUG`: run an incident's broken and fixed variants with the same faults, workload and seed."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from cluster.core.errors import FaultlineError
from tui.cli.incident import (
    SLUG,
    SLUG_HELP,
    exit_of_pair,
    progress,
    put,
    read_backends,
    run_options,
    runs_dir,
    tell_exits,
)
from tui.cli.run_in_series import run_one
from tui.cli.wrapping import columns, wrap_report
from tui.modes.incidents.time_scale import busier_since

if TYPE_CHECKING:
    from scenarios.card.model import Card
    from scenarios.records.outcome import Outcome
    from scenarios.watch.differences import Differences

VARIANTS = ("broken", "canonical")


@click.command("pair", epilog=SLUG_HELP)
@SLUG
@run_options
def command(
    slug: str, seed: int | None, scale: float | None, backends: tuple[str, ...], runs: str, as_json: bool
) -> int:
    """Run an incident's broken and fixed variants under the same faults.

    The exit code is 0 if the broken run fails and the fixed run passes.
    """
    from scenarios.catalog import load
    from scenarios.records.outcome import variant_name
    from scenarios.run.runner import RunOptions, drawn_seed
    from scenarios.verdict.report import pair, words_of_pair
    from tui.modes.incidents.panes.differences import lines_of

    incident = load(slug)
    kept = runs_dir(runs)
    urls, scale = read_backends(backends, incident.card, map(incident.card.toggles, VARIANTS), scale)
    seed = drawn_seed(seed)
    outcomes: list[Outcome] = []
    for variant in VARIANTS:
        progress(f"{slug}: {variant_name(variant)} …")
        outcomes.append(run_one(incident, RunOptions(variant, (), seed, scale, urls), kept, first=not outcomes))
    found = pair(incident.card, *outcomes)
    differing = _differences(incident.card, outcomes)

    def words() -> str:
        compared = (
            ["", "Differences (broken → fixed):", *lines_of(differing, columns())] if differing is not None else []
        )
        drill = incident.card.drill
        learnt = ["", f"Root cause: {drill.right.rstrip('.')}.", " ".join(drill.lesson.split())] if found.good else []
        return "\n".join([wrap_report(words_of_pair(found)), *compared, *map(wrap_report, learnt)])

    if not found.good and (why := busier_since(scale, incident.card.scenario.core_share)):
        progress(f"{slug}: {why}")
    put(
        {**{name: getattr(found, name) for name in found.__struct_fields__}, "differences": differing},
        words,
        as_json=as_json,
    )
    if as_json:
        tell_exits(outcomes)
    return exit_of_pair(found)


def _differences(card: Card, outcomes: list[Outcome]) -> Differences | None:
    """Compare the records of the two runs. Return None if a run ended in ERROR or its records are unreadable."""
    from scenarios.drill.effects import least_cure
    from scenarios.watch.differences import differences
    from scenarios.watch.fold import fold_all
    from scenarios.watch.opening import told_of
    from scenarios.watch.run_view import RunView

    if any(outcome.verdict == "ERROR" for outcome in outcomes):
        return None
    try:
        broken, canonical = (
            fold_all(RunView(outcome=outcome), told_of(card, Path(outcome.run_dir))) for outcome in outcomes
        )
    except FaultlineError:  # a run directory has been removed
        return None
    return differences(broken, canonical, least_cure(card.scenario.slug, progress))
