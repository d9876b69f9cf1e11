"""The real dashboard without a terminal, standing before one view: what it shows as an SVG, and as text.

Law 1: the app is the product's own; only the session is still.
Law 2: the picture is that of the seat at the lab: its keys are those of an operator, its clock that of the view.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from textual.pilot import Pilot

from cluster.session.idle import IdleSession
from cluster.session.protocol import Session
from cluster.telemetry.view import ClusterView
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.debugger.controller import ASKING, DebuggedRun
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.drill.controller import Drill
from tui.modes.drill.mode import DrillMode
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.view import IncidentView
from tui.state import UiState
from tui.terminal.snapshot import has_pending_work, render_frame, render_text
from tui.tools.screenshots.svg import svg_of

_IDLE_TURNS = 2  # one may stand between a message and what it leads to


class Picture(NamedTuple):
    """`text`: the rows of the screen without styles."""

    svg: str
    text: str


async def picture_of_dashboard(
    view: ClusterView,
    size: tuple[int, int],
    keys: Sequence[str] = (),
    ui: UiState | None = None,
    *,
    session: Session | None = None,
    incidents: IncidentView | None = None,
    drill: Drill | None = None,
    debugged: DebuggedRun | None = None,
    title: str = "faultline",
) -> Picture:
    """The dashboard at `size` cells, standing before `view`, after `keys` were pressed. `session`: a paused recording, instead of none.

    `incidents`: what the incident screens know. `drill`: the one at whose desk it stands. `debugged`: the run in the debugger, played to
    its end.
    """
    door = session or IdleSession("this is a picture")
    app = FaultlineApp(
        door, view, ui or UiState(), staging=DashboardOptions(modes=(DrillMode(drill), DebuggerMode(debugged)))
    )
    if incidents is not None:
        app.context.controller(IncidentsMode).runs.know(incidents)
    if drill is not None:
        drill.changed(drill.view)
    async with app.run_test(size=size) as pilot:
        await wait_until_painted(app, pilot)
        for key in keys:
            await pilot.press(key)
            await wait_until_painted(app, pilot)
        picture = Picture(_svg(app, title), render_text(app))
        await door.close()
    if app.complaints:
        raise AssertionError(app.complaints[0])
    return picture


async def wait_until_painted(app: FaultlineApp, pilot: Pilot[None]) -> None:
    """Messages are handled, no frame is due, and what the last one has resized is laid out and painted.

    A pause alone ends when the process got little of the processor, also when that was only the machine's doing.
    """
    idle = 0
    while idle < _IDLE_TURNS:
        await pilot.pause()
        idle = 0 if _has_work(app) else idle + 1


def _has_work(app: FaultlineApp) -> bool:
    is_answering = any(worker.name == ASKING and worker.is_running for worker in app.workers)
    return app.frame_due or is_answering or has_pending_work(app)


def _svg(app: FaultlineApp, title: str) -> str:
    colours = app.get_css_variables()
    update = render_frame(app)
    return svg_of(
        update, (app.size.width, app.size.height), title, colours["background"].lower(), colours["foreground"].lower()
    )
