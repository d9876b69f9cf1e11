"""The life cycle of every full-screen command: `require_terminal`, then `build_app`, then `run_app`.

To keep input latency low, long-lived objects are excluded from garbage collection. The terminal is restored however
the dashboard exits.
"""

import asyncio
import gc
import os
import signal
import sys
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace
lazy from rich.console import Console

from cluster.core.errors import EnvironmentFailed
from cluster.lab.session.protocol import Session
from cluster.scripts.results import ScriptTracker
from cluster.telemetry.view import ClusterView
from tui.cli.exits import TRACEBACK_HINT, TRACEBACK_VARIABLE, wrap_for_stderr
from tui.cli.handover import HANDOVER
from tui.cli.idle_gc import collect_when_idle
from tui.cli.input_lines import build_read_error
from tui.cli.launcher_name import with_launcher_name, with_public_launcher_name
from tui.cli.script_player import run_script_when_ready
from tui.cli.splash import Splash
from tui.cli.user_paths import config_file, state_home
from tui.state import UiState
lazy from tui.app import FaultlineApp
lazy from tui.cli.menu.entries import list_menu_entries  # imports every catalog
lazy from tui.shell.config import load_config, save_history
lazy from tui.terminal.driver import TerminalOutputDriver

if TYPE_CHECKING:
    from tui.app import DashboardOptions
    from tui.shell.menu import MenuEntry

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


def build_app(
    session: Session, initial_view: ClusterView, ui: UiState, theme: str, options: DashboardOptions
) -> FaultlineApp:
    """Build the app from the user's configuration, which command-line options override."""
    home = state_home()
    given = {"theme": theme, "glyphs": "ascii" if ui.ascii else ""}
    HANDOVER.display_variables = {f"FAULTLINE_{key.upper()}": value for key, value in given.items() if value}
    config = load_config(given, os.environ, config_file(), home)
    ui = replace(ui, ascii=config.of("glyphs") == "ascii", is_new_user=config.is_new_user, history=config.history)
    ui = replace(ui, adapt_commands=with_public_launcher_name)  # an audience or a browser may see the screen
    return FaultlineApp(
        session,
        initial_view,
        ui,
        theme=config.of("theme"),
        dashboard_options=options._replace(
            config=config, state_dir=home, load_menu=_load_menu, previous_entry=HANDOVER.previous_entry
        ),
    )


def _load_menu() -> Iterator[MenuEntry]:
    yield from list_menu_entries()


def _list_public_history(ui: UiState) -> list[str]:
    return [line for line in ui.history if ui.hide_secrets(line) == line]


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
    # Textual catches a handler's exception, prints it to this console, and returns normally with `return_code` set.
    app.error_console = Console(
        stderr=True, markup=False, force_terminal=False, quiet=not os.environ.get(TRACEBACK_VARIABLE)
    )
    saved_history = app.store.ui.history
    on_start = splash.hand_over if splash is not None else None
    read_errors: list[OSError] = []
    # Textual only calls `driver_class`, so a partial can stand in for the class.
    app.driver_class = partial(TerminalOutputDriver, on_start=on_start, on_read_error=read_errors.append)  # type: ignore[assignment]
    sys.setswitchinterval(THREAD_SWITCH_INTERVAL_S)
    gc.disable()
    loop = asyncio.get_running_loop()
    loop.call_later(GC_START_DELAY_S, collect_when_idle, loop, lambda: app.store.ui)
    signalled = _exit_on_signals(app)
    async with asyncio.TaskGroup() as tasks:
        script_task = tasks.create_task(run_script_when_ready(app.store, session, script or ScriptTracker()))
        try:
            await app.run_async(mouse=app.takes_mouse)
            HANDOVER.end_dashboard(app.chosen_entry, is_signalled=bool(signalled))
            if on_quit is not None and not signalled and not app.return_code:
                script_task.cancel()
                await on_quit()
        finally:
            script_task.cancel()
            save_history(state_home(), saved_history, _list_public_history(app.store.ui))
            await app.context.close()
            await session.close()
    for warning in app.errors:
        print_notice(warning)
    if read_errors:
        raise build_read_error(read_errors[0])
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


def print_notice(text: str) -> None:
    """Print a message to standard error. Call this only after the terminal has been restored."""
    print(wrap_for_stderr(f"faultline: {with_launcher_name(text)}"), file=sys.stderr)
