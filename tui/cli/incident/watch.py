"""Opens the dashboard on an incident run, for `run --watch` and `replay DIRECTORY`. No lab cluster is started."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from cluster.core.errors import UsageError
from cluster.lab.session.idle import IdleSession
from cluster.telemetry.view import EMPTY
from scenarios.watch.request import RunOptions
from tui.cli.exits import GOOD, INTERRUPTED
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.state import IncidentState
from tui.state import UiState
lazy from scenarios.records import Records, RecordsDamaged
lazy from tui.app import DashboardOptions
lazy from tui.cli.dashboard import build_app, require_terminal, run_app
lazy from tui.cli.incident.watch_summary import summarize_session
lazy from tui.cli.share_options import mirror_modes
lazy from tui.modes.incidents.runs import RunDefaults

if TYPE_CHECKING:
    from tui.app import FaultlineApp
    from tui.web.settings import ShareSettings


def watch_run(slug: str, options: RunOptions, runs_dir: Path, *, theme: str, ascii_only: bool) -> int:
    """Start a run, and show it until the user quits.

    The user can start more runs from the dashboard. The exit code summarizes the latest runs of the incident's broken
    and fixed variants. It is 0 if no run was started.
    """
    require_terminal()
    ui = UiState(screen="run", ascii=ascii_only, has_lab=False)
    ui = ui.with_mode_state(IncidentState(slug=slug, variant=options.variant))
    return asyncio.run(_watch(slug, options, runs_dir, theme, ui))


def show_finished_run(run_dir: Path, *, theme: str, ascii_only: bool, share: ShareSettings | None = None) -> int:
    """Open a finished run from its records. Raise `UsageError`, before the UI starts, if it is not a run directory."""
    try:
        slug = Records(run_dir).params().slug
    except RecordsDamaged as broken:
        raise UsageError(f"{run_dir} is not a run directory: {broken}") from None
    require_terminal()
    ui = UiState(screen="run", ascii=ascii_only, has_lab=False).with_mode_state(IncidentState(slug=slug))
    return asyncio.run(
        _run_dashboard(
            ui,
            theme,
            run_dir.parent,
            lambda app: app.context.controller_for_class(IncidentsMode).show_stored_run(run_dir),
            share,
        )
    )


async def _run_dashboard(
    ui: UiState, theme: str, runs_dir: Path, on_start: Callable[[FaultlineApp], None], share: ShareSettings | None
) -> int:
    session = IdleSession()
    async with mirror_modes(share) as modes:
        app = build_app(session, EMPTY, ui, theme, DashboardOptions([IncidentsMode(runs_dir), *modes], on_start))
        return INTERRUPTED if await run_app(app, session) else GOOD


async def _watch(slug: str, options: RunOptions, runs_dir: Path, theme: str, ui: UiState) -> int:

    def begin(app: FaultlineApp) -> None:
        app.context.controller_for_class(IncidentsMode).start_initial_run(
            options.variant, options.settings, without=options.without
        )

    defaults = RunDefaults(options.seed, options.scale, options.backends)
    session = IdleSession()
    app = build_app(session, EMPTY, ui, theme, DashboardOptions([IncidentsMode(runs_dir, defaults)], begin))
    signalled = await run_app(app, session)
    lines, code = summarize_session(slug, app.context.controller_for_class(IncidentsMode).runs.latest_runs)
    for line in lines:
        print(line)
    return INTERRUPTED if signalled else code
