"""Runs a drill in the full-screen on-call console, the default interface of `faultline drill`."""

import asyncio
import os
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from tui.cli.drill.output import is_terminal_lost
from tui.cli.launcher_name import with_launcher_name
from tui.cli.user_paths import drills_home
lazy from cluster.lab.session.idle import IdleSession
lazy from cluster.server_file.passwords import omit_ordinary
lazy from cluster.telemetry.view import EMPTY
lazy from scenarios.drill.saved.resumable import list_resumable
lazy from tui.app import DashboardOptions, FaultlineApp
lazy from tui.cli.dashboard import DUMB_TERMINALS, build_app, require_terminal, run_app
lazy from tui.modes.drill.handle import open_sole_handle
lazy from tui.modes.drill.mode import DrillMode
lazy from tui.modes.drill.past import PastDrill
lazy from tui.modes.drill.run import DrillRun
lazy from tui.modes.drill.state import CONSOLE_SCREEN
lazy from tui.state import UiState

if TYPE_CHECKING:
    from scenarios.drill.saved.saved_drill import SavedDrill
    from tui.modes.drill.run import DrillOptions


def supports_full_screen() -> bool:
    return sys.stdout.isatty() and os.environ.get("TERM") not in DUMB_TERMINALS


def run_full_screen_drill(options: DrillOptions) -> bool:
    """Run drills in the full-screen console. Return True if a signal or a lost terminal ended the console."""
    require_terminal()
    drill = DrillRun(options)
    secrets = omit_ordinary(options.servers.list_passwords()) if options.servers else ()
    ui = UiState(screen=CONSOLE_SCREEN, has_lab=False, ascii=options.ascii_only, secrets=secrets)
    return asyncio.run(_run_app(drill, ui, options.theme))


async def _run_app(drill: DrillRun, ui: UiState, theme: str) -> bool:
    """Run the Textual app. Return True if a signal or a lost terminal ended it, leaving the drill resumable."""

    def begin(app: FaultlineApp) -> None:
        app.context.controller_for_class(DrillMode).enter()
        if list_resumable(drills_home()):
            app.show_toast(
                with_launcher_name("An earlier drill was disconnected. Resume it with `faultline drill --join`.")
            )

    session = IdleSession()
    app = build_app(session, EMPTY, ui, theme, DashboardOptions([DrillMode(open_sole_handle(drill))], begin))
    interrupted = True
    try:
        interrupted = bool(await run_app(app, session)) or is_terminal_lost()
        return interrupted
    finally:
        await drill.close(keep_checkpoint=interrupted)


async def show_debrief(drill: SavedDrill, history: Sequence[SavedDrill]) -> bool:
    """Show the debrief of a saved drill. Return True if a signal ended it."""
    require_terminal()
    session = IdleSession()
    mode = DrillMode(PastDrill(drill, history))
    options = DashboardOptions([mode], lambda app: app.context.controller_for_class(DrillMode).enter())
    app = build_app(session, EMPTY, UiState(screen=CONSOLE_SCREEN, has_lab=False), "", options)
    return bool(await run_app(app, session))
