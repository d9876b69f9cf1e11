"""Lists the dashboard's modes. Register a new mode here.

The available modes depend on the kind of lab that the dashboard shows.

Each function also takes `extra` modes to add. An extra mode replaces a listed one of the same name.
"""

from typing import Any

from cluster.telemetry.view import ClusterView
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.demo.mode import DemoMode
from tui.modes.drill.mode import DrillMode
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.lab.mode import LabMode
from tui.modes.picture.mode import PictureMode
from tui.modes.reenactment.mode import ReenactmentMode, UnavailableReenactmentMode
from tui.shell.mode import Mode
from tui.shell.mode_set import ModeSet
lazy from tui.modes.own.mode import (
    ApplicationMode,
    MembersMode,
    ReplicatedApplicationMode,
    ServersMode,
    UserNodeMode,
    UserNodePictureMode,
    UserNodeTimelineMode,
)


def load_modes(*extra: Mode[Any]) -> ModeSet:
    """Return the modes for a lab of faultline's built-in nodes."""
    # The first mode is the home mode, whose controller always runs. The help lists the keys of later modes first.
    return ModeSet(
        (LabMode(), DebuggerMode(), PictureMode(), ReenactmentMode(), DrillMode(), DemoMode(), IncidentsMode(), *extra)
    )


def load_user_node_modes(*extra: Mode[Any]) -> ModeSet:
    """Return the modes for a lab whose nodes the user wrote (`faultline own`)."""
    return ModeSet(
        (UserNodeMode(), UserNodeTimelineMode(), UserNodePictureMode(), UnavailableReenactmentMode(), *extra)
    )


def load_modes_for(view: ClusterView, *extra: Mode[Any]) -> ModeSet:
    """Return the modes for the kind of lab that `view` shows: built-in nodes, user-written nodes or real servers."""
    if view.servers:
        application = ReplicatedApplicationMode if any(server.has_role for server in view.servers) else ApplicationMode
        home = MembersMode() if view.has_members_probe else application() if view.is_application else ServersMode()
        # Servers have no message timeline.
        others = [mode for mode in extra if not isinstance(mode, DebuggerMode)]
        return ModeSet((home, UnavailableReenactmentMode(), *others))
    return load_user_node_modes(*extra) if view.has_user_nodes else load_modes(*extra)
