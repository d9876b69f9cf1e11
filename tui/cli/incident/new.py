"""`faultline new DIR`: create a small working incident to edit."""

import os
import shlex
from pathlib import Path

import click

from cluster.core.errors import UsageError
from cluster.runtime.manual import locate_page
from tui.cli.exits import GOOD
from tui.cli.incident.options import JSON_OPTION, print_result
lazy from cluster.processes.rundir import absolute_path, require_utf8
lazy from cluster.text.plaintext import mask_controls
lazy from scenarios.catalog import reserved_slug_error
lazy from scenarios.packs.scaffold import FILES, create_incident
lazy from scenarios.spec.parts import suggest_slug


@click.command("new", epilog=f"\b\nTutorial: {locate_page('docs/tutorials/new-incident.md')}")
@click.argument("directory", metavar="DIR", type=click.Path())
@JSON_OPTION
def command(directory: str, as_json: bool) -> int:
    """Create a small working incident with a drill in DIR.

    The incident is named after the directory. Existing files are never overwritten.
    """
    if not directory:
        raise UsageError("DIR is an empty string: name the directory to create, such as my-incident")
    path = Path(os.path.expanduser(directory))
    resolved = Path(os.path.realpath(absolute_path(path)))
    require_utf8(resolved)
    slug = suggest_slug(resolved.name)
    if reserved_slug_error(slug):
        slug = f"my-{slug}"
    create_incident(path, slug)
    argument = mask_controls(shlex.quote(str(path) if path.is_absolute() or str(path)[0] == "." else f"./{path}"))
    lines = [
        f"Created the incident {slug} in {argument}:",
        *(f"  {name:<14} {description}" for name, description in FILES.items()),
        "",
        "Next steps:",
        *(f"  faultline {name} {argument}" for name in ("validate", "pair", "drill")),
    ]
    document = {"slug": slug, "path": str(resolved), "files": list(FILES)}
    print_result(document, lambda: "\n".join(lines), as_json=as_json)
    return GOOD
