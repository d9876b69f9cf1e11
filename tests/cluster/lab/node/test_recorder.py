"""A node's step recorder reports every transmission of a message."""

import random
from typing import cast

from cluster.core.effects import FromPeer, SendPeer
from cluster.core.policy import Policy
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, RequestVote
from cluster.core.raft.ready import Tick
from cluster.core.replica import Replica
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.node.fault_shim import FaultShim
from cluster.lab.node.recorder import NodeTurnRecorder
from cluster.lab.node.transport import Transport
from cluster.net.wire import PEER
from cluster.telemetry.tracing.gossip_trace import FULL_REPORT_INTERVAL_ROUNDS
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turn_reports import TurnReport, decode_turn_reports

BEAT, ANSWER = AppendEntries(1, 0, 0, (), 0, 1), AppendEntriesResponse(1, True, 0, 0, 0, 1)


def new_replica():
    return Replica("n1", ("n1", "n2", "n3"), ("n2",), Policy(), random.Random(1), 1)


async def test_whole_state_is_repeated_so_that_a_reader_recovers_from_dropped_reports():
    batches = []
    recorder = NodeTurnRecorder(new_replica(), cast(Transport, None), batches.append, 0, TRACE_STARTED)
    for round_number in range(1, 2 * FULL_REPORT_INTERVAL_ROUNDS + 1):
        recorder.handle(Tick(), round_number * Policy().gossip.interval_us)
    recorder.flush()
    turns = decode_turn_reports(batches[0])
    complete = [turn for turn in turns if any(getattr(report, "is_complete", False) for report in turn.events)]
    assert [turns.index(turn) for turn in complete] == [0, FULL_REPORT_INTERVAL_ROUNDS, 2 * FULL_REPORT_INTERVAL_ROUNDS]
    assert all(turn.raft_state for turn in complete), "a non-voter's fields never change, but must be repeated too"


async def test_duplicated_message_is_recorded_twice() -> None:
    batches: list[bytes] = []
    effects = [SendPeer("n2", ANSWER), SendPeer("n3", ANSWER)]
    replica = new_replica()
    replica.handle = lambda input, now: effects
    recorder = NodeTurnRecorder(replica, cast(Transport, None), batches.append, 0, TRACE_STARTED)
    shim = FaultShim("n1", random.Random(1))
    shim.on_duplicate = recorder.record_duplicate
    shim.apply(FaultPlan(1, (LinkFault("n1", "n2", duplicate=1.0),)), 0)
    for message in (BEAT, RequestVote(2, 0, 0)):
        for effect in recorder.handle(FromPeer("n2", message), 0):
            assert isinstance(effect, SendPeer)
            shim.send(effect.to, PEER.encode(effect.message), lambda to, data: None, 0)
    recorder.flush()
    _, first, second = decode_turn_reports(batches[0])
    assert isinstance(first, TurnReport)
    assert isinstance(second, TurnReport)
    for turn in (first, second):
        assert [to for to, _ in turn.sent] == ["n2", "n3", "n2"]
