"""`--break '?'`: lists the injectable protocol bugs."""

from __future__ import annotations

from collections.abc import Iterable

import click

from cluster.commands.mistakes import MISTAKES
from tui.cli.typed_commands import as_typed
from tui.cli.wrapping import wrap_words

LIST = "?"


def listed(live: bool) -> str:
    """Format each bug with its effect. With `live`, add how to trigger it; the simulator needs no such steps."""
    lines = []
    for name, mistake in sorted(MISTAKES.items()):
        how = ", then ".join(mistake.shown_by) or f"faultline sim --break {name}"
        lines += [
            name,
            *wrap_words(mistake.does, 80, first="  ", rest="  "),
            *([f"  to trigger: {how}"] if live else []),
        ]
    return "\n".join(lines)


def list_if_asked(ctx: click.Context, param: click.Parameter, names: Iterable[str]) -> tuple[str, ...]:
    """Handle `--break`: print the list of bugs and exit if a value is "?", or else return the values."""
    if LIST in (names := tuple(names)):
        click.echo(as_typed(listed(live=ctx.info_name == "live")))
        ctx.exit(0)
    return names
