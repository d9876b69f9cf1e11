"""`faultline meta SLUG`: run an incident's metamorphic tests.

A metamorphic test changes some of the incident's settings, and checks that the run has the expected verdict.
"""

from functools import partial
from typing import TYPE_CHECKING

import click

from cluster.core.errors import UsageError
from tui.cli.exits import GOOD, VIOLATION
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
from tui.cli.wrapping import wrap_report
lazy from scenarios.catalog import load_incident
lazy from scenarios.run.external_servers import why_unusable
lazy from scenarios.run.runner import RunOptions, choose_seed
lazy from scenarios.spec.settings import resolve_settings
lazy from scenarios.verdict.expectations import check_case
lazy from scenarios.verdict.run_summary import format_cases

if TYPE_CHECKING:
    from scenarios.verdict.expectations import CaseResult


@click.command("meta", epilog=SLUG_HELP)
@SLUG_ARGUMENT
@run_options
def command(
    slug: str, seed: int | None, scale: float | None, backends: tuple[str, ...], runs: str, as_json: bool
) -> int:
    """Run an incident's metamorphic tests.

    Each test runs the incident with different settings, and checks that the verdict is consistent with the root
    cause.
    """
    incident = load_incident(slug)
    if not incident.workload_module.METAMORPHIC:
        raise UsageError(f"{slug} has no metamorphic tests: define METAMORPHIC in its workload.py")
    runs_path = ensure_runs_dir(runs)
    spec = incident.spec
    requested_backends = parse_backends(backends, incident.spec)
    planned_cases = [
        (case_spec, tuple(f"{name}={value}" for name, value in case_spec.overrides.items()))
        for case_spec in incident.workload_module.METAMORPHIC
    ]
    resolved_settings = {
        case_spec.name: resolve_settings(spec, case_spec.base, settings) for case_spec, settings in planned_cases
    }
    # If no case can run on these servers, probing for the broken variant below reports the reason.
    skipped = {
        name: reason
        for name, resolved in resolved_settings.items()
        if (reason := why_unusable(spec, resolved, requested_backends))
    }
    runnable = [resolved for name, resolved in resolved_settings.items() if name not in skipped]
    run_incident = partial(run_one if scale is not None else run_autoscaled, incident, runs_dir=runs_path)
    urls, scale = probe_backends(backends, spec, runnable or [spec.variant_settings("broken")], scale)
    seed = choose_seed(seed)
    cases: list[CaseResult] = []
    for case_spec, settings in planned_cases:
        if case_spec.name in skipped:
            print_progress(f"{slug}: {case_spec.name}: skipped: {skipped[case_spec.name]}")
            continue
        print_progress(f"{slug}: {case_spec.name} …")
        cases.append(
            check_case(
                case_spec, run_incident(RunOptions(case_spec.base, settings, seed, scale, urls), is_first=not cases)
            )
        )
    document = {"slug": slug, "seed": seed, "cases": cases, "left_out": skipped}
    print_result(document, lambda: wrap_report(format_cases(cases)), as_json=as_json)
    if all(case.as_expected for case in cases):
        return GOOD
    return comparison_exit_code(case.outcome for case in cases) or VIOLATION
