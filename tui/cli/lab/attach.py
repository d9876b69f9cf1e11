"""`faultline attach [RUN]`: attach another client to a running lab, run commands in it, or stop the lab."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from pathlib import Path

import click

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.columns import align_columns
from tui.cli.completers import THEME_OPTION
from tui.cli.exits import GOOD


@click.command("attach")
@click.argument("run", default="")
@click.option("--observe", "--read-only", "observe", is_flag=True, help="Attach read-only.")
@click.option(
    "--stop",
    "--end",
    "stop",
    is_flag=True,
    help="Stop the lab instead of attaching to it.",
)
@click.option(
    "--do",
    "commands",
    multiple=True,
    metavar="COMMAND",
    help="Run a command, such as 'crash leader', and exit once it is in effect (repeatable).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the results of --do as JSON.")
@click.option("--lines", is_flag=True, help="Plain-text interface for screen readers and braille displays.")
@THEME_OPTION
@click.option("--ascii", "ascii_only", is_flag=True, help="Draw with ASCII characters only.")
def command(
    run: str,
    observe: bool,
    stop: bool,
    lines: bool,
    theme: str,
    ascii_only: bool,
    commands: Sequence[str] = (),
    as_json: bool = False,
) -> int:
    """Attach to a running lab.

    RUN is the lab's name or number. You can omit RUN if only one lab is running. If you omit it while several labs
    are running, they are listed.
    """
    from cluster.processes.rundir import base_dir, find_running_lab, list_running, other_bases
    from tui.cli.dashboard import is_dumb_terminal, require_terminal
    from tui.cli.lab.dashboard import attach_and_show_lab

    if as_json and not commands:
        raise UsageError("--json needs --do COMMAND")
    if commands and (observe or stop or lines or theme or ascii_only):
        raise UsageError("--do cannot be combined with --observe, --stop, --lines, --theme or --ascii")
    base = base_dir()
    others = [*other_bases(base)]
    if not run and len(labs := list_running(base, others)) > 1:
        advice = "pass a lab's name with --stop" if stop else "choose one, for example `faultline attach 1`"
        raise UsageError("\n".join((f"several labs are running; {advice}:", *asyncio.run(_list_labs(labs)))))
    run_dir = find_running_lab(base, run, others, numbered=not stop)
    if stop:
        return asyncio.run(_stop_lab(run_dir))
    if commands:
        from tui.cli.lab.one_shot import run_commands

        return asyncio.run(run_commands(run_dir, commands, as_json=as_json))
    if lines or is_dumb_terminal():
        from tui.cli.lab.lines import attach_line_client

        return attach_line_client(str(run_dir), observe=observe)
    require_terminal()
    return attach_and_show_lab(str(run_dir), observe=observe, theme=theme, ascii_only=ascii_only)


async def _stop_lab(run_dir: Path) -> int:
    """Stop a running lab, even if other clients are attached. Return the exit code."""
    from cluster.lab.session.live import LiveSession
    from tui.cli.dashboard import print_notice

    session = await LiveSession.attach(str(run_dir))
    await session.close(end=True)
    print_notice(f"lab {session.run_dir.name} stopped")
    return GOOD


async def _list_labs(labs: Sequence[Path]) -> list[str]:
    """Return one line per lab, with its number, status and name."""
    states = await asyncio.gather(*map(_fetch_status, labs))
    numbered = enumerate(zip(states, labs, strict=True), 1)
    return align_columns([(f"{number:>3}", state, path.name) for number, (state, path) in numbered])


async def _fetch_status(lab: Path) -> str:
    """Attach briefly as an observer and return the lab's one-line status."""
    from cluster.lab.session.live import LiveSession
    from tui.cli.lab.summary import format_lab_status

    try:
        session = await LiveSession.attach(lab, observer=True)
    except EnvironmentFailed:
        return "not responding"
    await session.close()
    return format_lab_status(session.initial)
