"""The Raft, Gossip and Messages screens for user-supplied nodes."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from tui.modes.lab.screens.base import LabScreen
from tui.modes.lab.screens.raft import RaftScreen
from tui.shell.painter import Pane


class UserNodeRaftScreen(RaftScreen):
    """Omits the REPLICATION and WHY panes, which need a leader's progress, timers and disk."""

    PANES = (*RaftScreen.PANES[:2], Pane("checker", "CHECKER"), Pane("events", "EVENTS"))
    WIDE_ONLY = frozenset()

    def body(self) -> ComposeResult:
        yield self.framed("raft_logs")
        yield self.framed("leaders")
        with Horizontal(id="below"):
            yield self.framed("checker")
            yield self.framed("events")

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        return ("events",) if focused == "leaders" else ()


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
