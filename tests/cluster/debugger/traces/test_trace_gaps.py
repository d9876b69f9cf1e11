"""Answers about recordings whose trace began mid-run, was turned off, or lost reports."""

import pytest
from msgspec.structs import replace

from cluster.core.raft.ready import MembershipChanged
from cluster.debugger import claims
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debugger import NotReached, ReadOnlyDebugger
from cluster.debugger.raft import entry_claims
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.traces.trace import Gap
from cluster.sim.setup import Setup
from cluster.telemetry.events import CommandDone, ProcessChanged
from cluster.telemetry.node_reports.replica_events import to_telemetry_event
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turn_reports import capture_turn, encode_turn_reports
from cluster.telemetry.tracing.turns import FIELDS, GapCause
from tests.cluster.debugger.live_reports import START_US, events, note_of
from tests.cluster.debugger.runs import election_wins, traced_run
from tests.cluster.telemetry.sample_events import opened

CALM = Setup(seed=4, nodes=3, uniform_environment=True, clients=2, fault_kinds=(), steps=2_000)


class Recording:
    """The calm run as a lab would record it. Tests choose which of its steps the nodes report."""

    def __init__(self):
        self.real = traced_run(CALM)[0]
        self.leader = election_wins(self.real)[0].node
        self.run = RecordedRun(opened(START_US, nodes=CALM.members), over=True)
        for event in events(self.real):
            self.run.add_event(event)

    def at_us(self, step):
        return START_US + self.real.turns_after(step)[0].at_us

    def commit_at(self, step):
        return self.real.int_value(self.leader, "commit", step)

    def add_configuration_events(self):
        for turn in self.real.protocol_index(LogReplay).reconfigurations:
            for report in turn.reports:
                if isinstance(report, MembershipChanged):
                    self.run.add_event(to_telemetry_event(turn.node, START_US + turn.at_us, report))

    def start_tracing(self, step):
        for node in CALM.members:
            fields = tuple(self.real.value(node, field, step) for field in FIELDS)
            self.run.add_reports(
                node,
                encode_turn_reports(
                    [capture_turn(self.at_us(step), self.at_us(step) - START_US, TRACE_STARTED, fields)]
                ),
            )

    def report(self, after, until, missed=0):
        for turn in self.real.turns_after(after):
            if turn.step <= until:
                self.run.add_reports(turn.node, encode_turn_reports([note_of(turn, self.real)]), missed)
                missed = 0

    def ask(self, line):
        self.run.merge_until(1 << 60)
        reader = ReadOnlyDebugger(self.run, lambda name, data: None)
        reader.execute("to end")
        return [reason.claim for reason in reader.execute(line).reasons]


@pytest.fixture
def mid_run():
    recording = Recording()
    recording.start_tracing(800)
    recording.report(800, 2_000)
    return recording


@pytest.mark.parametrize("node", CALM.members)
def test_commit_before_tracing_began_is_not_explained(mid_run, node):
    (claim,) = mid_run.ask(f"why commit {mid_run.commit_at(500)} of {node}")
    assert (type(claim), claim.node, claim.cause) == (entry_claims.CommitNotTraced, node, GapCause.BEFORE_TRACE)


def test_voters_from_before_tracing_come_from_the_lab_events(mid_run):
    mid_run.add_configuration_events()
    committed, *others = mid_run.ask(f"why commit {mid_run.commit_at(1_500)}")
    assert [each.voters for each in committed.quorum.sets] == [CALM.members]
    assert committed.quorum.reached
    assert {type(claim) for claim in others} == {claims.InputHandled}


def test_unknown_voters_are_not_guessed(mid_run):
    committed, *_, gap = mid_run.ask(f"why commit {mid_run.commit_at(1_500)}")
    assert committed.quorum is None
    assert (gap.node, gap.cause) == (mid_run.leader, GapCause.BEFORE_TRACE)


def test_election_before_tracing_began_is_not_explained(mid_run):
    gap, status, *_ = mid_run.ask("why role leader")
    assert (gap.node, gap.cause, status.role) == (mid_run.leader, GapCause.BEFORE_TRACE, "leader")
    with pytest.raises(NotReached, match="the trace is incomplete"):
        mid_run.ask("why vote")


def test_start_from_an_earlier_data_directory_is_a_gap():
    recording = Recording()
    state = {
        "role": "follower",
        "term": 3,
        "commit": 40,
        "last_index": 45,
        "last_term": 3,
        "durable_index": 45,
        "first_index": 41,
    }
    recording.run.add_reports(
        "n1", encode_turn_reports([capture_turn(START_US + 5, 5, START, tuple(map(state.get, FIELDS)))])
    )
    learned, *_, gap = recording.ask("why commit 30 of n1")
    assert (learned.source, learned.term, gap.cause) == (entry_claims.EntrySource.DISK, 0, GapCause.BEFORE_TRACE)
    uncommitted, gap = recording.ask("why commit 45 of n1")
    assert (uncommitted.term, uncommitted.quorum, gap.cause) == (3, None, GapCause.BEFORE_TRACE)


def test_dropped_reports_are_not_attributed_to_the_next_turn():
    recording = Recording()
    recording.report(0, 800)
    recording.report(1_200, 2_000, missed=7)
    for node in CALM.members:
        claim = recording.ask(f"why commit {recording.commit_at(1_000)} of {node}")[0]
        assert (type(claim), claim.cause) == (entry_claims.CommitNotTraced, GapCause.DROPPED)
        assert recording.run.trace.int_value(node, "commit", recording.run.steps_available) == recording.real.int_value(
            node, "commit", 2_000
        )
    assert recording.ask(f"why commit {recording.commit_at(500)}")[0].quorum.reached


def test_message_received_in_a_gap_is_neither_lost_nor_in_flight():
    recording = Recording()
    last = next(turn for turn in recording.real.turns_after(800) if turn.sent and turn.node == recording.leader)
    recording.report(0, last.step)
    recording.run.add_event(CommandDone(START_US + last.at_us + 1, "me", 1, "messages off", True, "any text"))
    receiver = last.sent[0].receiver
    recording.run.add_event(ProcessChanged(recording.at_us(1_500), receiver, "down", 7, 1, "SIGKILL"))
    recording.run.merge_until(1 << 60)
    outcome = recording.ask(f"why m{recording.run.trace.turns[-1].sent[0].number}")[0]
    assert (type(outcome), outcome.node, outcome.cause, outcome.until_step) == (
        claims.TraceIncomplete,
        receiver,
        GapCause.TRACING_OFF,
        None,
    )


def test_tracing_turned_off_and_on_again_leaves_a_gap():
    recording = Recording()
    recording.report(0, 800)
    off = CommandDone(recording.at_us(800), "me", 1, "messages off", True, "any text")
    recording.run.add_event(off)
    recording.run.add_event(replace(off, at_us=recording.at_us(1_500), ok=False))
    recording.start_tracing(1_200)
    recording.report(1_200, 2_000)
    claim = recording.ask(f"why commit {recording.commit_at(1_000)}")[0]
    assert (type(claim), claim.cause) == (entry_claims.CommitNotTraced, GapCause.TRACING_OFF)
    assert recording.run.trace.gap_at(recording.leader, recording.run.steps_available) is None


def test_forgetting_old_steps_keeps_later_gaps():
    recording = Recording()
    recording.report(0, 800)
    recording.report(1_200, 2_000, missed=1)
    recording.run.merge_until(1 << 60)
    trace = recording.run.trace
    gap = trace.find_gap(recording.leader, 0, trace.last_step)
    later = trace.trimmed_to(300, CALM.members)
    assert later.find_gap(recording.leader, 300, trace.last_step) == gap
    assert later.find_gap(recording.leader, 0, 300) == Gap(recording.leader, GapCause.BEFORE_TRACE, 0, 300)
