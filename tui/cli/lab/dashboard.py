"""Shows a lab or a recording in the dashboard, then prints a summary and returns the exit code.

There is one entry point for each source: `start_and_show_lab`, `attach_and_show_lab` and `show_recording`. Each obtains
a `Session` and passes it to `_show_session`.
"""

import asyncio
import gc
import importlib
import os
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, FaultlineError
from cluster.lab.session.live import LiveSession
from cluster.lab.session.protocol import Session
from cluster.reports.skips import Skips, list_file_warnings
from cluster.scripts.results import ScriptTracker
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from cluster.text.escaping import quote_path
from tui.cli.dashboard import THREAD_SWITCH_INTERVAL_S, build_app, print_notice, require_terminal, run_app
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED
from tui.cli.handover import HANDOVER
from tui.cli.metrics_option import export_lab_metrics
from tui.cli.script_player import Steps, derive_interactive_verdict
from tui.cli.share_options import mirror_modes
from tui.cli.splash import Splash
from tui.cli.user_paths import config_file, runs_home, state_home
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.lab.state import LabState
from tui.modes.registry import load_modes
from tui.state import UiState
lazy from cluster.reports.user_node_report import derive_user_node_verdict
lazy from cluster.server_file.passwords import omit_ordinary
lazy from cluster.text.output_files import write_output
lazy from tui.app import DashboardOptions
lazy from tui.cli.lab.summary import format_exit_summary
lazy from tui.cli.own.final_checks import format_verdict, needs_final_checks, run_final_checks
lazy from tui.cli.script_report import format_rows, script_rows
lazy from tui.modes.debugger.mode import DebuggerMode
lazy from tui.modes.own.mode import UserNodeTimelineMode
lazy from tui.shell.config import load_config
lazy from tui.shell.store import Store

if TYPE_CHECKING:
    from tui.app import FaultlineApp
    from tui.shell.mode import Mode
    from tui.web.settings import ShareSettings


def start_and_show_lab(
    spec: LabSpec,
    script_steps: Steps,
    *,
    theme: str,
    ascii_only: bool,
    reads_stdin: bool,
    share: ShareSettings | None = None,
) -> int:
    """Start a lab, run a script on it, and show it in the dashboard. Return the exit code.

    Set `reads_stdin` if the script came from standard input. The dashboard then reopens the terminal to read keys.
    With `share`, the dashboard is also mirrored to browsers.
    """
    if reads_stdin:
        try:
            os.dup2(os.open("/dev/tty", os.O_RDWR), 0)
        except OSError as error:
            raise EnvironmentFailed(f"cannot open the terminal: {error.strerror}") from error
    require_terminal()

    async def run() -> int:
        async with mirror_modes(share) as modes:
            return await _start_and_show(spec, script_steps, theme, ascii_only, modes)

    return asyncio.run(run())


def attach_and_show_lab(run_dir: str, *, observe: bool, theme: str, ascii_only: bool) -> int:
    """Attach the dashboard to a running lab. Return the exit code."""
    return asyncio.run(_attach_and_show(run_dir, observe, theme, ascii_only))


def show_recording(
    session: Session, initial_view: ClusterView, ui: UiState, theme: str, share: ShareSettings | None = None
) -> int:
    """Replay a recording in the dashboard until the user quits. Return the exit code."""

    async def run() -> int:
        async with mirror_modes(share) as modes:
            return await _show_session(session, initial_view, ui, theme, modes=modes)

    return asyncio.run(run())


async def _start_and_show(
    spec: LabSpec, script_steps: Steps, theme: str, ascii_only: bool, modes: Sequence[Mode[Any]]
) -> int:
    # Importing Textual takes as long as starting a lab, so do both concurrently.
    gc.disable()  # startup creates no garbage; `run_app` schedules collection
    sys.setswitchinterval(THREAD_SWITCH_INTERVAL_S)
    loading = asyncio.get_running_loop().run_in_executor(None, importlib.import_module, "tui.app")
    session = await LiveSession.open(spec)
    if spec.tracing or spec.rolling_trace:
        session.buffer_trace()  # the nodes start before the dashboard does
    ui = UiState(ascii=ascii_only, secrets=omit_ordinary(session.secrets))
    ui = ui.with_mode_fields(LabState, recording=bool(spec.record))
    script = ScriptTracker(script_steps, session.name)
    if session.initial.has_user_nodes:
        await loading
        code = await _show_session(session, session.initial, ui, theme, script, modes=modes)
    else:
        with Splash(session.initial, replace(ui, ascii=_uses_ascii(ui), tabs=load_modes().tabs)) as splash:
            session.preview_events(splash.feed)
            await loading
            code = await _show_session(
                session, session.initial, ui, theme, script, splash, is_traced=spec.tracing, modes=modes
            )
    _report_if_still_running(session)
    if spec.record:
        print_notice(f"to replay this run: faultline replay {quote_path(spec.record)}")
    return code


async def _attach_and_show(run_dir: str, observe: bool, theme: str, ascii_only: bool) -> int:
    session = await LiveSession.attach(run_dir, observer=observe)
    ui = UiState(ascii=ascii_only, observer=observe, secrets=omit_ordinary(session.secrets))
    code = await _show_session(session, session.initial, ui, theme)
    _report_if_still_running(session)
    return code


async def _show_session(
    session: Session,
    initial_view: ClusterView,
    ui: UiState,
    theme: str,
    script: ScriptTracker | None = None,
    splash: Splash | None = None,
    *,
    is_traced: bool = False,
    modes: Sequence[Mode[Any]] = (),
) -> int:
    """Run the dashboard on an open session, print the exit summary and return the exit code.

    Args:
        script: The user's script of commands, which starts when the cluster is ready.
        splash: The startup display that the dashboard takes over from.
        is_traced: Whether the nodes report their messages from the start (`--messages`), for the timeline tab.
        modes: Modes to add to the built-in ones, such as browser sharing.
    """
    script = script or ScriptTracker()
    if initial_view.has_user_nodes:
        return await _show_user_supplied_lab(session, initial_view, ui, theme, script, modes)
    options = DashboardOptions([IncidentsMode(runs_home()), *modes], on_start=_collect_trace if is_traced else None)
    app = build_app(session, initial_view, ui, theme, options)
    export_lab_metrics(lambda: app.store.view)
    signalled = await run_app(app, session, script, splash)
    code = GOOD
    if ui.mode != "REPLAY":
        rows = script_rows(script.results.snapshot())
        warnings = Skips.from_view(app.store.view).list_warnings() + list_file_warnings(app.store.view)
        rows += [("warning", warning.text) for warning in warnings]
        for row in format_rows(rows):
            print_notice(row)
        print_notice(format_exit_summary(app.store.view))
        code = int(derive_interactive_verdict(app.store.view, script).code)
        if code == GOOD and not rows and not app.errors:
            HANDOVER.skip_output()
    if signalled:
        return INTERRUPTED
    if app.lost:
        return ENVIRONMENT
    return code


async def _show_user_supplied_lab(
    session: Session,
    initial_view: ClusterView,
    ui: UiState,
    theme: str,
    script: ScriptTracker,
    modes: Sequence[Mode[Any]],
) -> int:
    """Run the dashboard on user-supplied nodes, then the final checks. Print the verdict and return its exit code."""
    timeline = UserNodeTimelineMode(save_export=write_output)
    app = build_app(session, initial_view, ui, theme, DashboardOptions([timeline, *modes]))
    store = app.store
    export_lab_metrics(lambda: store.view)
    is_interrupted = False

    async def finish() -> None:
        nonlocal is_interrupted, store
        store = Store(store.view, store.ui, store.client_name)  # without the listeners of the closed dashboard
        if not app.lost and needs_final_checks(store):
            print_notice("running the final checks (ctrl+c to skip)")
            try:
                is_interrupted = not await run_final_checks(session, store)
            except FaultlineError as error:
                app.lost = str(error)
                print_notice(app.lost)

    signalled = await run_app(app, session, script, on_quit=finish)
    if store.ui.mode == "REPLAY":
        return INTERRUPTED if signalled else GOOD
    if store.view.traffic.failure:
        raise EnvironmentFailed(store.view.traffic.failure)
    lines = script.results.snapshot()
    verdict = derive_user_node_verdict(store.view, lines, is_interactive=True, environment_error=app.lost)
    for row in format_verdict(store.view, lines, verdict):
        print_notice(row)
    return INTERRUPTED if signalled or is_interrupted else int(verdict.code)


def _collect_trace(app: FaultlineApp) -> None:
    """Start collecting the nodes' messages now, so that the timeline tab is not empty when the user opens it."""
    app.context.controller_for_class(DebuggerMode).collect_trace()


def _uses_ascii(ui: UiState) -> bool:
    """Resolve the ASCII setting as `build_app` does, without loading themes."""
    config = load_config({"glyphs": "ascii" if ui.ascii else ""}, os.environ, config_file(), state_home(), ("glyphs",))
    return config.of("glyphs") == "ascii"


def _report_if_still_running(session: LiveSession) -> None:
    """Print how to reattach if the lab is still running because of `--keep` or other attached operators."""
    name = session.run_dir.name
    if session.run_dir.exists():
        print_notice(f"the lab is still running; to reattach: faultline attach {name}")
        print_notice(f"to stop it: faultline attach --stop {name}")
