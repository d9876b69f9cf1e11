"""`faultline incidents`: list the incidents and their latest verdicts."""

import click

from tui.cli.exits import GOOD, USAGE
from tui.cli.incident.options import JSON_OPTION, RUNS_OPTION, ensure_runs_dir, print_progress, print_result
from tui.cli.wrapping import wrap_report
lazy from scenarios.catalog import errors_without_entry, list_entries, scan_specs
lazy from scenarios.verdict.incident_list import format_incident_list, incident_list_to_json
lazy from scenarios.verdict.verdicts import last_runs


@click.command("incidents")
@RUNS_OPTION
@JSON_OPTION
def command(runs: str, as_json: bool) -> int:
    """List the incidents by family, with their latest verdicts.

    The exit code is 2 if an incident spec is invalid.
    """
    catalog = scan_specs()
    listed = list_entries(catalog)
    runs_path = ensure_runs_dir(runs)
    last = {entry.row.slug: last_runs(runs_path, entry.row.slug) for entry in listed if entry.spec is not None}
    print_result(
        incident_list_to_json(listed, last), lambda: wrap_report(format_incident_list(listed, last)), as_json=as_json
    )
    for error in errors_without_entry(catalog):
        print_progress(error)
    return USAGE if catalog.has_errors else GOOD
