"""`faultline pair SLUG`: run an incident twice with the same faults, workload and seed."""

from pathlib import Path
from typing import TYPE_CHECKING

import click
import msgspec

from cluster.core.errors import FaultlineError
from scenarios.run.time_scale import overload_warning
from tui.cli.incident.options import (
    SLUG_ARGUMENT,
    SLUG_HELP,
    ensure_runs_dir,
    pair_exit_code,
    print_progress,
    print_result,
    probe_backends,
    report_unexpected_exits,
    run_options,
)
from tui.cli.incident.run_in_series import run_one, run_with_repeats
from tui.cli.wrapping import output_width, wrap_report
lazy from scenarios.catalog import load_incident
lazy from scenarios.drill.model.batch_result import SERVED_MIN
lazy from scenarios.drill.scoring.effects import load_minimal_fix
lazy from scenarios.records.outcome import variant_name
lazy from scenarios.run.runner import RunOptions, choose_seed
lazy from scenarios.verdict.drill_warnings import served_warning, unmatched_source_warnings
lazy from scenarios.verdict.expectations import compare_pair
lazy from scenarios.verdict.run_summary import format_pair
lazy from scenarios.watch.description import load_updates
lazy from scenarios.watch.differences import compare_runs
lazy from scenarios.watch.picture.warnings import list_picture_warnings
lazy from scenarios.watch.reducer import apply_updates
lazy from scenarios.watch.run_view import RunView
lazy from tui.modes.incidents.panes.differences import render_plain_text

if TYPE_CHECKING:
    from scenarios.records.outcome import Outcome
    from scenarios.spec.model import IncidentSpec
    from scenarios.watch.differences import Differences

VARIANTS = ("broken", "canonical")  # "canonical" is the stored name of the fixed variant


@click.command("pair", epilog=SLUG_HELP)
@SLUG_ARGUMENT
@run_options
def command(
    slug: str, seed: int | None, scale: float | None, backends: tuple[str, ...], runs: str, as_json: bool
) -> int:
    """Run an incident's broken and fixed variants under the same faults.

    The exit code is 0 if the broken run fails and the fixed run passes.
    """
    incident = load_incident(slug)
    runs_path = ensure_runs_dir(runs)
    run_incident = run_with_repeats if scale is None else run_one
    urls, scale = probe_backends(backends, incident.spec, map(incident.spec.variant_settings, VARIANTS), scale)
    seed = choose_seed(seed)
    outcomes: list[Outcome] = []
    for variant in VARIANTS:
        print_progress(f"{slug}: {variant_name(variant)} …")
        options = RunOptions(variant, (), seed, scale, urls)
        outcomes.append(run_incident(incident, options, runs_path, is_first=not outcomes))
        scale = max(scale, outcomes[-1].scale)
    pair = compare_pair(incident.spec, *outcomes)
    differing = _compare_records(incident.spec, outcomes, is_pack=incident.pack is not None)

    def format_text() -> str:
        compared = (
            ["", "Differences (broken → fixed):", *render_plain_text(differing, output_width())]
            if differing is not None
            else []
        )
        drill = incident.spec.drill
        lesson = []
        if pair.as_expected and drill.right:
            lesson = ["", f"Root cause: {drill.right.rstrip('.')}.", *filter(None, [" ".join(drill.lesson.split())])]
        return "\n".join([wrap_report(format_pair(pair)), *compared, *map(wrap_report, lesson)])

    if incident.pack is not None:
        _warn_about_drill(incident.spec, pair.broken, pair.fixed)
    if not pair.as_expected and (warning := overload_warning(scale, incident.spec.scenario.core_share)):
        print_progress(f"{slug}: {warning}")
    print_result(
        {
            **dict(zip(pair.__struct_encode_fields__, msgspec.structs.astuple(pair), strict=True)),
            "differences": differing,
        },
        format_text,
        as_json=as_json,
    )
    if as_json:
        report_unexpected_exits(outcomes)
    return pair_exit_code(pair)


def _warn_about_drill(spec: IncidentSpec, broken: Outcome, fixed: Outcome) -> None:
    """Warn if the spec's `[drill]` table, which configures the on-call drill, does not fit what the runs recorded."""
    if "ERROR" in (broken.verdict, fixed.verdict):
        return
    try:
        warnings = [
            *unmatched_source_warnings(spec.drill, (broken, fixed)),
            served_warning(spec.drill, fixed, SERVED_MIN),
        ]
    except FaultlineError:  # a run directory has been removed
        return
    for warning in filter(None, warnings):
        print_progress(f"{spec.slug}: warning: {warning}")


def _compare_records(spec: IncidentSpec, outcomes: list[Outcome], *, is_pack: bool) -> Differences | None:
    """Compare what the broken and fixed runs recorded. Return None if either ended in ERROR or cannot be read.

    For a pack, also warn if its picture does not fit these records.
    """
    if any(outcome.verdict == "ERROR" for outcome in outcomes):
        return None
    try:
        broken, fixed = (
            apply_updates(RunView(outcome=outcome), load_updates(spec, Path(outcome.run_dir))) for outcome in outcomes
        )
    except FaultlineError:  # a run directory has been removed
        return None
    for warning in dict.fromkeys((*list_picture_warnings(broken), *list_picture_warnings(fixed))) if is_pack else ():
        print_progress(f"{spec.slug}: warning: {warning}")
    return compare_runs(broken, fixed, load_minimal_fix(spec.scenario.slug, print_progress))
