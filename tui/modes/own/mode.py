"""Registers the screens, panes and keys for message nodes and servers.

Each mode here extends a built-in mode and inherits its `name`. `Context.controller_for_class` looks up modes by name,
so code that requests the built-in mode's controller gets the controller of the subclass.
"""

from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from cluster.commands.dialect import LabKind
from cluster.commands.verbs.user_node_tables import MESSAGE_NODE_VERBS, SERVER_VERBS
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.lab.footer import adapt_to_faults_screen
from tui.modes.lab.mode import LabMode
from tui.modes.own import keys
from tui.modes.own.timeline import keys as timeline_keys
from tui.modes.picture.mode import PictureMode
from tui.shell.controller import Context
from tui.shell.mode import Footer, ModeHelp
from tui.state import UiState
lazy from tui.modes.own.controller import ApplicationController, ServersController, UserNodeController
lazy from tui.modes.own.legend import PICTURE_LEGEND, TIMELINE_LEGEND, application_legend, legend, members_legend
lazy from tui.modes.own.main_keys import PROGRAM_KEYS, TIMELINE_KEYS, choose_main_keys
lazy from tui.modes.own.picture import UserNodePictureController
lazy from tui.modes.own.timeline.controller import ProgramDebuggerController, UserNodeTimelineController

if TYPE_CHECKING:
    from cluster.debugger.debugger import WriteFile
    from tui.modes.debugger.target import DebugTarget


class UserNodeMode(LabMode):
    """The screens of a live or replayed lab of user-supplied nodes."""

    kind: ClassVar[LabKind] = LabKind.MESSAGE_NODES
    verbs = MESSAGE_NODE_VERBS
    screens = {
        "live": "tui.modes.own.screens.live:UserNodeLiveScreen",
        "raft": "tui.modes.own.screens.protocols:UserNodeRaftScreen",
        "gossip": "tui.modes.own.screens.protocols:UserNodeGossipScreen",
        "messages": "tui.modes.own.screens.protocols:MessagesScreen",
        "faults": LabMode.screens["faults"],
    }
    animated_panes = frozenset({"leaders"})
    matrix_panes = frozenset({"topology", "links", "phi"})
    panes = {
        **{name: LabMode.panes[name] for name in ("title", "story", "events", "leaders")},
        **{name: LabMode.panes[name] for name in ("faultlist", "faultnarrator", "journal")},
        "checker": "tui.modes.own.panes.checker",
        "inspector": "tui.modes.own.panes.inspector",
        "links": "tui.modes.own.panes.links",
        "narrator": "tui.modes.own.panes.narrator",
        "nodes": "tui.modes.own.panes.nodes",
        "phi": "tui.modes.own.panes.suspicion",
        "pulse": "tui.modes.own.panes.pulse",
        "raft_logs": "tui.modes.own.panes.raft_logs",
        "raftnarrator": "tui.modes.own.panes.raft_narration",
        "requests": "tui.modes.own.panes.requests",
        "stderr": "tui.modes.own.panes.stderr",
        "topology": "tui.modes.own.panes.topology",
        "wave": "tui.modes.own.panes.spread",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = keys.ACTIONS

    def create_controller(self, context: Context) -> UserNodeController:
        return UserNodeController(context)

    def footer(self, ui: UiState) -> Footer:
        return adapt_to_faults_screen(keys.footer(ui, self.kind), ui)

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(
            legend(ui, self.kind),
            lists_commands=not ui.observer,
            commands=self.verbs,
            main_keys=choose_main_keys(ui, self.kind),
        )


class ServersMode(UserNodeMode):
    """The Live, Raft and Faults screens for a lab of servers."""

    kind = LabKind.SERVERS
    verbs = SERVER_VERBS
    screens = {
        "live": "tui.modes.own.screens.servers:ServersLiveScreen",
        "raft": "tui.modes.own.screens.servers:ServersRaftScreen",
        "faults": "tui.modes.own.screens.servers:ServersFaultsScreen",
    }
    overlays = {
        "inspect": "tui.modes.own.screens.servers:ServerInspectorScreen",
        "preceding": "tui.modes.own.screens.servers:PrecedingScreen",
    }
    actions = keys.SERVER_ACTIONS

    def create_controller(self, context: Context) -> ServersController:
        return ServersController(context)


class ReplicatedApplicationMode(ServersMode):
    """Adds the requests, for a server file that has drivers or checks."""

    screens = {**ServersMode.screens, "live": "tui.modes.own.screens.servers:ApplicationLiveScreen"}


class ApplicationMode(ReplicatedApplicationMode):
    """Omits everything about leaders, for an application without a role probe."""

    screens = {name: screen for name, screen in ReplicatedApplicationMode.screens.items() if name != "raft"}
    actions = keys.APPLICATION_ACTIONS
    verbs = tuple(verb for verb in SERVER_VERBS if verb.verb != "to")

    def create_controller(self, context: Context) -> ApplicationController:
        return ApplicationController(context)

    def help(self, ui: UiState) -> ModeHelp:
        return super().help(ui)._replace(legend=application_legend(ui))


class MembersMode(ServersMode):
    """Adds the suspicion matrix and the Gossip screen, for servers that have a members probe."""

    screens = {
        **ServersMode.screens,
        "live": "tui.modes.own.screens.servers:MembersLiveScreen",
        "gossip": "tui.modes.own.screens.servers:ServersGossipScreen",
    }
    actions = keys.MEMBERS_ACTIONS

    def help(self, ui: UiState) -> ModeHelp:
        return super().help(ui)._replace(legend=members_legend(ui))


class UserNodePictureMode(PictureMode):
    """Animates the Messages screen, and shows instant replays of user-supplied nodes."""

    actions = keys.PICTURE_ACTIONS

    def create_controller(self, context: Context) -> UserNodePictureController:
        return UserNodePictureController(context)

    def needs_controller(self, ui: UiState) -> bool:
        return ui.screen == "messages"

    def help(self, ui: UiState) -> ModeHelp:
        built_in = super().help(ui)
        return built_in._replace(legend={**built_in.legend, **PICTURE_LEGEND})


class UserNodeTimelineMode(DebuggerMode):
    """The message timeline of user-supplied nodes.

    It shows the messages of `run`. If `run` is None, it shows those of the lab or recording that the dashboard is
    attached to. `save_export` saves exported files.
    """

    panes = {
        **DebuggerMode.panes,
        "message": "tui.modes.own.timeline.panes.message",
        "debugger_narrator": "tui.modes.own.timeline.panes.narrator",
        "debugger_summary": "tui.modes.own.timeline.panes.summary",
    }
    actions = timeline_keys.ACTIONS
    topics = timeline_keys.HELP_HEADING_BY_GROUP

    def __init__(self, run: DebugTarget | None = None, save_export: WriteFile | None = None) -> None:
        super().__init__(run)
        self._save_export = save_export

    def create_controller(self, context: Context) -> UserNodeTimelineController:
        return UserNodeTimelineController(context, self._run, self._save_export)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return timeline_keys.scopes(ui)

    def footer(self, ui: UiState) -> Footer:
        return timeline_keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(
            TIMELINE_LEGEND,
            lists_commands=ui.has_lab and not ui.observer,
            commands=MESSAGE_NODE_VERBS,
            main_keys=TIMELINE_KEYS,
        )


class ProgramDebuggerMode(DebuggerMode):
    """The debugger for a simulated run of the user's program: the timeline's panes, with the keys for branches."""

    panes = UserNodeTimelineMode.panes
    actions = timeline_keys.PROGRAM_DEBUGGER_ACTIONS

    def create_controller(self, context: Context) -> ProgramDebuggerController:
        return ProgramDebuggerController(context, self._run)

    def footer(self, ui: UiState) -> Footer:
        footer = super().footer(ui)
        groups = [{**group, "open-pdb": 2} if "drop-message" in group else group for group in footer.groups]
        return footer._replace(groups=groups)

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(TIMELINE_LEGEND, hidden=super().help(ui).hidden, main_keys=PROGRAM_KEYS)
