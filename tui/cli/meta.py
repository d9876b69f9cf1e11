"""`faultline meta SLUG`: run an incident's metamorphic tests."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import click

from tui.cli.exits import GOOD, VIOLATION
from tui.cli.incident_options import (
    SLUG,
    SLUG_HELP,
    comparison_exit_code,
    parse_backends,
    print_result,
    probe_backends,
    progress,
    run_options,
    runs_dir,
)
from tui.cli.run_in_series import run_autoscaled, run_one
from tui.cli.wrapping import wrap_report

if TYPE_CHECKING:
    from scenarios.verdict.report import Case


@click.command("meta", epilog=SLUG_HELP)
@SLUG
@run_options
def command(
    slug: str, seed: int | None, scale: float | None, backends: tuple[str, ...], runs: str, as_json: bool
) -> int:
    """Run an incident's metamorphic tests.

    Each test is a variation of the incident whose verdict follows from the root cause. The actual verdict is compared
    with the expected one.
    """
    from scenarios.card.model import resolve_settings
    from scenarios.catalog import load
    from scenarios.run.external_servers import why_unusable
    from scenarios.run.runner import RunOptions, choose_seed
    from scenarios.verdict.report import check_case, format_cases

    incident = load(slug)
    kept = runs_dir(runs)
    card = incident.card
    given = parse_backends(backends, incident.card)
    cases_of = [
        (wanted, tuple(f"{name}={value}" for name, value in wanted.overrides.items()))
        for wanted in incident.play.METAMORPHIC
    ]
    toggles = {wanted.name: resolve_settings(card, wanted.base, settings) for wanted, settings in cases_of}
    # If no case can run on these servers, probing for the broken variant below reports the reason.
    left_out = {name: why for name, chosen in toggles.items() if (why := why_unusable(card, chosen, given))}
    possible = [chosen for name, chosen in toggles.items() if name not in left_out]
    run_here = partial(run_one if scale is not None else run_autoscaled, incident, runs=kept)
    urls, scale = probe_backends(backends, card, possible or [card.variant_settings("broken")], scale)
    seed = choose_seed(seed)
    cases: list[Case] = []
    for wanted, settings in cases_of:
        if wanted.name in left_out:
            progress(f"{slug}: {wanted.name}: skipped: {left_out[wanted.name]}")
            continue
        progress(f"{slug}: {wanted.name} …")
        cases.append(
            check_case(wanted, run_here(RunOptions(wanted.base, settings, seed, scale, urls), first=not cases))
        )
    document = {"slug": slug, "seed": seed, "cases": cases, "left_out": left_out}
    print_result(document, lambda: wrap_report(format_cases(cases)), as_json=as_json)
    if all(found.good for found in cases):
        return GOOD
    return comparison_exit_code(found.outcome for found in cases) or VIOLATION
