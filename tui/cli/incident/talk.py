"""`faultline talk`: list, rehearse or present a talk."""

import asyncio
from contextlib import AsyncExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.lab.session.idle import IdleSession
from cluster.lab.session.live import LiveSession
from cluster.telemetry.view import EMPTY
from cluster.text.columns import align_columns
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from scenarios.talks.live import open_performance
from scenarios.talks.loading import SHIPPED_TALKS, load_talk
from scenarios.talks.recorded import find_fallback, find_rehearsed_talk
from scenarios.talks.talk import Talk
from tui.cli.completers import THEME_OPTION, complete, list_talks
from tui.cli.exits import GOOD, INTERRUPTED
from tui.cli.incident.options import RUNS_OPTION, ensure_runs_dir
from tui.cli.incident.talk_rehearsal import rehearse_talk
from tui.cli.launcher_name import with_launcher_name
from tui.cli.share_options import mirror_modes, reject_share, share_options
from tui.state import UiState
lazy from tui.cli.incident.talk_export import export_talk

if TYPE_CHECKING:
    from tui.web.settings import ShareSettings


@click.command("talk")
@click.argument("name", metavar="[NAME|FILE]", required=False, shell_complete=complete(list_talks, files=True))
@click.option("--list", "list_only", is_flag=True, help="Print the talk's steps, and exit.")
@click.option("--at", "part", type=click.IntRange(1), default=1, metavar="N", help="Start at the Nth part.")
@click.option(
    "--rehearse", is_flag=True, help="Run and record the talk without the UI, and report whether it is ready."
)
@click.option("--recorded", is_flag=True, help="Replay the rehearsal instead of running a cluster.")
@click.option("--export", metavar="FILE.html", help="Save the talk as a web page that needs no server.")
@THEME_OPTION
@click.option("--ascii", "ascii_only", is_flag=True, help="Draw with ASCII characters only.")
@RUNS_OPTION
@share_options()
def command(name: str | None, **options: Any) -> int:
    """Present a talk on a live or simulated cluster. Without NAME or FILE, list the talks."""
    if name is not None:
        return run_talk(name, **options)
    if options["part"] > 1 or any(value for key, value in options.items() if key not in ("part", "list_only")):
        raise UsageError(f"no talk given; choose from {', '.join(SHIPPED_TALKS)}, or a file")
    print("\n".join(align_columns([(name, load_talk(name).title) for name in SHIPPED_TALKS])))
    print(with_launcher_name("\nTo present one: faultline talk raft"))
    return GOOD


def run_talk(
    name: str,
    list_only: bool,
    part: int,
    rehearse: bool,
    recorded: bool,
    export: str | None,
    theme: str,
    ascii_only: bool,
    runs: str,
    share: ShareSettings | None,
) -> int:
    """Do what the options of `talk` or `demo --talk` ask for, and return the exit code."""
    if list_only or rehearse:
        reject_share(share, "--list or --rehearse")
    if export is not None and (list_only or part > 1 or share is not None):
        raise UsageError("--export saves a whole talk, and cannot be used with --list, --at or --share")
    talk = load_talk(name)
    if rehearse and (list_only or part > 1 or recorded):
        raise UsageError("--rehearse runs the whole talk, and cannot be combined with --list, --at or --recorded")
    runs_dir = ensure_runs_dir(runs)
    if recorded or (export is not None and not rehearse):
        talk = find_rehearsed_talk(talk, runs_dir) or talk
    if part > len(talk.part_starts):
        raise UsageError(f"--at {part} is out of range: the talk ends with part {len(talk.part_starts)}")
    ui = UiState(screen="talk", ascii=ascii_only, has_lab=not recorded)
    if export is not None:
        return export_talk(talk, runs_dir, export, ui, theme, rehearse=rehearse)
    if list_only or rehearse:
        return list_talk(talk, runs_dir) if list_only else rehearse_talk(talk, runs_dir)
    return asyncio.run(present_talk(talk, runs_dir, part - 1, ui, theme, share))


def list_talk(talk: Talk, runs_dir: Path) -> int:
    """Print the parts, and what each step does."""
    status = "rehearsed" if find_fallback(talk, runs_dir) else "not rehearsed yet"
    status = "simulated" if talk.simulated else status
    print(mask_controls(f"{talk.title} ({format_count(len(talk.steps), 'step')}, {status})"))
    for index, step in enumerate(talk.steps):
        if index in talk.part_starts:
            print(mask_controls(f"Part {talk.part_starts.index(index) + 1}: {talk.part_title(index)}"))
        actions = [*step.prepare, *step.do, *([f"until {step.until}"] if step.until else [])]
        print(mask_controls(f"{index + 1:>4}  {step.view:<9}  {'; '.join(actions)}".rstrip()))
    return GOOD


async def present_talk(
    talk: Talk, runs_dir: Path, first_part: int, ui: UiState, theme: str, share: ShareSettings | None
) -> int:
    """Show the talk until the speaker quits. Unless `ui.has_lab`, only the recording is used."""
    # Before the lab starts, so that its events do not wait for the imports.
    from tui.app import DashboardOptions  # noqa: PLC0415
    from tui.cli.dashboard import build_app, print_notice, require_terminal, run_app  # noqa: PLC0415
    from tui.modes.incidents.mode import IncidentsMode  # noqa: PLC0415
    from tui.modes.talk.controller import Presentation  # noqa: PLC0415
    from tui.modes.talk.mode import TalkMode  # noqa: PLC0415

    recorded = find_fallback(talk, runs_dir)
    if talk.simulated and not ui.has_lab:
        raise UsageError("a simulated talk is the same every time, and has no recording: omit --recorded")
    if recorded is None and not ui.has_lab:
        raise UsageError("this talk has no recording, or its commands have changed: run it with --rehearse first")
    require_terminal()
    async with AsyncExitStack() as stack:
        modes = await stack.enter_async_context(mirror_modes(share))
        live = None
        try:
            if ui.has_lab and not talk.simulated:
                print_notice(f"starting {format_count(talk.nodes, 'node')} …")
                live = await stack.enter_async_context(open_performance(talk))
        except EnvironmentFailed as error:
            if recorded is None:
                raise
            print_notice(f"showing the recording, because the lab did not start: {error}")
        session = IdleSession() if live is None else await LiveSession.attach(live.session.run_dir, "speaker")
        view = session.initial if isinstance(session, LiveSession) else EMPTY
        mode = TalkMode(Presentation(talk, live, recorded, first_part))
        options = DashboardOptions([IncidentsMode(runs_dir), mode, *modes])
        app = build_app(session, view, replace(ui, has_lab=live is not None), theme, options)
        return INTERRUPTED if await run_app(app, session) else GOOD
