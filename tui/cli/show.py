"""`faultline show SLUG`: print an incident's report, settings, faults, errata and lesson."""

from __future__ import annotations

import click

from cluster.core.errors import UsageError
from tui.cli.incident import JSON, SLUG, SLUG_HELP, put
from tui.cli.wrapping import wrap_report


@click.command("show", epilog=SLUG_HELP)
@SLUG
@JSON
def command(slug: str, as_json: bool) -> int:
    """Describe an incident: report, settings, faults, what to watch, and errata."""
    from scenarios.catalog import entry
    from scenarios.verdict.report import document_of_card, document_of_row, words_of_card, words_of_row

    found = entry(slug)
    if found.wrong:
        raise UsageError(found.wrong)
    if (card := found.card) is None:
        put(document_of_row(found.row), lambda: wrap_report(words_of_row(found.row)), as_json=as_json)
    else:
        put(document_of_card(card), lambda: wrap_report(words_of_card(card)), as_json=as_json)
    return 0
