"""`faultline run SLUG`: run the broken or the fixed variant of an incident, and report its verdict."""

import click

from cluster.core.errors import EnvironmentFailed, UsageError
from tui.cli.completers import complete, list_themes
from tui.cli.incident.options import (
    SLUG_ARGUMENT,
    SLUG_HELP,
    VariantChoice,
    ensure_runs_dir,
    exit_code,
    print_progress,
    print_result,
    probe_backends,
    report_unexpected_exits,
    run_options,
)
from tui.cli.incident.run_in_series import run_one, run_with_repeats
from tui.cli.wrapping import wrap_report
lazy from scenarios.catalog import load_incident
lazy from scenarios.records.outcome import outcome_without_run, variant_name
lazy from scenarios.run.runner import RunOptions
lazy from scenarios.spec.backends import needed_backends
lazy from scenarios.spec.settings import resolve_settings
lazy from scenarios.verdict.run_summary import format_run
lazy from tui.cli.incident.run_lines import run_with_announcements
lazy from tui.cli.incident.watch import watch_run


@click.command("run", epilog=SLUG_HELP)
@SLUG_ARGUMENT
@click.option("--variant", type=VariantChoice(), default="broken", show_default=True, help="The variant to run.")
@click.option(
    "--set", "settings", multiple=True, metavar="SETTING=VALUE", help="Override a setting of the variant (repeatable)."
)
@click.option("--watch", is_flag=True, help="Show the run in the interactive dashboard.")
@click.option("--lines", is_flag=True, help="Print events as plain text, for screen readers and braille displays.")
@click.option(
    "--theme",
    default="",
    shell_complete=complete(list_themes),
    help="Color theme for --watch: paper, deuteranopia, tritanopia or any Textual theme.",
)
@click.option("--ascii", "ascii_only", is_flag=True, help="Use only ASCII symbols with --watch.")
@click.option(
    "--without",
    multiple=True,
    type=click.Choice(["faults", "workload"], case_sensitive=False),
    help="Omit the faults or the workload. The expected verdict is then VACUOUS (nothing was tested).",
)
@click.option("--exact", is_flag=True, help="Use the exact timing from the original incident report.")
@run_options
def command(
    slug: str,
    variant: str,
    settings: tuple[str, ...],
    watch: bool,
    lines: bool,
    theme: str,
    ascii_only: bool,
    without: tuple[str, ...],
    exact: bool,
    seed: int | None,
    scale: float | None,
    backends: tuple[str, ...],
    runs: str,
    as_json: bool,
) -> int:
    """Run an incident on real processes and check the results.

    Exit codes: 0 PASS, 1 FAIL, 2 usage error, 3 VACUOUS (the run proved nothing), 4 ERROR.
    """
    _check_output_options(watch=watch, lines=lines, as_json=as_json, without=without)
    incident = load_incident(slug)
    if exact:
        if scale not in (None, 1.0):
            raise UsageError("--exact cannot be combined with --scale")
        scale = incident.spec.scenario.original_time_scale
        if not as_json:
            duration_s = incident.spec.scenario.duration_s * scale
            print_progress(f"{slug}: with the original timing, the run takes up to {duration_s:.0f} s")
    resolved_settings = resolve_settings(incident.spec, variant, settings)  # reject invalid settings first
    # The dashboard can also run the other variant.
    settings_per_run = (
        [resolved_settings, *map(incident.spec.variant_settings, ("broken", "canonical"))]
        if watch
        else [resolved_settings]
    )
    may_repeat = scale is None
    try:
        urls, scale = probe_backends(backends, incident.spec, settings_per_run, scale)
    except EnvironmentFailed as error:
        if not as_json:
            raise
        # With --json, a run that could not start still prints a report with the usual fields.
        print_result(
            outcome_without_run(slug, variant, resolved_settings, seed or 0, scale or 1.0, str(error)),
            str,
            as_json=True,
        )
        return exit_code("ERROR")
    options = RunOptions(variant, settings, seed, scale, urls, without)
    for unused in options.backends.keys() - needed_backends(incident.spec.backends, resolved_settings).keys():
        print_progress(f"{slug}: ignoring --backend {unused}: the selected settings do not use this backend")
    if watch:
        return watch_run(slug, options, ensure_runs_dir(runs), theme=theme, ascii_only=ascii_only)
    if lines:
        return run_with_announcements(slug, options, ensure_runs_dir(runs), may_repeat=may_repeat)
    if not as_json:
        print_progress(f"{slug}: {variant_name(variant)} …")
    run_incident = run_with_repeats if may_repeat else run_one
    outcome = run_incident(incident, options, ensure_runs_dir(runs), is_first=True)
    print_result(outcome, lambda: wrap_report(format_run(outcome)), as_json=as_json)
    if as_json:
        report_unexpected_exits([outcome])
    return exit_code(outcome.verdict)


def _check_output_options(*, watch: bool, lines: bool, as_json: bool, without: tuple[str, ...]) -> None:
    if watch and as_json:
        raise UsageError("--json cannot be combined with --watch")
    if watch and "workload" in without:
        raise UsageError("--without workload cannot be combined with --watch")
    if lines and (watch or as_json or without):
        raise UsageError("--lines cannot be combined with --watch, --json or --without")
