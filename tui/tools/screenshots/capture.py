"""Renders the dashboard for a fixed cluster view, without a terminal, as SVG and as text.

It runs the real app with a session that produces no events. The footer shows the keys of a user who may inject faults,
and the clock shows the time of the cluster view.
"""

from collections.abc import Sequence
from typing import NamedTuple

from textual.pilot import Pilot

from cluster.lab.session.idle import IdleSession
from cluster.lab.session.protocol import Session
from cluster.telemetry.view import ClusterView
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.debugger.controller import COMMAND_TASK_NAME
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.target import DebugTarget
from tui.modes.drill.console_context import Drill
from tui.modes.drill.mode import DrillMode
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.view import IncidentView
from tui.modes.own.mode import UserNodeTimelineMode
from tui.state import UiState
from tui.terminal.snapshot import has_pending_work, render_frame, render_text
from tui.tools.screenshots.svg import render_svg

# The app counts as idle after this many event loop iterations without work. One is not enough, because an iteration
# without work can occur between a message and its effect.
_IDLE_ITERATIONS = 2


class Screenshot(NamedTuple):
    """A screenshot as SVG and as unstyled text."""

    svg: str
    text: str


async def capture_dashboard(
    view: ClusterView,
    size: tuple[int, int],
    keys: Sequence[str] = (),
    ui: UiState | None = None,
    *,
    session: Session | None = None,
    incidents: IncidentView | None = None,
    drill: Drill | None = None,
    debugged: DebugTarget | None = None,
    title: str = "faultline",
) -> Screenshot:
    """Capture the dashboard showing `view` at `size` cells, after pressing `keys`.

    Args:
        session: A paused replay to use instead of an idle session.
        incidents: The data for the incident screens.
        drill: The drill to show in the on-call console.
        debugged: A completed run to show in the debugger.
    """
    session = session or IdleSession("commands are disabled in screenshots")
    debugger = UserNodeTimelineMode(debugged) if view.has_user_nodes else DebuggerMode(debugged)
    app = FaultlineApp(
        session,
        view,
        ui or UiState(),
        dashboard_options=DashboardOptions(modes=(DrillMode(drill), debugger)),
    )
    if incidents is not None:
        app.context.controller_for_class(IncidentsMode).runs.publish(incidents)
    if drill is not None:
        drill.on_change(drill.view)
    async with app.run_test(size=size) as pilot:
        await wait_until_painted(app, pilot)
        for key in keys:
            await pilot.press(key)
            await wait_until_painted(app, pilot)
        screenshot = Screenshot(_export_svg(app, title), render_text(app))
        await session.close()
    if app.errors:
        raise AssertionError(app.errors[0])
    return screenshot


async def wait_until_painted(app: FaultlineApp, pilot: Pilot[None]) -> None:
    """Wait until all messages are handled, no frame is due, and any resized widget is laid out and painted.

    `pilot.pause()` is not sufficient. It treats low CPU use as idleness, so it can return too early on a busy machine.
    """
    idle = 0
    while idle < _IDLE_ITERATIONS and app.return_code is None:  # a crashed app never finishes its work
        await pilot.pause()
        idle = 0 if _has_pending_work(app) else idle + 1


def _has_pending_work(app: FaultlineApp) -> bool:
    is_answering = any(worker.name == COMMAND_TASK_NAME and worker.is_running for worker in app.workers)
    return app.frame_due or is_answering or has_pending_work(app)


def _export_svg(app: FaultlineApp, title: str) -> str:
    colours = app.get_css_variables()
    update = render_frame(app)
    return render_svg(
        update, (app.size.width, app.size.height), title, colours["background"].lower(), colours["foreground"].lower()
    )
