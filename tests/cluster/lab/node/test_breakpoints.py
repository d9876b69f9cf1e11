"""Message breakpoints: a node stops before the matching message, and resumes from there."""

from types import SimpleNamespace
from typing import Any, cast

import pytest

from cluster.core.effects import FromPeer, OperatorCommand
from cluster.core.raft.messages import AppendEntries, RequestVote
from cluster.core.raft.ready import Persisted
from cluster.debugger.built_in.breakpoints import parse_breakpoints
from cluster.lab.node.breakpoints import BreakpointHit, BreakpointInbox
from cluster.lab.node.inbox import Inbox
from cluster.lab.node.recorder import NodeTurnRecorder

BEAT, ASKS = AppendEntries(1, 0, 0, (), 0, 1), RequestVote(2, 0, 0)


class Bench:
    """An inbox with breakpoints that records the messages reported as dropped."""

    def __init__(self, *texts: str) -> None:
        self.lost: list[tuple[Any, ...]] = []
        replica = SimpleNamespace(node="n1", leader_hint="n2")
        recorder = SimpleNamespace(replica=replica, recent_turns=[], record_drop=lambda *told: self.lost.append(told))
        self.inbox = Inbox(lambda: None)
        self.traps = BreakpointInbox(self.inbox, cast(NodeTurnRecorder, recorder))
        self.traps.patterns, self.traps.version = parse_breakpoints(texts), 3

    def taken(self) -> list[Any]:
        """Take inputs until a breakpoint is hit or the inbox is empty."""
        taken: list[Any] = []
        try:
            for input in self.traps.take():
                taken += [input.message if isinstance(input, FromPeer) else input]
        except BreakpointHit as stands:
            taken.append(stands.report)
        return taken


def _filled(*texts: str) -> Bench:
    bench = Bench(*texts)
    bench.inbox.add_peer_messages("n2", [BEAT])
    bench.inbox.add_peer_messages("n3", [ASKS, BEAT])
    bench.inbox.mark_durable(7)
    bench.inbox.add_operator_command("rumour", "hello")
    return bench


def test_earlier_messages_are_delivered_and_later_ones_wait_in_order() -> None:
    bench = _filled("RequestVote with term > 1")
    *before, caught = bench.taken()
    assert before == [Persisted(7), OperatorCommand("rumour", "hello"), BEAT]
    assert (caught.node, caught.version, caught.sender, caught.message) == ("n1", 3, "n3", ASKS)
    assert bench.traps.is_stopped
    bench.traps.resume(drop_message=False)
    bench.inbox.add_peer_messages("n2", [BEAT])
    assert bench.taken() == [ASKS, BEAT, BEAT], "it is not caught by the same message again"


def test_only_the_message_at_the_breakpoint_can_be_dropped() -> None:
    bench = _filled("RequestVote")
    bench.taken()
    bench.traps.resume(drop_message=True)
    assert bench.taken() == [BEAT]
    assert bench.lost == [("n3", "n1", ASKS, "dropped", 0)]


@pytest.mark.parametrize(
    ("text", "stands"),
    [
        ("Heartbeat", True),
        ("Heartbeat from leader", True),
        ("Heartbeat from followers", False),
        ("Heartbeat from n3", False),
        ("AppendEntries", False),
        ("message to n1", True),
        ("message to n2", False),
        ("Heartbeat with term = 2", False),
        ("Gossip", False),
    ],
)
def test_only_matching_messages_hit_the_breakpoint(text: str, stands: bool) -> None:
    bench = Bench(text)
    bench.inbox.add_peer_messages("n2", [BEAT])
    assert (bench.taken() == [BEAT]) is not stands
