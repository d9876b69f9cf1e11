"""`faultline attach [RUN]`: attach another client to a running lab, run commands in it, or stop the lab."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import click

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.columns import align_columns
from tui.cli.completers import THEME_OPTION
from tui.cli.exits import GOOD
lazy from cluster.lab.session.live import LiveSession
lazy from cluster.processes.rundir import base_dir, find_running_lab, list_running, other_bases
lazy from tui.cli.dashboard import is_dumb_terminal, print_notice, require_terminal
lazy from tui.cli.lab.dashboard import attach_and_show_lab
lazy from tui.cli.lab.lines import attach_line_client
lazy from tui.cli.lab.one_shot import run_commands
lazy from tui.cli.lab.summary import format_lab_status


@click.command("attach")
@click.argument("run", default="")
@click.option("--observe", "--read-only", "observe", is_flag=True, help="Attach read-only.")
@click.option(
    "--stop",
    "--end",
    "stop",
    is_flag=True,
    help="Stop one lab instead of attaching to it. RUN must be a name, because the numbers shift when a lab stops.",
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
    """Attach to a running lab, send it commands, or stop it.

    A lab is a cluster that `faultline live` or `faultline own` started. With --keep, it keeps running after you quit.

    You can omit RUN if only one lab is running. If several are running, they are listed instead, and RUN is a name or a
    number from that list.
    """
    if as_json and not commands:
        raise UsageError("--json needs --do COMMAND")
    if commands and (observe or stop or lines or theme or ascii_only):
        raise UsageError("--do cannot be combined with --observe, --stop, --lines, --theme or --ascii")
    base = base_dir()
    others = [*other_bases(base)]
    labs = list_running(base, others)
    if stop and not labs:
        raise UsageError("no lab is running, so there is nothing to stop")
    if stop and len(labs) > 1 and not run:
        problem = "several labs are running, so none was stopped; repeat the command with the name of one"
        raise UsageError(_format_labs(problem, labs, numbered=False))
    if stop and run.isdecimal() and all(lab.name != run for lab in labs):
        problem = "to stop a lab, give its name, because the numbers shift when a lab stops"
        raise UsageError(_format_labs(problem, labs, numbered=False))
    if len(labs) > 1 and not run:
        problem = "several labs are running; choose one, for example `faultline attach 1`"
        raise UsageError(_format_labs(problem, labs, numbered=True))
    run_dir = find_running_lab(base, run, others, numbered=not stop)
    if stop:
        return asyncio.run(_stop_lab(run_dir))
    if commands:
        return asyncio.run(run_commands(run_dir, commands, as_json=as_json))
    if lines or is_dumb_terminal():
        return attach_line_client(str(run_dir), observe=observe)
    require_terminal()
    return attach_and_show_lab(str(run_dir), observe=observe, theme=theme, ascii_only=ascii_only)


async def _stop_lab(run_dir: Path) -> int:
    """Stop a running lab, even if other clients are attached. Return the exit code."""
    session = await LiveSession.attach(str(run_dir))
    await session.close(end=True)
    print_notice(f"lab {session.run_dir.name} stopped")
    return GOOD


def _format_labs(problem: str, labs: Sequence[Path], *, numbered: bool) -> str:
    """Return `problem`, and one line per lab with its status and name."""
    states = asyncio.run(_fetch_statuses(labs))
    rows = []
    for number, (state, path) in enumerate(zip(states, labs, strict=True), 1):
        rows.append((f"{number:>3}", state, path.name) if numbered else (f"  {state}", path.name))
    return "\n".join((f"{problem}:", *align_columns(rows)))


async def _fetch_statuses(labs: Sequence[Path]) -> list[str]:
    return await asyncio.gather(*map(_fetch_status, labs))


async def _fetch_status(lab: Path) -> str:
    """Attach briefly as an observer and return the lab's one-line status."""
    try:
        session = await LiveSession.attach(lab, observer=True)
    except EnvironmentFailed:
        return "not responding"
    await session.close()
    return format_lab_status(session.initial)
