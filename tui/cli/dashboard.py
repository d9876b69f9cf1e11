"""The dashboard's way in: a terminal, a session, the app, and a clean way out.

Law 1: who waits for a key's effect waits for no one else: what can be loaded early is, and what stays for good is not collected.
Law 2: the terminal is given back as it was, however the dashboard ends.
"""

from __future__ import annotations

import asyncio
import gc
import importlib
import os
import signal
import sys
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from cluster.session.live import LiveSession
from cluster.session.protocol import Session
from cluster.telemetry.control import LabSpec
from cluster.telemetry.script.results import ScriptTracker
from cluster.telemetry.view import ClusterView
from cluster.text.escaping import quote_path
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, TRACEBACK_HINT, TRACEBACK_VARIABLE, with_whole_words
from tui.cli.first_rows import FirstRows
from tui.cli.garbage import collect_while_quiet
from tui.cli.places import config_file, runs_home, state_home
from tui.cli.script_player import Steps, derive_interactive_verdict, play_once_ready
from tui.cli.typed_commands import as_typed
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.lab.state import LabState
from tui.modes.registry import load_modes
from tui.state import UiState

if TYPE_CHECKING:
    from tui.app import DashboardOptions, FaultlineApp

# Textual paints what a frame has changed at its own next tick, read at import. Frames are few, so ticks may be close: half of 8 ms.
os.environ.setdefault("TEXTUAL_FPS", "120")
# Keys come in on one thread and pictures go out on another: at the default of 5 ms each would wait so long for a busy third.
SWITCH_INTERVAL_S = 0.0005
# By then it stands, and until then nothing is garbage.
FIRST_PICTURE_WITHIN_S = 1.0
UNDRAWABLE = ("dumb", "unknown")  # TERM of terminals whose cursor cannot be moved


def only_lines() -> bool:
    """Whether somebody sits at a terminal that shows text and nothing else."""
    return sys.stdin.isatty() and sys.stdout.isatty() and os.environ.get("TERM") in UNDRAWABLE


def need_terminal() -> None:
    """Raises `EnvironmentFailed` when there is none to draw on."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise EnvironmentFailed("the dashboard needs a terminal (to run without one: faultline live --headless)")
    for name in ("COLUMNS", "LINES"):  # exported once, they would hold for every size that the terminal takes later
        os.environ.pop(name, None)
    if os.environ.get("TERM") in UNDRAWABLE:
        raise EnvironmentFailed(
            f"the dashboard does not support TERM={os.environ['TERM']} (to run without it: faultline live --headless)"
        )


def run_dashboard(spec: LabSpec, steps: Steps, *, theme: str, ascii_only: bool, reads_stdin: bool) -> int:
    """Start a lab and sit down at it."""
    if reads_stdin:
        try:
            os.dup2(os.open("/dev/tty", os.O_RDWR), 0)
        except OSError as error:
            raise EnvironmentFailed(f"cannot open the terminal: {error.strerror}") from error
    need_terminal()
    return asyncio.run(_open_and_show(spec, steps, theme, ascii_only))


def run_attached(run_dir: str, *, observe: bool, theme: str, ascii_only: bool) -> int:
    """Another seat at a running lab."""
    return asyncio.run(_attach_and_show(run_dir, observe, theme, ascii_only))


def end_lab(run_dir: str) -> int:
    """End a running lab, whoever sits there."""
    return asyncio.run(_end_lab(run_dir))


def show(session: Session, initial: ClusterView, ui: UiState, theme: str) -> int:
    """Any session in the dashboard, until the person leaves."""
    return asyncio.run(_show(session, initial, ui, theme))


async def _open_and_show(spec: LabSpec, steps: Steps, theme: str, ascii_only: bool) -> int:
    # Textual takes as long to load as a lab to open.
    gc.disable()  # until `run_app`: nothing of this is garbage
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    loading = asyncio.get_running_loop().run_in_executor(None, importlib.import_module, "tui.app")
    session = await LiveSession.open(spec)
    ui = UiState(ascii=ascii_only).changed(LabState, recording=bool(spec.record))
    with FirstRows(session.initial, replace(ui, ascii=_draws_ascii(ui), tabs=load_modes().tabs)) as first_rows:
        session.peek(first_rows.hear)
        await loading
        code = await _show(session, session.initial, ui, theme, ScriptTracker(steps, session.name), first_rows)
    _tell_if_it_goes_on(session)
    if spec.record:
        _tell(f"to replay this run: faultline replay {quote_path(spec.record)}")
    return code


async def _attach_and_show(run_dir: str, observe: bool, theme: str, ascii_only: bool) -> int:
    session = await LiveSession.attach(run_dir, observer=observe)
    code = await _show(session, session.initial, UiState(ascii=ascii_only, observer=observe), theme)
    _tell_if_it_goes_on(session)
    return code


async def _end_lab(run_dir: str) -> int:
    session = await LiveSession.attach(run_dir)
    await session.close(end=True)
    _tell(f"lab {session.run_dir.name} stopped")
    return GOOD


async def _show(
    session: Session,
    initial: ClusterView,
    ui: UiState,
    theme: str,
    script: ScriptTracker | None = None,
    first_rows: FirstRows | None = None,
) -> int:
    from tui.app import DashboardOptions

    app = configured_app(session, initial, ui, theme, DashboardOptions([IncidentsMode(runs_home())]))
    script = script or ScriptTracker()
    signalled = await run_app(app, session, script, first_rows)
    if ui.mode != "REPLAY":
        from tui.cli.script_report import format_rows, script_rows
        from tui.cli.summary import farewell  # nobody waits for a picture any more

        for row in format_rows(script_rows(line.document() for line in script.results.snapshot())):
            _tell(row)
        _tell(farewell(app.store.view))
    if signalled:
        return INTERRUPTED
    if app.lost:
        return ENVIRONMENT
    return GOOD if ui.mode == "REPLAY" else int(derive_interactive_verdict(app.store.view, script).code)


def _draws_ascii(ui: UiState) -> bool:
    """As `configured_app` finds it, before a theme can be looked for."""
    from tui.shell.config import merged_config

    return (
        merged_config({"signs": "ascii" if ui.ascii else ""}, os.environ, config_file(), state_home(), ("signs",)).of(
            "signs"
        )
        == "ascii"
    )


def configured_app(
    session: Session, initial: ClusterView, ui: UiState, theme: str, staging: DashboardOptions
) -> FaultlineApp:
    """The dashboard as this person has settled it; options come first."""
    from tui.app import FaultlineApp
    from tui.shell.config import merged_config

    home = state_home()
    config = merged_config({"theme": theme, "signs": "ascii" if ui.ascii else ""}, os.environ, config_file(), home)
    ui = replace(ui, ascii=config.of("signs") == "ascii", newcomer=config.newcomer, past=config.lines)
    return FaultlineApp(
        session, initial, ui, theme=config.of("theme"), staging=staging._replace(config=config, kept=home)
    )


async def run_app(
    app: FaultlineApp, session: Session, script: ScriptTracker | None = None, first_rows: FirstRows | None = None
) -> list[signal.Signals]:
    """Until the person leaves, and everything of the dashboard's is ended. Returns the signals that came."""
    from rich.console import Console

    from tui.shell.config import keep_lines
    from tui.terminal.driver import TerminalOutputDriver

    # Textual catches an exception in a handler, prints it to this console, and returns normally with `return_code` set.
    app.error_console = Console(
        stderr=True, markup=False, force_terminal=False, quiet=not os.environ.get(TRACEBACK_VARIABLE)
    )
    before = app.store.ui.past
    taken = first_rows.hand_on if first_rows is not None else None
    app.driver_class = partial(TerminalOutputDriver, taken=taken)  # type: ignore[assignment]  # it is called, and nothing else
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    gc.disable()
    loop = asyncio.get_running_loop()
    loop.call_later(FIRST_PICTURE_WITHIN_S, collect_while_quiet, loop, lambda: app.store.ui)
    signalled = _leave_on_signals(app)
    async with asyncio.TaskGroup() as tasks:
        conductor = tasks.create_task(play_once_ready(app.store, session, script or ScriptTracker()))
        try:
            await app.run_async(mouse=app.takes_mouse)
        finally:
            conductor.cancel()
            keep_lines(state_home(), before, app.store.ui.past)
            await app.context.close()
            await session.close()
    for complaint in app.complaints:
        _tell(complaint)
    if app.return_code:
        raise EnvironmentFailed(f"internal error: the dashboard crashed ({TRACEBACK_HINT})")
    return signalled


def _leave_on_signals(app: FaultlineApp) -> list[signal.Signals]:
    """Law 2: asked to end from outside, the app leaves by its own door. Returns the signals that came, as they come."""
    came: list[signal.Signals] = []

    def leave(signum: signal.Signals) -> None:
        came.append(signum)
        app.exit()

    for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(signum) is not signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(signum, leave, signum)
    return came


def _tell_if_it_goes_on(session: LiveSession) -> None:
    """Kept, or with other operators at it."""
    name = session.run_dir.name
    if session.run_dir.exists():
        _tell(f"the lab is still running; to reattach: faultline attach {name}")
        _tell(f"to stop it: faultline attach --stop {name}")


def _tell(text: str) -> None:
    """Said once the terminal is a terminal again."""
    print(with_whole_words(f"faultline: {as_typed(text)}"), file=sys.stderr)
