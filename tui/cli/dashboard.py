"""Starts the dashboard: checks the terminal, opens a session, runs the app and shuts it down.

To keep input latency low, modules are loaded early and long-lived objects are excluded from garbage collection. The
terminal is restored however the dashboard exits.

A *lab* is a running cluster, and a *session* is a connection to a lab or to a recording of one. Parameters named
`initial` hold the cluster's state at the start of the session.
"""

from __future__ import annotations

import asyncio
import gc
import importlib
import os
import signal
import sys
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, FaultlineError
from cluster.session.live import LiveSession
from cluster.session.protocol import Session
from cluster.telemetry.control import LabSpec
from cluster.telemetry.script.results import ScriptTracker
from cluster.telemetry.view import ClusterView
from cluster.text.escaping import quote_path
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, TRACEBACK_HINT, TRACEBACK_VARIABLE, wrap_for_stderr
from tui.cli.idle_gc import collect_when_idle
from tui.cli.launcher_name import with_launcher_name
from tui.cli.metrics_option import export_lab_metrics
from tui.cli.script_player import Steps, derive_interactive_verdict, run_script_when_ready
from tui.cli.share_options import mirror_modes
from tui.cli.splash import Splash
from tui.cli.user_paths import config_file, runs_home, state_home
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.lab.state import LabState
from tui.modes.registry import load_modes
from tui.state import UiState

if TYPE_CHECKING:
    from tui.app import DashboardOptions, FaultlineApp
    from tui.shell.mode import Mode
    from tui.web.settings import ShareSettings

# Textual paints a change on its next tick. At 120 ticks per second, the average wait is 4 ms. The high rate is cheap,
# because most ticks have nothing to paint. Textual reads this variable when it is imported.
os.environ.setdefault("TEXTUAL_FPS", "120")
# Input and output have their own threads. With Python's default switch interval, each would wait 5 ms for a busy main
# thread.
THREAD_SWITCH_INTERVAL_S = 0.0005
# Garbage collection stays off for this long: startup creates no garbage, and the first frame is drawn by then.
GC_START_DELAY_S = 1.0
DUMB_TERMINALS = ("dumb", "unknown")  # TERM values of terminals without cursor addressing


def is_dumb_terminal() -> bool:
    """Return whether the user is at a terminal that can only print lines of text."""
    return sys.stdin.isatty() and sys.stdout.isatty() and os.environ.get("TERM") in DUMB_TERMINALS


def require_terminal() -> None:
    """Raise `EnvironmentFailed` unless the terminal can show the dashboard. Also unset COLUMNS and LINES."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise EnvironmentFailed("the dashboard needs a terminal (to run without one: faultline live --headless)")
    for name in ("COLUMNS", "LINES"):  # if exported, they would override the size after every resize
        os.environ.pop(name, None)
    if os.environ.get("TERM") in DUMB_TERMINALS:
        raise EnvironmentFailed(
            f"the dashboard does not support TERM={os.environ['TERM']} (to run without it: faultline live --headless)"
        )


def run_dashboard(
    spec: LabSpec, steps: Steps, *, theme: str, ascii_only: bool, reads_stdin: bool, share: ShareSettings | None = None
) -> int:
    """Start a lab, run the script `steps` on it, and show it in the dashboard. Return the exit code.

    Set `reads_stdin` if the script came from standard input. The dashboard then reopens the terminal for its keys.
    """
    if reads_stdin:
        try:
            os.dup2(os.open("/dev/tty", os.O_RDWR), 0)
        except OSError as error:
            raise EnvironmentFailed(f"cannot open the terminal: {error.strerror}") from error
    require_terminal()

    async def run() -> int:
        async with mirror_modes(share) as modes:
            return await _open_and_show(spec, steps, theme, ascii_only, modes)

    return asyncio.run(run())


def run_attached(run_dir: str, *, observe: bool, theme: str, ascii_only: bool) -> int:
    """Attach the dashboard to a running lab. Return the exit code."""
    return asyncio.run(_attach_and_show(run_dir, observe, theme, ascii_only))


def stop_lab(run_dir: str) -> int:
    """Stop a running lab, even if other clients are attached."""
    return asyncio.run(_stop_lab(run_dir))


def show_session(
    session: Session, initial: ClusterView, ui: UiState, theme: str, share: ShareSettings | None = None
) -> int:
    """Show a session in the dashboard until the user quits. Return the exit code."""

    async def run() -> int:
        async with mirror_modes(share) as modes:
            return await _show_lab(session, initial, ui, theme, modes=modes)

    return asyncio.run(run())


async def _open_and_show(spec: LabSpec, steps: Steps, theme: str, ascii_only: bool, modes: Sequence[Mode[Any]]) -> int:
    # Importing Textual takes as long as starting a lab, so do both concurrently.
    gc.disable()  # startup creates no garbage; `run_app` schedules collection
    sys.setswitchinterval(THREAD_SWITCH_INTERVAL_S)
    loading = asyncio.get_running_loop().run_in_executor(None, importlib.import_module, "tui.app")
    session = await LiveSession.open(spec)
    if spec.turns:
        session.buffer_trace()  # the nodes start before the dashboard does
    ui = UiState(ascii=ascii_only).changed(LabState, recording=bool(spec.record))
    script = ScriptTracker(steps, session.name)
    if session.initial.is_own:
        await loading
        code = await _show_lab(session, session.initial, ui, theme, script, modes=modes)
    else:
        with Splash(session.initial, replace(ui, ascii=_uses_ascii(ui), tabs=load_modes().tabs)) as splash:
            session.preview_events(splash.feed)
            await loading
            code = await _show_lab(
                session, session.initial, ui, theme, script, splash, is_traced=spec.turns, modes=modes
            )
    _report_if_still_running(session)
    if spec.record:
        _print_notice(f"to replay this run: faultline replay {quote_path(spec.record)}")
    return code


async def _attach_and_show(run_dir: str, observe: bool, theme: str, ascii_only: bool) -> int:
    session = await LiveSession.attach(run_dir, observer=observe)
    code = await _show_lab(session, session.initial, UiState(ascii=ascii_only, observer=observe), theme)
    _report_if_still_running(session)
    return code


async def _stop_lab(run_dir: str) -> int:
    session = await LiveSession.attach(run_dir)
    await session.close(end=True)
    _print_notice(f"lab {session.run_dir.name} stopped")
    return GOOD


async def _show_lab(
    session: Session,
    initial: ClusterView,
    ui: UiState,
    theme: str,
    script: ScriptTracker | None = None,
    splash: Splash | None = None,
    *,
    is_traced: bool = False,
    modes: Sequence[Mode[Any]] = (),
) -> int:
    """Run the dashboard on an open session, print the exit summary and return the exit code.

    `modes` are added to the built-in ones.

    The `script` runs once the cluster is ready. `splash` is the startup display that the dashboard takes over from.
    """
    from tui.app import DashboardOptions

    script = script or ScriptTracker()
    if initial.is_own:
        return await _show_user_supplied_lab(session, initial, ui, theme, script, modes)
    options = DashboardOptions([IncidentsMode(runs_home()), *modes], on_start=_collect_trace if is_traced else None)
    app = build_app(session, initial, ui, theme, options)
    export_lab_metrics(lambda: app.store.view)
    signalled = await run_app(app, session, script, splash)
    if ui.mode != "REPLAY":
        from tui.cli.script_report import format_rows, script_rows
        from tui.cli.summary import format_exit_summary  # imported late to keep startup fast

        for row in format_rows(script_rows(line.document() for line in script.results.snapshot())):
            _print_notice(row)
        _print_notice(format_exit_summary(app.store.view))
    if signalled:
        return INTERRUPTED
    if app.lost:
        return ENVIRONMENT
    return GOOD if ui.mode == "REPLAY" else int(derive_interactive_verdict(app.store.view, script).code)


async def _show_user_supplied_lab(
    session: Session, initial: ClusterView, ui: UiState, theme: str, script: ScriptTracker, modes: Sequence[Mode[Any]]
) -> int:
    """Run the dashboard on user-supplied nodes, then the final checks. Print the verdict and return its exit code."""
    from cluster.telemetry.own_report import derive_own_verdict
    from cluster.text.output_files import write_atomically
    from tui.app import DashboardOptions
    from tui.cli.own_final_checks import format_verdict, needs_final_checks, run_final_checks
    from tui.modes.own.mode import OwnTimelineMode
    from tui.shell.store import Store

    timeline = OwnTimelineMode(write=lambda name, data: write_atomically(Path(name), data))
    app = build_app(session, initial, ui, theme, DashboardOptions([timeline, *modes]))
    store = app.store
    export_lab_metrics(lambda: store.view)
    is_interrupted = False

    async def finish() -> None:
        nonlocal is_interrupted, store
        store = Store(store.view, store.ui, store.client_name)  # without the listeners of the closed dashboard
        if not app.lost and needs_final_checks(store):
            _print_notice("running the final checks (ctrl+c to skip)")
            try:
                is_interrupted = not await run_final_checks(session, store)
            except FaultlineError as error:
                app.lost = str(error)
                _print_notice(app.lost)

    signalled = await run_app(app, session, script, on_quit=finish)
    if store.ui.mode == "REPLAY":
        return INTERRUPTED if signalled else GOOD
    if store.view.traffic.failure:
        raise EnvironmentFailed(store.view.traffic.failure)
    lines = script.results.snapshot()
    verdict = derive_own_verdict(store.view, lines, is_interactive=True, environment_error=app.lost)
    for row in format_verdict(store.view, lines, verdict):
        _print_notice(row)
    return INTERRUPTED if signalled or is_interrupted else int(verdict.code)


def _collect_trace(app: FaultlineApp) -> None:
    """Start collecting the nodes' messages now, so that the timeline tab is not empty when the user opens it."""
    from tui.modes.debugger.mode import DebuggerMode

    app.context.controller(DebuggerMode).collect_trace()


def _uses_ascii(ui: UiState) -> bool:
    """Resolve the ASCII setting as `build_app` does, without loading themes."""
    from tui.shell.config import load_config

    config = load_config({"glyphs": "ascii" if ui.ascii else ""}, os.environ, config_file(), state_home(), ("glyphs",))
    return config.of("glyphs") == "ascii"


def build_app(
    session: Session, initial: ClusterView, ui: UiState, theme: str, options: DashboardOptions
) -> FaultlineApp:
    """Build the app from the user's configuration, which command-line options override."""
    from tui.app import FaultlineApp
    from tui.shell.config import load_config

    home = state_home()
    config = load_config({"theme": theme, "glyphs": "ascii" if ui.ascii else ""}, os.environ, config_file(), home)
    ui = replace(ui, ascii=config.of("glyphs") == "ascii", is_new_user=config.is_new_user, history=config.history)
    return FaultlineApp(
        session,
        initial,
        ui,
        theme=config.of("theme"),
        dashboard_options=options._replace(config=config, state_dir=home),
    )


async def run_app(
    app: FaultlineApp,
    session: Session,
    script: ScriptTracker | None = None,
    splash: Splash | None = None,
    on_quit: Callable[[], Awaitable[None]] | None = None,
) -> list[signal.Signals]:
    """Run the app until it exits, then close it and the session. Return the termination signals received.

    If the user quits, `on_quit` runs after the terminal has been restored, while the session is still open.
    """
    from rich.console import Console

    from tui.shell.config import save_history
    from tui.terminal.driver import TerminalOutputDriver

    # Textual catches a handler's exception, prints it to this console, and returns normally with `return_code` set.
    app.error_console = Console(
        stderr=True, markup=False, force_terminal=False, quiet=not os.environ.get(TRACEBACK_VARIABLE)
    )
    saved_history = app.store.ui.history
    on_start = splash.hand_over if splash is not None else None
    # Textual only calls `driver_class`, so a partial can stand in for the class.
    app.driver_class = partial(TerminalOutputDriver, on_start=on_start)  # type: ignore[assignment]
    sys.setswitchinterval(THREAD_SWITCH_INTERVAL_S)
    gc.disable()
    loop = asyncio.get_running_loop()
    loop.call_later(GC_START_DELAY_S, collect_when_idle, loop, lambda: app.store.ui)
    signalled = _exit_on_signals(app)
    async with asyncio.TaskGroup() as tasks:
        script_task = tasks.create_task(run_script_when_ready(app.store, session, script or ScriptTracker()))
        try:
            await app.run_async(mouse=app.takes_mouse)
            if on_quit is not None and not signalled and not app.return_code:
                script_task.cancel()
                await on_quit()
        finally:
            script_task.cancel()
            save_history(state_home(), saved_history, app.store.ui.history)
            await app.context.close()
            await session.close()
    for warning in app.errors:
        _print_notice(warning)
    if app.return_code:
        raise EnvironmentFailed(f"internal error: the dashboard crashed ({TRACEBACK_HINT})")
    return signalled


def _exit_on_signals(app: FaultlineApp) -> list[signal.Signals]:
    """Make termination signals exit the app cleanly, restoring the terminal. Return the list that collects them."""
    received: list[signal.Signals] = []

    def exit_app(signum: signal.Signals) -> None:
        received.append(signum)
        app.exit()

    for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(signum) is not signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(signum, exit_app, signum)
    return received


def _report_if_still_running(session: LiveSession) -> None:
    """Print how to reattach if the lab is still running because of `--keep` or other attached operators."""
    name = session.run_dir.name
    if session.run_dir.exists():
        _print_notice(f"the lab is still running; to reattach: faultline attach {name}")
        _print_notice(f"to stop it: faultline attach --stop {name}")


def _print_notice(text: str) -> None:
    """Print a message to standard error. Call this only after the terminal has been restored."""
    print(wrap_for_stderr(f"faultline: {with_launcher_name(text)}"), file=sys.stderr)
