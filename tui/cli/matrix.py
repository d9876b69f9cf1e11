"""`faultline matrix SLUG`: measure the effect of each of an incident's mitigations in isolation."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

import click
from msgspec.structs import replace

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
from tui.cli.user_paths import effects_home
from tui.widgets.drawing.spans import listed

if TYPE_CHECKING:
    from scenarios.card.model import IncidentSpec
    from scenarios.drill.effects import Effects
    from scenarios.records.outcome import Outcome
    from scenarios.verdict.matrix import Row
    from scenarios.watch.request import RunOptions


@click.command("matrix", epilog=SLUG_HELP)
@SLUG
@click.option("--save", is_flag=True, help="Also search for the minimal fix, and save the results for drill debriefs.")
@run_options
def command(
    slug: str, save: bool, seed: int | None, scale: float | None, backends: tuple[str, ...], runs: str, as_json: bool
) -> int:
    """Test an incident's mitigations one at a time.

    Runs the broken variant, then each single setting change, then the fixed variant, all with the same seed. If the
    incident spec crosses two settings, every combination of their values runs too.
    """
    from scenarios.card.model import resolve_settings
    from scenarios.catalog import load
    from scenarios.records.outcome import variant_name
    from scenarios.run.external_servers import why_unusable
    from scenarios.run.runner import RunOptions, choose_seed
    from scenarios.verdict.matrix import build_row, build_table, format_matrix, name_of_run, plan_runs

    incident = load(slug)
    kept = runs_dir(runs)
    card = incident.card
    seed = choose_seed(seed)
    given = parse_backends(backends, card)
    changed = {
        settings: why or why_unusable(card, resolve_settings(card, "broken", settings), given)
        for settings, why in plan_runs(card).items()
    }
    plans: list[tuple[str, str, tuple[str, ...]]] = [("broken", "broken", ())]
    plans += [(name_of_run(settings), "broken", settings) for settings, why in changed.items() if not why]
    plans.append(("canonical", "canonical", ()))
    run_here = partial(run_one if scale is not None else run_autoscaled, incident, runs=kept)
    urls, scale = probe_backends(
        backends, card, [resolve_settings(card, variant, settings) for _, variant, settings in plans], scale
    )
    rows: list[Row] = []
    for number, (label, variant, settings) in enumerate(plans, 1):
        progress(f"{slug}: {number} of {len(plans)}: {variant_name(label)} …")
        rows.append(build_row(label, run_here(RunOptions(variant, settings, seed, scale, urls), first=not rows)))
    left_out = {name_of_run(settings): why for settings, why in changed.items() if why}
    table = build_table(card, rows)
    document = {"slug": slug, "seed": seed, "rows": rows, "left_out": left_out, "table": table}
    if save:
        found = _measure_mitigations(card, rows, RunOptions("broken", (), seed, scale, urls), run_here)
        document["effects"] = found
    print_result(
        document,
        lambda: format_matrix(rows, left_out, table) + (_minimal_fix_text(found) if save else ""),
        as_json=as_json,
    )
    return comparison_exit_code(row.outcome for row in rows)


def _measure_mitigations(
    card: IncidentSpec, rows: Sequence[Row], options: RunOptions, run_here: Callable[..., Outcome]
) -> Effects:
    """Collect the effect of each mitigation, search for the minimal fix, and save both for drill debriefs."""
    from scenarios.drill import effects as e
    from scenarios.drill.plan import are_compatible

    known = {row.changed: e.measure_run(card, tuple(row.changed.split()), row.outcome) for row in rows[1:-1]}

    def is_fix(settings: tuple[str, ...]) -> bool:
        label = " ".join(settings)
        if label not in known:
            progress(f"{card.slug}: testing {label} as a fix …")
            known[label] = e.measure_run(card, settings, run_here(replace(options, settings=settings), first=False))
        return known[label].is_fix

    adjustable = {toggle.name for toggle in card.toggle if not toggle.staged}
    alone = tuple(
        one for one in known.values() if len(one.settings) == 1 and one.settings[0].partition("=")[0] in adjustable
    )
    untouched = e.measure_run(card, (), rows[0].outcome)
    progress(f"{card.slug}: repeating the broken run to measure variation …")
    further = [run_here(options, first=False)]
    if further[0].violations.count != untouched.violations:
        further += [run_here(options, first=False) for _ in range(2)]
    again = tuple(outcome.violations.count for outcome in further if outcome.verdict == untouched.verdict)
    cure = e.find_minimal_fix(e.fixed_settings(card), is_fix)
    found = e.Effects(e.FORMAT, card.slug, options.seed or 0, untouched, alone, cure, again=again)
    if found.cure:
        beside = ((one, (*found.cure, one)) for one in found.neutral_settings)
        found = replace(
            found, harmless=tuple(one for one, both in beside if are_compatible(card, both) and is_fix(both))
        )
    if (home := effects_home()) is not None:
        e.save(home, found)
    return found


def _minimal_fix_text(found: Effects) -> str:
    home = effects_home()
    kept = f" Saved to {home / found.slug}.json." if home is not None else ""
    return f"\n\nMinimal fix: {listed(found.cure) or 'none found'}.{kept}"
