"""`faultline show SLUG`: print an incident's report, settings, faults, errata and lesson."""

import click

from cluster.core.errors import UsageError
from tui.cli.incident.options import JSON_OPTION, SLUG_ARGUMENT, SLUG_HELP, print_result
from tui.cli.wrapping import wrap_report
lazy from scenarios.catalog import find_entry
lazy from scenarios.spec.json_names import spec_to_json
lazy from scenarios.verdict.incident_description import (
    format_spec,
    format_unimplemented_incident,
    unimplemented_incident_to_json,
)


@click.command("show", epilog=SLUG_HELP)
@SLUG_ARGUMENT
@JSON_OPTION
def command(slug: str, as_json: bool) -> int:
    """Describe an incident: its original report, settings, faults and symptoms."""
    found = find_entry(slug)
    if found.error:
        raise UsageError(found.error)
    if (spec := found.spec) is None:
        print_result(
            unimplemented_incident_to_json(found.row),
            lambda: wrap_report(format_unimplemented_incident(found.row)),
            as_json=as_json,
        )
    else:
        print_result(spec_to_json(spec), lambda: wrap_report(format_spec(spec)), as_json=as_json)
    return 0
