"""The trace of a simulated run is complete and causally ordered."""

from collections import Counter

import msgspec
import pytest

from cluster.core.raft.ready import RoleChanged
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.tracing.input_kinds import (
    APPEND,
    HEARTBEAT,
    HEARTBEAT_RESPONSE,
    PRE_VOTE,
    REQUEST_VOTE,
    START,
    TIMER,
    VOTE_RESPONSE,
)
from cluster.telemetry.tracing.turns import FIELDS, INITIAL_FIELD_VALUES
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run

pytestmark = pytest.mark.exhaustive

SEEDS = range(10)
PAUSED = msgspec.structs.replace(
    PARTITIONED, steps=6_000, schedule=(*PARTITIONED.schedule, "at 1.6 pause n2 for 300ms")
)


@pytest.fixture(scope="module", params=SEEDS)
def run(request: pytest.FixtureRequest) -> tuple[RunTrace, SteppedRun]:
    return traced_run(Setup(seed=request.param, steps=4_000))


def test_every_message_is_received_lost_or_in_flight(run: tuple[RunTrace, SteppedRun]) -> None:
    trace, course = run
    world = course.world
    messages = [trace.find_message(sent.number) for turn in trace.turns for sent in turn.sent]
    ends = Counter((message.received is not None, message.lost is not None) for message in messages)
    assert ends[True, True] == 0
    under_way = sum(
        getattr(act, "__name__", "") in ("_deliver", "_deliver_heartbeat", "_deliver_gossip")
        for _, _, act, _ in world.callback_queue
    )
    assert ends[False, False] == under_way
    delivered = world.message_count - world.client_message_count + world.heartbeat_count + world.gossip_count
    assert ends[True, False] + ends[False, True] == delivered + world.checker.dropped


def test_cause_precedes_its_effect(run: tuple[RunTrace, SteppedRun]) -> None:
    trace, _ = run
    caused = 0
    for turn in trace.turns:
        cause = trace.cause_of(turn)
        if cause is not None:
            caused += 1
            assert cause.step <= turn.step
            assert not turn.sender or cause.node == turn.sender
    assert caused > len(trace.turns) // 2


def test_final_traced_values_match_the_node_state(run: tuple[RunTrace, SteppedRun]) -> None:
    trace, course = run
    for host in course.world.hosts.values():
        raft = host.replica.raft
        found = [
            trace.value(host.node, field, course.world.steps)
            for field in ("term", "vote", "commit", "last_index", "durable_index")
        ]
        assert found == [raft.term, raft.vote, raft.commit, raft.last_index, raft.durable_index]


def test_field_change_starts_from_the_previous_value(run: tuple[RunTrace, SteppedRun]) -> None:
    trace, _ = run
    now = {node: dict(zip(FIELDS, INITIAL_FIELD_VALUES, strict=True)) for node in {turn.node for turn in trace.turns}}
    for turn in trace.turns:
        for changed in turn.changed:
            assert changed.before != changed.after
            assert now[turn.node][changed.field] == changed.before
            now[turn.node][changed.field] = changed.after


def test_election_is_traced_with_its_messages_and_fault() -> None:
    trace, _ = traced_run(PAUSED)
    first, second = election_wins(trace)[:2]
    assert second.input_kind == VOTE_RESPONSE
    (change,) = (report for report in second.reports if isinstance(report, RoleChanged))
    assert {second.node, second.sender} <= set(change.cause_text.split())
    asked = trace.cause_of(second)
    assert asked is not None
    assert asked.input_kind == "disk"  # a vote is sent once it is durable
    assert trace.cause_of(asked).input_kind == REQUEST_VOTE
    (fault, *_) = (event.event for event in trace.events if event.event.at_us == 1_000_000)
    lost = [
        message.lost
        for turn in trace.turns_of(first.node, second.step)
        for sent in turn.sent
        if (message := trace.find_message(sent.number)).lost
    ]
    assert lost
    assert {(loss.cause, loss.fault) for loss in lost} == {("cut", fault.id)}


def test_trace_has_the_standard_message_and_input_kinds() -> None:
    trace, course = traced_run(PAUSED)
    kinds = Counter(sent.kind for turn in trace.turns for sent in turn.sent)
    assert (
        min(kinds[kind] for kind in (PRE_VOTE, REQUEST_VOTE, VOTE_RESPONSE, APPEND, HEARTBEAT, HEARTBEAT_RESPONSE)) > 0
    )
    took = Counter(turn.input_kind for turn in trace.turns)
    assert took[START] == len(course.world.hosts)
    assert took[TIMER] > 0


def test_resumed_node_receives_its_queued_messages_in_one_step() -> None:
    trace, _ = traced_run(PAUSED)
    (woken,) = (h.step for h in trace.events if getattr(h.event, "reason", "") == "SIGCONT")
    turns = trace.turns_at(woken)
    letters = [trace.find_message(turn.trigger) for turn in turns if turn.sender]
    assert len(letters) > 3
    assert all(letter.received in turns and letter.sent.receiver == "n2" for letter in letters)


def test_sent_message_exposes_its_fields_by_name() -> None:
    trace, _ = traced_run(PAUSED)
    sent = next(sent for turn in trace.turns for sent in turn.sent if sent.kind == REQUEST_VOTE)
    assert sent.fields == {"term": sent.term, "last_index": 0, "last_term": 0, "pre": False, "transfer": False}
