"""A node that is stopped at a message has read neither that nor what came behind it, and goes on where it stood."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any, cast

import pytest

from cluster.causes.traps import traps
from cluster.core.effects import FromPeer, Order
from cluster.core.raft.messages import Append, RequestVote
from cluster.core.raft.ready import Persisted
from cluster.node.inbox import Inbox
from cluster.node.recorder import Recorder
from cluster.node.traps import Stands, Traps

BEAT, ASKS = Append(1, 0, 0, (), 0, 1), RequestVote(2, 0, 0)


class Bench:
    """An inbox with traps, and what was reported as lost."""

    def __init__(self, *texts: str) -> None:
        self.lost: list[tuple[Any, ...]] = []
        replica = SimpleNamespace(node="n1", leader_hint="n2")
        recorder = SimpleNamespace(replica=replica, last=[], lost=lambda *told: self.lost.append(told))
        self.inbox = Inbox(lambda: None)
        self.traps = Traps(self.inbox, cast(Recorder, recorder))
        self.traps.patterns, self.traps.version = traps(texts), 3

    def taken(self) -> list[Any]:
        """Until it is caught, or nothing is left."""
        taken: list[Any] = []
        try:
            for input in self.traps.take():
                taken += [input.message if isinstance(input, FromPeer) else input]
        except Stands as stands:
            taken.append(stands.caught)
        return taken


def _filled(*texts: str) -> Bench:
    bench = Bench(*texts)
    bench.inbox.peer("n2", [BEAT])
    bench.inbox.peer("n3", [ASKS, BEAT])
    bench.inbox.durable(7)
    bench.inbox.order("rumour", "hello")
    return bench


def test_what_comes_before_it_is_taken_and_the_rest_waits_in_order() -> None:
    bench = _filled("RequestVote with term > 1")
    *before, caught = bench.taken()
    assert before == [Persisted(7), Order("rumour", "hello"), BEAT]
    assert (caught.node, caught.version, caught.sender, caught.message) == ("n1", 3, "n3", ASKS)
    assert bench.traps.stands
    bench.traps.go_on(lose=False)
    bench.inbox.peer("n2", [BEAT])
    assert bench.taken() == [ASKS, BEAT, BEAT], "it is not caught by the same message again"


def test_what_it_stands_before_can_be_lost_and_nothing_else_is() -> None:
    bench = _filled("RequestVote")
    bench.taken()
    bench.traps.go_on(lose=True)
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
def test_only_what_was_asked_for_stops_it(text: str, stands: bool) -> None:
    bench = Bench(text)
    bench.inbox.peer("n2", [BEAT])
    assert (bench.taken() == [BEAT]) is not stands
