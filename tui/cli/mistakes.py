"""`--break '?'`: the known mistakes of the protocols, what each does, and how to see it."""

from __future__ import annotations

from collections.abc import Iterable

import click

from cluster.commands.mistakes import MISTAKES
from tui.cli.typed_commands import as_typed
from tui.cli.wrapping import wrap_words

LIST = "?"


def listed(live: bool) -> str:
    """Each with what it does below. `live`: in a running lab there is something to do; the simulator finds them all by itself."""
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
    """The callback of an option that takes mistakes."""
    if LIST in (names := tuple(names)):
        click.echo(as_typed(listed(live=ctx.info_name == "live")))
        ctx.exit(0)
    return names
