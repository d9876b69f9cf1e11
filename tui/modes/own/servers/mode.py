"""Registers the screens, panes and keys for a *lab of servers*: a local cluster of real servers, such as etcd."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.commands.verbs.user_node_tables import SERVER_VERBS
from tui.modes.own.mode import UserNodeMode
from tui.modes.own.servers import keys
from tui.shell.controller import Context
from tui.shell.mode import Footer, ModeHelp
from tui.state import UiState

if TYPE_CHECKING:
    from tui.modes.own.servers.controller import ServersController


class ServersMode(UserNodeMode):
    """The Live and Faults screens of a live or replayed lab of servers."""

    screens = {
        "live": "tui.modes.own.servers.screens:ServersLiveScreen",
        "faults": "tui.modes.own.servers.screens:ServersFaultsScreen",
    }
    overlays = {"inspect": "tui.modes.own.servers.screens:ServerInspectorScreen"}
    panes = {
        **UserNodeMode.panes,
        "inspector": "tui.modes.own.servers.panes.inspector",
        "links": "tui.modes.own.servers.panes.links",
        "narrator": "tui.modes.own.servers.panes.narrator",
        "nodes": "tui.modes.own.servers.panes.table",
    }
    actions = keys.ACTIONS

    def create_controller(self, context: Context) -> ServersController:
        from tui.modes.own.servers.controller import ServersController

        return ServersController(context)

    def footer(self, ui: UiState) -> Footer:
        return keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        from tui.modes.own.servers.legend import legend

        return ModeHelp(legend(ui), lists_commands=not ui.observer, commands=SERVER_VERBS)
