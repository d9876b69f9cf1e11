"""`faultline validate DIR`: report all errors in an incident's spec and modules."""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cluster.text.phrases import format_count
from tui.cli.exits import GOOD, USAGE
from tui.cli.incident.options import JSON_OPTION, complete_incident, print_result
from tui.cli.wrapping import wrap_report

if TYPE_CHECKING:
    from scenarios.validation import Validation


@click.command("validate")
@click.argument("path", metavar="DIR", shell_complete=complete_incident)
@JSON_OPTION
def command(path: str, as_json: bool) -> int:
    """Check the spec and modules of the incident in DIR, and report all errors.

    DIR can also be a directory of incidents, or the name of a configured incident. This command imports the incident's
    Python modules.

    Exit codes: 0 valid, 2 invalid.
    """
    from scenarios.validation import validate_incidents

    results = validate_incidents(_find_directories(path))
    errors = [error for result in results for error in result.errors]
    incidents = [{"path": result.path, "slug": result.slug, "valid": not result.errors} for result in results]
    print_result(
        {"valid": not errors, "errors": errors, "incidents": incidents},
        lambda: "\n".join(map(_format_result, results)),
        as_json=as_json,
    )
    return USAGE if errors else GOOD


def _find_directories(text: str) -> list[Path]:
    from scenarios.catalog import incident_file, resolve_incident
    from scenarios.packs.discovery import SPEC_FILE, find_incidents, incident_directory, looks_like_path

    if not looks_like_path(text):
        return [incident_file(resolve_incident(text), SPEC_FILE).parent.resolve()]
    return find_incidents(Path(os.path.expanduser(text))) or [incident_directory(text)]


def _format_result(result: Validation) -> str:
    from cluster.text.plaintext import mask_controls

    count = len(result.errors)
    if count:
        summary = f"✗ {result.path}: {format_count(count, 'error')}"
    else:
        summary = f"✓ {result.path}: {result.slug} is valid{'' if result.has_drill else ' (it has no drill)'}"
    return wrap_report("\n".join(mask_controls(str(line)) for line in (*result.errors, summary)))
