"""`faultline matrix SLUG`: measure the effect of each of an incident's mitigations in isolation.

A *mitigation* changes one of the broken variant's settings, and its *effect* is the result of a run with only that
change. The *minimal fix* is the smallest set of mitigations that fixes the incident.
"""

import os
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click
import msgspec
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.output_files import SHARED_MODE, check_output, write_output
from cluster.text.output_marks import OutputKind
from tui.cli.incident.options import (
    SLUG_ARGUMENT,
    SLUG_HELP,
    comparison_exit_code,
    ensure_runs_dir,
    parse_backends,
    print_progress,
    print_result,
    probe_backends,
    run_options,
)
from tui.cli.incident.run_in_series import run_autoscaled, run_one
from tui.cli.user_paths import effects_home
from tui.widgets.drawing.spans import join_names
lazy from scenarios.catalog import load_incident
lazy from scenarios.drill.model.batch_result import SERVED_MIN
lazy from scenarios.drill.model.releases import are_compatible
lazy from scenarios.drill.scoring import effects as e
lazy from scenarios.drill.scoring.effects import SHIPPED_FILE, save
lazy from scenarios.records.outcome import variant_name
lazy from scenarios.run.external_servers import why_unusable
lazy from scenarios.run.runner import RunOptions, choose_seed
lazy from scenarios.spec.served import require_served
lazy from scenarios.spec.settings import resolve_settings
lazy from scenarios.verdict.drill_warnings import served_warning
lazy from scenarios.verdict.matrix import build_run_result, build_table, format_matrix, name_of_run, skip_reason_by_run

if TYPE_CHECKING:
    from scenarios.drill.scoring.effects import Effects
    from scenarios.records.outcome import Outcome
    from scenarios.spec.model import IncidentSpec
    from scenarios.verdict.matrix import RunResult


@click.command("matrix", epilog=SLUG_HELP)
@SLUG_ARGUMENT
@click.option(
    "--save",
    is_flag=True,
    help="Also find the smallest set of changes that fixes the incident, and save the results for drill debriefs.",
)
@run_options
def command(
    slug: str, save: bool, seed: int | None, scale: float | None, backends: tuple[str, ...], runs: str, as_json: bool
) -> int:
    """Test an incident's mitigations one at a time.

    This command runs the broken variant, then one run per setting change, then the fixed variant, all with the same
    seed. For some incidents, it also runs every combination of values for two related settings.
    """
    incident = load_incident(slug)
    require_served(incident.spec)  # the drill will rely on these measurements
    if save and incident.pack is not None and os.access(incident.pack, os.W_OK):
        check_output("--save", str(incident.pack / SHIPPED_FILE), OutputKind.EFFECTS)
    runs_path = ensure_runs_dir(runs)
    spec = incident.spec
    seed = choose_seed(seed)
    requested_backends = parse_backends(backends, spec)
    skip_reasons = {
        settings: reason or why_unusable(spec, resolve_settings(spec, "broken", settings), requested_backends)
        for settings, reason in skip_reason_by_run(spec).items()
    }
    plans: list[tuple[str, str, tuple[str, ...]]] = [("broken", "broken", ())]
    plans += [(name_of_run(settings), "broken", settings) for settings, reason in skip_reasons.items() if not reason]
    plans.append(("canonical", "canonical", ()))
    run_incident = partial(run_one if scale is not None else run_autoscaled, incident, runs_dir=runs_path)
    urls, scale = probe_backends(
        backends, spec, [resolve_settings(spec, variant, settings) for _, variant, settings in plans], scale
    )
    rows: list[RunResult] = []
    for number, (label, variant, settings) in enumerate(plans, 1):
        print_progress(f"{slug}: {number} of {len(plans)}: {variant_name(label)} …")
        rows.append(
            build_run_result(label, run_incident(RunOptions(variant, settings, seed, scale, urls), is_first=not rows))
        )
    skipped = {name_of_run(settings): reason for settings, reason in skip_reasons.items() if reason}
    table = build_table(spec, rows)
    document = {"slug": slug, "seed": seed, "rows": rows, "left_out": skipped, "table": table}
    saved = write_error = ""
    if save and incident.pack is not None and any(row.outcome.verdict == "ERROR" for row in rows):
        print_progress(f"{slug}: not saving the results, because a run ended in ERROR")
    elif save and (verdict := rows[0].outcome.verdict) in ("VACUOUS", "ERROR"):
        print_progress(f"{slug}: not saving the results, because each is compared with the broken run: {verdict}")
    elif save:
        effects = _measure_mitigations(spec, rows, RunOptions("broken", (), seed, scale, urls), run_incident)
        document["effects"] = effects
        if not effects.minimal_fix and (warning := served_warning(spec.drill, rows[-1].outcome, SERVED_MIN)):
            print_progress(f"{slug}: warning: {warning}")
        file = None
        try:
            file = _save_effects(effects, incident.pack)
        except (EnvironmentFailed, UsageError, OSError) as error:  # the results took minutes, so print them first
            write_error = str(error)
        saved = _format_minimal_fix(effects, file)
    print_result(
        document,
        lambda: format_matrix(rows, skipped, table) + saved,
        as_json=as_json,
    )
    if write_error:
        raise EnvironmentFailed(write_error)
    return comparison_exit_code(row.outcome for row in rows)


def _measure_mitigations(
    spec: IncidentSpec, rows: Sequence[RunResult], options: RunOptions, run_incident: Callable[..., Outcome]
) -> Effects:
    """Collect the effect of each mitigation from the finished runs in `rows`, and search for the minimal fix."""
    changes = {name_of_run(settings): settings for settings in skip_reason_by_run(spec)}
    measured = {row.run_name: e.measure_run(spec, changes[row.run_name], row.outcome) for row in rows[1:-1]}

    def is_fix(settings: tuple[str, ...]) -> bool:
        label = " ".join(settings)
        if label not in measured:
            print_progress(f"{spec.slug}: testing {label} as a fix …")
            measured[label] = e.measure_run(
                spec, settings, run_incident(replace(options, settings=settings), is_first=False)
            )
        return measured[label].is_fix

    # A staged setting configures the failure rather than the service, so it is not a mitigation.
    adjustable = {setting.name for setting in spec.settings if not setting.configures_failure}
    single_changes = tuple(
        item for item in measured.values() if len(item.changes) == 1 and item.changes[0].partition("=")[0] in adjustable
    )
    unmitigated = e.measure_run(spec, (), rows[0].outcome)
    print_progress(f"{spec.slug}: repeating the broken run to measure run-to-run variance …")
    repeats = [run_incident(options, is_first=False)]
    if repeats[0].violations.count != unmitigated.violations:
        repeats += [run_incident(options, is_first=False) for _ in range(2)]
    repeat_counts = tuple(outcome.violations.count for outcome in repeats if outcome.verdict == unmitigated.verdict)
    minimal_fix = e.find_minimal_fix(e.changes_to_fixed_variant(spec), is_fix)
    effects = e.Effects(
        e.FORMAT,
        spec.slug,
        options.seed or 0,
        unmitigated,
        single_changes,
        minimal_fix,
        repeat_violations=repeat_counts,
    )
    if effects.minimal_fix:
        combinations = ((item, (*effects.minimal_fix, item)) for item in effects.decoy_candidates)
        effects = replace(
            effects, harmless=tuple(item for item, both in combinations if are_compatible(spec, both) and is_fix(both))
        )
    return effects


def _save_effects(effects: Effects, pack: Path | None) -> Path | None:
    """Save the effects, and return the path of the file, or None if there is nowhere to save them.

    `pack` is the directory of an incident that is not built in. The file goes there if that directory is writable, and
    otherwise in the user's state directory.
    """
    if pack is not None and os.access(pack, os.W_OK):
        content = msgspec.json.format(msgspec.json.encode(effects), indent=1) + b"\n"
        write_output(pack / SHIPPED_FILE, content, SHARED_MODE)
        return pack / SHIPPED_FILE
    home = effects_home()
    return save(home, effects) if home is not None else None


def _format_minimal_fix(effects: Effects, file: Path | None) -> str:
    location = f" Saved to {file}." if file is not None else ""
    return f"\n\nMinimal fix: {join_names(effects.minimal_fix) or 'none found'}.{location}"
