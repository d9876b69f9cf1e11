"""Merging the nodes' turn reports gives the trace that the simulator records for the same run."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from cluster.core.errors import ProtocolError
from cluster.core.raft.messages import TimeoutNow
from cluster.core.raft.ready import Tick
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.rendering import render
from cluster.debugger.answers.why import explain_turn
from cluster.debugger.built_in.merging import TraceMerger
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.claims import TraceIncomplete
from cluster.debugger.diagrams.diagram import build_rows
from cluster.debugger.raft.summaries import is_election_timeout
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import FaultBegan, FreezeChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import START, TIMER, TRACE_STARTED
from cluster.telemetry.tracing.turn_reports import (
    LossReport,
    RawTurn,
    capture_turn,
    decode_turn_reports,
    encode_turn_reports,
)
from cluster.telemetry.tracing.turns import FIELDS, INITIAL_FIELD_VALUES, GapCause, Turn
from tests.cluster.debugger.live_reports import START_US, events, note_of, reports
from tests.cluster.debugger.runs import PARTITIONED, election_wins, stored_bytes, traced_run
from tests.cluster.telemetry.sample_events import opened

MANY = len(FIELDS)


def _merged(trace: RunTrace) -> RunTrace:
    merged = RunTrace(PROTOCOLS)
    merger = TraceMerger(merged.add, START_US)
    for event in events(trace):
        merger.add_event(event)
    for node, body in reports(trace, PARTITIONED.members):
        merger.add_reports(node, body)
    merger.merge_until(1 << 60)
    return merged


def _causes(trace: RunTrace, turn: Turn) -> list[str]:
    """Render a turn's causes without message ids, which depend on where the trace begins."""
    return [
        " ".join(word for word in render(claim).split() if not word.strip(",;:").startswith("m"))
        for claim in explain_turn(trace, turn)
    ]


def test_merged_trace_has_the_same_turns_and_causes() -> None:
    trace = traced_run(PARTITIONED)[0]
    merged = _merged(trace)
    # Turns in the same microsecond are ordered only within a node.
    for node in PARTITIONED.members:
        told = [
            (turn.at_us, turn.input_kind, turn.input, turn.changed, turn.reports)
            for turn in merged.turns_of(node, merged.last_step)
        ]
        assert told == [
            (turn.at_us, turn.input_kind, turn.input, turn.changed, turn.reports)
            for turn in trace.turns_of(node, trace.last_step)
        ]
    assert len(merged.losses) == len(trace.losses)
    assert [_causes(merged, turn) for turn in election_wins(merged)] == [
        _causes(trace, turn) for turn in election_wins(trace)
    ]


def test_first_election_of_live_nodes_is_timed_from_their_start() -> None:
    trace = traced_run(PARTITIONED)[0]
    merged = RunTrace(PROTOCOLS)
    merger = TraceMerger(merged.add, START_US - 2_000)
    won = election_wins(trace)[0]
    for node in PARTITIONED.members:
        first, *later = trace.turns_of(node, won.step)
        # Unlike a simulated node, a live one reports its start before its first tick, which here comes 2 ms later.
        start_us = first.at_us - 2_000
        start = capture_turn(START_US + start_us, start_us, START, INITIAL_FIELD_VALUES)
        turns = [replace(first, input_kind=TIMER), *later]
        merger.add_reports(node, encode_turn_reports([start, *(note_of(turn, trace) for turn in turns)]))
    merger.merge_until(1 << 60)
    started, *later = trace.turns_of(won.node, won.step)
    waited_ms = round((next(filter(is_election_timeout, later)).at_us - started.at_us) / 1_000) + 2
    expected = f"{won.node} resets its election timer (expires {waited_ms} ms later): {won.node} starts"
    assert expected in map(render, explain_turn(merged, election_wins(merged)[0]))


class Harness:
    """A merger and the trace that it builds."""

    def __init__(self) -> None:
        self.trace = RunTrace(PROTOCOLS)
        self.merger = TraceMerger(self.trace.add, START_US)

    def report(self, node: NodeId, *notes: RawTurn | LossReport) -> None:
        self.merger.add_reports(node, encode_turn_reports(notes))

    def settle(self) -> RunTrace:
        self.merger.merge_until(1 << 60)
        return self.trace


def _send_note(at_us: Micros, to: NodeId) -> RawTurn:
    return capture_turn(START_US + at_us, 0, Tick(), (), [(to, TimeoutNow(1))])


@pytest.mark.parametrize("begins", [1, 3])
def test_message_to_a_dead_process_is_lost(begins: int) -> None:
    told = Harness()
    told.report("n1", _send_note(begins, "n2"))
    told.merger.add_event(ProcessChanged(START_US + 2, "n2", "down", 7, 1, "SIGKILL"))
    (lost,) = told.settle().losses
    assert (lost.cause, lost.at_us) == ("down", max(begins, 2))


def test_freeze_adds_no_time_and_no_pause() -> None:
    told = Harness()
    told.merger.add_event(FreezeChanged(START_US + 10, True))
    told.merger.add_event(ProcessChanged(START_US + 11, "n1", "paused", 7, 1, "freeze"))
    told.merger.add_event(FaultBegan(START_US + 500, 1, "crash", "crash n2", "crash n2", ("n2",), 0, "me"))
    told.merger.add_event(FreezeChanged(START_US + 1_010, False))
    told.merger.add_event(ProcessChanged(START_US + 1_011, "n1", "up", 7, 1, "thaw"))
    told.report("n1", _send_note(1_020, "n2"))
    trace = told.settle()
    assert [type(one.event) for one in trace.events][:1] == [FaultBegan]
    assert not [one for one in trace.events if isinstance(one.event, ProcessChanged) and one.event.state == "paused"]
    assert trace.turns[0].at_us == 20
    assert trace.events[0].event.at_us == 10


def test_pause_injected_during_a_freeze_pauses_its_target():
    harness = Harness()
    harness.merger.add_event(FreezeChanged(START_US + 10, True))
    harness.merger.add_event(FaultBegan(START_US + 20, 1, "pause", "pause n2", "pause n2", ("n2",), 0, "me"))
    harness.merger.add_event(FreezeChanged(START_US + 30, False))
    harness.merger.add_event(ProcessChanged(START_US + 90, "n2", "up", 7, 1, "SIGCONT"))
    trace = harness.settle()
    assert [trace.process_state("n2", step) for step in (2, 3)] == ["paused", "up"]


def test_turn_from_before_tracing_is_reported_as_a_gap() -> None:
    told = Harness()
    told.report("n1", capture_turn(START_US + 1, 0, TRACE_STARTED, ("leader", *[1] * (MANY - 1))))
    (turn,) = told.settle().turns
    assert turn.input_kind == TRACE_STARTED
    assert explain_turn(told.trace, turn)[0] == TraceIncomplete(turn.step, "n1", GapCause.BEFORE_TRACE, 0, turn.step)


@pytest.mark.parametrize(
    "spoil", [lambda body: body[:-1], lambda body: body.replace(b"Tick", b"Tock"), lambda body: b"\x00"]
)
def test_corrupt_report_is_rejected(spoil: Callable[[bytes], bytes]) -> None:
    body = encode_turn_reports([_send_note(1, "n2")])
    assert decode_turn_reports(body)
    with pytest.raises(ProtocolError):
        decode_turn_reports(spoil(body))


def test_live_trace_drops_its_older_half_at_the_limit() -> None:
    trace, whole = traced_run(PARTITIONED)[0], _merged(traced_run(PARTITIONED)[0])
    run = RecordedRun(opened(START_US, nodes=PARTITIONED.members), over=False, steps_max=800)
    for event in events(trace):
        run.add_event(event)
    for node, body in reports(trace, PARTITIONED.members):
        run.add_reports(node, body)
    for at_us in range(0, 4_000_000, 100_000):  # as in a live lab
        run.merge_until(START_US + at_us)
        first = run.trace.turns[0].step if run.trace.turns else 0
        assert run.steps_available - first <= 800
    run.merge_until(1 << 60)
    assert len(run.trace.turns) < len(whole.turns) / 2
    assert run.trace.turns[-1] == whole.turns[-1]
    assert stored_bytes(run.step_times) < 800 * 16 + 300  # two 8-byte numbers per step
    assert run.at_us(whole.turns[-1].step) == whole.turns[-1].at_us
    for node in PARTITIONED.members:
        assert (
            run.trace.process_state(node, run.steps_available) == whole.process_state(node, run.steps_available) == "up"
        )
        for field in ("role", "term", "commit", "last_index", "durable_index"):
            assert run.trace.value(node, field, run.steps_available) == whole.value(node, field, run.steps_available)
    rows = build_rows(run.trace)
    assert rows[-1].last_step == build_rows(whole)[-1].last_step


def test_missed_reports_are_reported_as_gaps() -> None:
    run = RecordedRun(opened(START_US, nodes=PARTITIONED.members), over=True)
    assert run.gap_warning == ""
    run.add_reports("n1", encode_turn_reports([_send_note(1, "n2")]), dropped_count=3)
    assert run.gap_warning.startswith("at least 3 trace records")
