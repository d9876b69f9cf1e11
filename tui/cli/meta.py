"""`faultline meta SLUG`: run an incident's metamorphic tests."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import click

from tui.cli.exits import GOOD, VIOLATION
from tui.cli.incident import SLUG, SLUG_HELP, named_backends, progress, put, read_backends, run_options, runs_dir, worst
from tui.cli.run_in_series import run_one, run_stretched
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
    from scenarios.card.model import choose
    from scenarios.catalog import load
    from scenarios.run.external_servers import why_unusable
    from scenarios.run.runner import RunOptions, drawn_seed
    from scenarios.verdict.report import case, words_of_cases

    incident = load(slug)
    kept = runs_dir(runs)
    card = incident.card
    given = named_backends(backends, incident.card)
    cases_of = [
        (wanted, tuple(f"{name}={value}" for name, value in wanted.overrides.items()))
        for wanted in incident.play.METAMORPHIC
    ]
    toggles = {wanted.name: choose(card, wanted.base, settings) for wanted, settings in cases_of}
    # If no case can run on these servers, probing for the broken variant below reports the reason.
    left_out = {name: why for name, chosen in toggles.items() if (why := why_unusable(card, chosen, given))}
    possible = [chosen for name, chosen in toggles.items() if name not in left_out]
    run_here = partial(run_one if scale is not None else run_stretched, incident, runs=kept)
    urls, scale = read_backends(backends, card, possible or [card.toggles("broken")], scale)
    seed = drawn_seed(seed)
    cases: list[Case] = []
    for wanted, settings in cases_of:
        if wanted.name in left_out:
            progress(f"{slug}: {wanted.name}: skipped: {left_out[wanted.name]}")
            continue
        progress(f"{slug}: {wanted.name} …")
        cases.append(case(wanted, run_here(RunOptions(wanted.base, settings, seed, scale, urls), first=not cases)))
    document = {"slug": slug, "seed": seed, "cases": cases, "left_out": left_out}
    put(document, lambda: wrap_report(words_of_cases(cases)), as_json=as_json)
    if all(found.good for found in cases):
        return GOOD
    return worst(found.outcome for found in cases) or VIOLATION
