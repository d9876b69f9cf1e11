"""Opens the full-screen debugger for `faultline debug`."""

import os
import sys
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any
lazy import asyncio  # `debug --do` starts faster without it

from msgspec.structs import replace

from tui.cli.debug.console import PdbConsole
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, VIOLATION, print_error
from tui.cli.share_options import mirror_modes
from tui.modes.picture.formats import add_drawn_formats
lazy from cluster.debugger.user_systems.run import ObservedRun
lazy from cluster.lab.session.idle import IdleSession
lazy from cluster.lab.session.live_debugger import open_live_debugger
lazy from cluster.server_file.passwords import omit_ordinary
lazy from cluster.sim.debugging.branching import BranchingDebugger
lazy from cluster.telemetry.view import ClusterView
lazy from cluster.user_systems.sim.debugger.program import ProgramDebugger
lazy from tui.app import DashboardOptions
lazy from tui.cli.dashboard import DUMB_TERMINALS, build_app, require_terminal, run_app
lazy from tui.modes.debugger.mode import DebuggerMode
lazy from tui.modes.debugger.run import DebugRun
lazy from tui.modes.debugger.state import DebuggerState, RunSource
lazy from tui.modes.own.mode import ProgramDebuggerMode, UserNodeTimelineMode
lazy from tui.modes.own.request_debugger.mode import RequestDebuggerMode
lazy from tui.state import UiState

if TYPE_CHECKING:
    from cluster.core.types import Micros
    from cluster.debugger.debugger import ReadOnlyDebugger, WriteFile
    from cluster.telemetry.events import LabOpened
    from cluster.telemetry.specs import LabSpec
    from tui.app import FaultlineApp
    from tui.modes.debugger.target import DebugTarget
    from tui.web.settings import ShareSettings


def supports_full_screen() -> bool:
    """Return whether the user is at a terminal that supports the full-screen UI."""
    return sys.stdin.isatty() and sys.stdout.isatty() and os.environ.get("TERM") not in DUMB_TERMINALS


def show_debugger(
    debugger: ReadOnlyDebugger[Any],
    source: str,
    divergence_warning: str,
    share: ShareSettings | None = None,
    notices: Sequence[str] = (),
) -> int:
    """Show the debugger until the user quits, and return the exit code.

    The exit code is 3 if there is a `divergence_warning`. Otherwise it is 1 if the run violates an invariant, and 0 if
    it does not.

    Args:
        source: A description of the run, for the title bar.
        divergence_warning: A warning that the replayed run differs from the saved one, or "".
        share: If given, the settings of a web server that also shows the screen in browsers.
        notices: Lines to show until the first command runs. They do not affect the exit code.
    """
    require_terminal()
    own_lab = debugger.run.opened if isinstance(debugger.run, ObservedRun) else None
    if own_lab is not None and debugger.run.violation is not None and not debugger.step:
        debugger.go_to_violation()  # the screen then starts with the explanation, as for a repro
    run = DebugRun(debugger, source, "\n".join(filter(None, (divergence_warning, *notices))))
    run_source = RunSource.SIMULATION if isinstance(debugger, BranchingDebugger) else RunSource.RECORDING

    def prepare(app: FaultlineApp) -> None:
        if own_lab is not None and isinstance(debugger, ProgramDebugger):
            app.store.set_ui_fields(secrets=omit_ordinary(debugger.list_secrets()))
        if hasattr(debugger, "console"):
            debugger.console = PdbConsole(suspend=app.suspend)

    asyncio.run(_run_debugger_screen(run, run_source, share, own_lab, prepare))
    if divergence_warning:
        return print_error(divergence_warning, UNKNOWN)
    return GOOD if debugger.run.violation is None else VIOLATION


def show_live_debugger(
    spec: LabSpec, write_file: WriteFile, run_limit_us: Micros, share: ShareSettings | None = None
) -> int:
    """Start a lab and debug it until the user quits. Return the exit code.

    `write_file` saves exports. `run_limit_us` is the time limit of the `to` and `continue` commands.
    """
    require_terminal()
    print_error(f"starting {spec.nodes} nodes …", GOOD)
    return asyncio.run(_debug_live_lab(spec, write_file, run_limit_us, share))


async def _debug_live_lab(
    spec: LabSpec, write_file: WriteFile, run_limit_us: Micros, share: ShareSettings | None
) -> int:
    # Before the lab starts, so that its events do not wait for the import.
    from tui.modes.debugger.live_run import LiveDebugRun  # noqa: PLC0415

    async with open_live_debugger(spec, write_file, run_limit_us) as debugger:
        add_drawn_formats(debugger)
        await _run_debugger_screen(LiveDebugRun(debugger), RunSource.LIVE, share)
        lost = debugger.disconnect_reason  # read before the normal shutdown closes the connection
    if lost:
        return print_error(lost, ENVIRONMENT)
    return GOOD if debugger.run.violation is None else VIOLATION


async def _run_debugger_screen(
    run: DebugTarget,
    source: RunSource,
    share: ShareSettings | None,
    own_lab: LabOpened | None = None,
    prepare: Callable[[FaultlineApp], None] = lambda app: None,
) -> None:
    """Show `run` in a dashboard that has only the debugger screen.

    If the run's nodes are the user's own programs (`faultline own`), `own_lab` is the event that describes their lab.
    """

    def begin(app: FaultlineApp) -> None:
        prepare(app)
        app.context.controller_for_class(DebuggerMode).enter()

    session = IdleSession()
    ui = UiState(screen="timeline", has_lab=False).with_mode_state(DebuggerState(source=source))
    if own_lab is None:
        mode = DebuggerMode(run)
    else:
        mode = ProgramDebuggerMode(run) if source is RunSource.SIMULATION else UserNodeTimelineMode(run)
        if run.view.branch.requests is not None:
            mode = RequestDebuggerMode(run)
        own_lab = replace(own_lab, servers=())  # the dashboard for servers has neither a timeline nor a picture
    async with mirror_modes(share) as modes:
        app = build_app(session, ClusterView(lab=own_lab), ui, "", DashboardOptions([mode, *modes], begin))
        await run_app(app, session)
