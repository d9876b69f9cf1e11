"""A node's step recorder reports every transmission of a message."""

from __future__ import annotations

import random
from types import SimpleNamespace
from typing import cast

from cluster.core.effects import FromPeer, SendPeer
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, RequestVote
from cluster.core.replica import Replica
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.net.wire import PEER
from cluster.node.fault_shim import FaultShim
from cluster.node.recorder import StepRecorder
from cluster.node.transport import Transport
from cluster.telemetry.turn_reports import TurnReport, decode_turn_reports
from cluster.telemetry.turns import RECORD

BEAT, ANSWER = AppendEntries(1, 0, 0, (), 0, 1), AppendEntriesResponse(1, True, 0, 0, 0, 1)


async def test_duplicated_message_is_recorded_twice() -> None:
    told: list[bytes] = []
    effects = [SendPeer("n2", ANSWER), SendPeer("n3", ANSWER)]
    replica = SimpleNamespace(
        node="n1", raft=None, role=SimpleNamespace(value="follower"), handle=lambda input, now: effects
    )
    recorder = StepRecorder(cast(Replica, replica), cast(Transport, None), told.append, 0, RECORD)
    shim = FaultShim("n1", random.Random(1))
    shim.doubled = recorder.record_duplicate
    shim.apply(FaultPlan(1, (LinkFault("n1", "n2", duplicate=1.0),)), 0)
    for message in (BEAT, RequestVote(2, 0, 0)):
        for effect in recorder.handle(FromPeer("n2", message), 0):
            assert isinstance(effect, SendPeer)
            shim.send(effect.to, PEER.encode(effect.message), lambda to, data: None, 0)
    recorder.flush()
    _, first, second = decode_turn_reports(told[0])
    assert isinstance(first, TurnReport)
    assert isinstance(second, TurnReport)
    for turn in (first, second):
        assert [to for to, _ in turn.sent] == ["n2", "n3", "n2"]
