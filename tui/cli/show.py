"""`faultline show SLUG`: print an incident's report, settings, faults, errata and lesson."""

from __future__ import annotations

import click

from cluster.core.errors import UsageError
from tui.cli.incident_options import JSON, SLUG, SLUG_HELP, print_result
from tui.cli.wrapping import wrap_report


@click.command("show", epilog=SLUG_HELP)
@SLUG
@JSON
def command(slug: str, as_json: bool) -> int:
    """Describe an incident: its original report, settings, faults and symptoms."""
    from scenarios.catalog import entry
    from scenarios.verdict.report import format_report_row, format_spec, report_row_to_json, spec_to_json

    found = entry(slug)
    if found.wrong:
        raise UsageError(found.wrong)
    if (spec := found.card) is None:
        print_result(report_row_to_json(found.row), lambda: wrap_report(format_report_row(found.row)), as_json=as_json)
    else:
        print_result(spec_to_json(spec), lambda: wrap_report(format_spec(spec)), as_json=as_json)
    return 0
