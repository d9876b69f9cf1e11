"""The Raft, Gossip and Messages screens for user-supplied nodes."""

from textual.app import ComposeResult
from textual.containers import Horizontal

from tui.modes.lab.screens.base import LabScreen
from tui.modes.lab.screens.raft import LEADERS_PANE, LOGS_PANE, RaftScreen
from tui.shell.painting.painter import Pane


class UserNodeRaftScreen(RaftScreen):
    """Omits the REPLICATION and WHY panes, which need a leader's progress, timers and disk."""

    PANES = (LOGS_PANE, Pane("checker", "CHECKER"), Pane("events", "EVENTS"), LEADERS_PANE)


class UserNodeGossipScreen(LabScreen):
    PANES = (
        Pane("wave", "GOSSIP  inferred from messages"),
        Pane("phi", "SUSPICION  rows: observers"),
        Pane("events", "EVENTS"),
    )

    def body(self) -> ComposeResult:
        yield self.framed("wave")
        with Horizontal(id="below"):
            yield self.framed("phi")
            yield self.framed("events")


class MessagesScreen(LabScreen):
    """The picture mode draws its pane."""

    PANES = (Pane("topology", "TOPOLOGY"),)

    def body(self) -> ComposeResult:
        yield self.framed("topology")
