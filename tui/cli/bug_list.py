"""The `--break` option, and its list of the injectable protocol bugs."""

from collections.abc import Iterable

import click

from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.text.wrapping import wrap_words
from tui.cli.completers import complete, list_bugs
from tui.cli.launcher_name import with_launcher_name

LIST_BUGS_VALUE = "?"


def format_bug_list(live: bool) -> str:
    """Format each bug with its effect. If `live` (the list is for a real cluster), add the commands that trigger it."""
    lines = []
    for name, bug in sorted(INJECTED_BUGS.items()):
        trigger = ", then ".join(bug.trigger_commands) or f"faultline sim --break {name}"
        lines += [
            name,
            *wrap_words(bug.description, 80, first_prefix="  ", next_prefix="  "),
            *([f"  to trigger: {trigger}"] if live else []),
        ]
    return "\n".join(lines)


def list_bugs_if_requested(ctx: click.Context, param: click.Parameter, names: Iterable[str]) -> tuple[str, ...]:
    """Handle `--break`: print the list of bugs and exit if a value is "?", or else return the values."""
    if LIST_BUGS_VALUE in (names := tuple(names)):
        print(with_launcher_name(format_bug_list(live=ctx.info_name == "live")))
        ctx.exit(0)
    return names


break_option = click.option(
    "--break",
    "--bug",
    "bugs",
    multiple=True,
    metavar="BUG",
    callback=list_bugs_if_requested,
    shell_complete=complete(list_bugs),
    help="Inject a protocol bug (repeatable). `--break '?'` lists the bugs.",
)
