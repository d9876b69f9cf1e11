"""`faultline demo --talk`: list, rehearse or present a talk."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.session.idle import IdleSession
from cluster.session.live import LiveSession
from cluster.talks.live import LivePerformance, open_performance
from cluster.talks.recorded import find_fallback, recording_path, save_rehearsal
from cluster.talks.simulated import SimulatedPerformance
from cluster.talks.talk import Talk
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.view import EMPTY
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from tui.cli.exits import GOOD, INTERRUPTED, VIOLATION
from tui.cli.launcher_name import with_launcher_name
from tui.cli.share_options import mirror_modes
from tui.state import UiState

if TYPE_CHECKING:
    from tui.web.settings import ShareSettings

RECORDINGS_KEPT = 30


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


def rehearse_talk(talk: Talk, runs_dir: Path) -> int:
    """Run every step and print its caption. Keep the recording as the talk's fallback if all of them succeed."""
    checked = format_count(sum(len(step.expect) for step in talk.steps), "expectation")
    summary = f"ready: {format_count(len(talk.steps), 'step')} ran and {checked} held"
    if talk.simulated:
        is_ready = asyncio.run(_run_steps(talk, SimulatedPerformance(talk)))
        print(summary if is_ready else "NOT READY")
        return GOOD if is_ready else VIOLATION
    path = recording_path(talk, runs_dir)
    path.parent.mkdir(mode=0o700, exist_ok=True)
    attempt = path.with_suffix(".failed.flt")
    attempt.unlink(missing_ok=True)
    for old in sorted(path.parent.glob("*.flt"), key=lambda file: file.stat().st_mtime)[:-RECORDINGS_KEPT]:
        if old != path:
            old.unlink()
    try:
        is_ready = asyncio.run(_record_steps(talk, attempt))
    except BaseException:
        attempt.unlink(missing_ok=True)
        raise
    if not is_ready:
        print(with_launcher_name(f"NOT READY. To examine the run: faultline replay {quote_path(str(attempt))}"))
        return VIOLATION
    save_rehearsal(talk, attempt, runs_dir)
    print(f"{summary}; the recording is saved")
    return GOOD


async def _record_steps(talk: Talk, record: Path) -> bool:
    """Return whether every step succeeded. Raise `EnvironmentFailed` if the recording is incomplete."""
    async with open_performance(talk, str(record)) as performance:
        is_ready = await _run_steps(talk, performance)
    if failure := performance.view.write_failures.get(CommandOutcome.RECORDING_STOPPED):
        raise EnvironmentFailed(f"cannot save the rehearsal: {failure.answer}")
    if performance.connection_error or not performance.is_closed:
        raise performance.describe_end()
    return is_ready


async def _run_steps(talk: Talk, performance: LivePerformance | SimulatedPerformance) -> bool:
    for index in range(len(talk.steps)):
        try:
            scene = (await performance.perform(index))[-1]
        except UsageError as error:
            print(mask_controls(f"step {index + 1} failed: {error}"))
            return False
        print(mask_controls(f"step {index + 1}: {f'{scene.question} {scene.caption}'.strip()}"), flush=True)
    return True


async def present_talk(
    talk: Talk, runs_dir: Path, first_part: int, ui: UiState, theme: str, share: ShareSettings | None
) -> int:
    """Show the talk until the speaker quits. Unless `ui.has_lab`, only the recording is used."""
    from tui.app import DashboardOptions
    from tui.cli.dashboard import build_app, print_notice, require_terminal, run_app
    from tui.modes.incidents.mode import IncidentsMode
    from tui.modes.talk.controller import Presentation
    from tui.modes.talk.mode import TalkMode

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
