"""The claims of `why` answers in known situations. `test_claims` checks that claims are true."""

import msgspec
import pytest

from cluster.core.raft.ready import MembershipChanged, VoteDecided
from cluster.core.raft.reasons import VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.debugger import claims
from cluster.debugger.answers.reasons import REASONS_MAX, render_reasons, shorten_chain
from cluster.debugger.answers.rendering import render
from cluster.debugger.answers.step_claims import writes_submitted_at
from cluster.debugger.answers.why import direct_cause, explain_message, explain_step
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.debug_commands import parse_command
from cluster.debugger.raft import claims as raft_claims
from cluster.debugger.raft import election_claims, entry_claims
from cluster.debugger.raft.commitment import explain_commit
from cluster.debugger.raft.entries import list_entries_at_index
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.raft.nodes import describe_nodes
from cluster.debugger.raft.summaries import build_raft_effects
from cluster.debugger.raft.vote_rejections import FIELD_BY_RULE, explain_newest_rejection
from cluster.debugger.search.why_pattern import explain_newest_match
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.setup import Setup
from cluster.telemetry.events import FaultEnded
from cluster.telemetry.tracing.input_kinds import PRE_VOTE, PRE_VOTE_RESPONSE, REQUEST_VOTE, TIMER, VOTE_RESPONSE
from cluster.telemetry.tracing.turns import FIELDS, GapCause, Turn
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive


def of_type(answer, kind):
    return [claim for claim in answer if isinstance(claim, kind)]


def with_schedule(*schedule):
    return traced_run(msgspec.structs.replace(PARTITIONED, schedule=schedule))


def first_step_down(trace: RunTrace) -> Turn:
    return next(
        turn for turn in trace.turns if (role := build_raft_effects(turn).role) is not None and role.before == "leader"
    )


def commits(trace: RunTrace) -> list[Turn]:
    return [turn for turn in trace.turns if build_raft_effects(turn).commit is not None]


def counts(claim):
    """Return (synced, voters, needed) for each set of a claim's quorum."""
    return [(len(each.synced), len(each.voters), each.needed) for each in claim.quorum.sets]


# ---- elections -------------------------------------------------------------------------------------------------------


def test_election_is_explained_by_votes_timer_and_partition():
    trace, _ = traced_run(PARTITIONED)
    first, second = election_wins(trace)
    answer = explain_step(trace, second.step)
    assert [type(claim) for claim in answer] == [
        claims.InputHandled,
        election_claims.VoteReceived,
        claims.InputHandled,
        election_claims.VoteReceived,
        claims.InputHandled,
        election_claims.TimerReset,
        claims.TrafficLost,
        claims.FaultStarted,
    ]
    won, _, _, _, expired, reset, lost, fault = answer
    assert (won.step, won.input.message.id, won.effects.role.after) == (second.step, second.trigger, "leader")
    assert (expired.input, expired.effects.role.after) == (raft_claims.RaftTimerInput(election=True), "precandidate")
    assert (reset.reset_by.input.message.sender, reset.expired_step) == (first.node, expired.step)
    assert (lost.node, lost.peer, lost.losses.cause, lost.losses.fault) == (first.node, second.node, "cut", 1)
    assert fault.fault == 1


def test_duplicate_votes_are_marked():
    trace, _ = traced_run(Setup(seed=110, steps=6_000))
    votes = [
        claim
        for claim in of_type(explain_step(trace, 4_981), election_claims.VoteReceived)
        if claim.message.kind == VOTE_RESPONSE
    ]
    assert [(vote.message.sender, vote.message.id, vote.duplicate_of) for vote in votes] == [
        ("n2", 4_995, 4_994),
        ("n2", 4_992, 4_994),
        ("n2", 4_994, None),
    ]
    assert ["duplicate of m4994" in render(vote) for vote in votes] == [True, True, False]


def test_direct_cause_of_a_vote_is_its_request():
    trace, _ = traced_run(PARTITIONED)
    for won in election_wins(trace):
        steps = [won]
        while (back := direct_cause(trace, steps[-1])) is not None:
            steps.append(
                next(turn for turn in trace.turns_at(back.step) if back.selected_message_id in (0, turn.trigger))
            )
        candidate = won.node
        assert [(turn.node, turn.input_kind) for turn in steps[:3]] == [
            (candidate, VOTE_RESPONSE),
            (won.sender, REQUEST_VOTE),
            (candidate, PRE_VOTE_RESPONSE),
        ]
        assert (steps[3].input_kind, steps[4].node, steps[4].input_kind) == (PRE_VOTE, candidate, TIMER)


def test_unrecorded_loss_is_not_claimed():
    whole, _ = traced_run(PARTITIONED)
    trace = RunTrace(PROTOCOLS)
    for record in sorted([*whole.turns, *whole.events], key=lambda record: record.step):
        trace.add(record)
    answer = explain_step(trace, election_wins(trace)[1].step)
    assert of_type(answer, election_claims.TimerReset)
    assert not of_type(answer, claims.TrafficLost | claims.FaultStarted)


def test_election_after_a_crash_names_the_crash():
    trace, _ = with_schedule("at 1 crash leader for 2s")
    first, second = election_wins(trace)[:2]
    answer = explain_step(trace, second.step)
    assert [(claim.node, claim.state) for claim in of_type(answer, claims.ProcessStateChanged)] == [
        (first.node, "down")
    ]
    assert not of_type(answer, claims.TrafficLost)


def test_step_down_lists_the_silent_peers():
    trace, _ = traced_run(PARTITIONED)
    answer = explain_step(trace, first_step_down(trace).step)
    assert (answer[0].node, answer[0].effects.role.cause.code) == (election_wins(trace)[0].node, RoleEvent.QUORUM_LOST)
    silent = of_type(answer, election_claims.PeerSilent)
    assert [[(losses.cause, losses.fault) for losses in claim.losses] for claim in silent] == [[("cut", 1)]] * 3


def test_step_down_is_reported_although_the_last_heartbeat_arrived_later():
    trace, _ = traced_run(Setup(seed=22, steps=7_000))
    first, second = election_wins(trace)
    answer = explain_step(trace, second.step)
    (reset,) = of_type(answer, election_claims.TimerReset)
    assert (reset.reset_by.input.message.kind, reset.reset_by.input.message.sender) == ("Heartbeat", first.node)
    step_downs = [
        claim.step
        for claim in of_type(answer, claims.InputHandled)
        if claim.effects.role and claim.effects.role.before == "leader"
    ]
    assert step_downs == [first_step_down(trace).step]
    assert step_downs[0] < reset.step


def test_clock_jump_is_named_when_no_message_was_lost():
    trace, _ = with_schedule("at 1 skew leader +900ms for 1s")
    answer = explain_step(trace, first_step_down(trace).step)
    assert [claim.fault for claim in of_type(answer, claims.FaultStarted)] == [1]
    assert not any(claim.losses for claim in of_type(answer, election_claims.PeerSilent))


def test_leadership_transfer_ends_with_the_command():
    trace, _ = with_schedule("at 1 transfer followers.1")
    first, second = election_wins(trace)
    command = explain_step(trace, second.step)[-1]
    assert (command.node, command.input) == (first.node, claims.OperatorInput("transfer", second.node))


def test_repeated_timeouts_are_counted():
    trace, _ = with_schedule("at 1 isolate followers.1 for 1.5s")
    asks = [
        turn
        for turn in trace.turns
        if turn.input_kind == TIMER and any(sent.kind == PRE_VOTE for sent in turn.sent) and turn.at_us > 10**6
    ]
    answer = explain_step(trace, asks[3].step)
    assert answer[1] == election_claims.RepeatedElectionTimeouts(asks[0].step, asks[3].node, 3, asks[3].step)
    assert (answer[2].node, answer[2].peer, answer[2].losses.fault) == (asks[3].node, None, 1)


@pytest.mark.preflight
def test_every_rejecting_rule_has_a_field():
    assert set(FIELD_BY_RULE) == set(VoteRule) - {VoteRule.LOG_UP_TO_DATE}
    assert set(FIELD_BY_RULE.values()) <= set(FIELDS)


@pytest.mark.parametrize("seed", slow_except(range(40, 46), [40, 41]))
def test_rejection_leads_to_the_change_that_its_rule_read(seed):
    trace, _ = traced_run(Setup(seed=seed, steps=3_000))
    for turn in trace.turns:
        if any(isinstance(report, VoteDecided) and not report.granted for report in turn.reports):
            rejected, changed = explain_newest_rejection(trace, (turn.node,), turn.step)
            assert rejected.step == turn.step
            assert any(
                one.node == turn.node and one.change(FIELD_BY_RULE[rejected.reason.code])
                for one in trace.turns_at(changed.step)
            )


# ---- commits ---------------------------------------------------------------------------------------------------------


def test_entry_behind_a_partition_lists_each_follower():
    trace, course = traced_run(PARTITIONED)
    old = election_wins(trace)[0].node
    index = next(turn.truncated_range[0] for turn in trace.turns if turn.node == old and turn.truncated_range)
    healed = next(one.step for one in trace.events if isinstance(one.event, FaultEnded))
    answer = explain_commit(trace, old, index, healed)
    assert (
        render(answer[0])
        == f"entry {index} (term 1) is not committed at n1: synced by 2 of 5 voters (n1, n2), quorum 3"
    )
    assert answer[1].source is entry_claims.EntrySource.PROPOSAL
    assert [claim.node for claim in of_type(answer, entry_claims.EntryReplicated) if claim.synced_step] == ["n2"]
    assert [(claim.node, claim.losses.fault) for claim in of_type(answer, entry_claims.EntryMessagesLost)] == [
        ("n3", 1),
        ("n4", 1),
        ("n5", 1),
    ]
    later = explain_commit(trace, old, index, course.world.steps)
    assert (type(later[0]), later[0].term) == (entry_claims.CommitLearned, 2)
    (removed,) = of_type(later, entry_claims.EntryRemoved)
    assert (removed.term, removed.removal, counts(removed)) == (1, entry_claims.Removal.TRUNCATED, [(2, 5, 3)])


def test_rejected_append_is_not_reported_as_replicated():
    trace, _ = traced_run(Setup(seed=109, steps=6_000))
    answer = explain_commit(trace, "n4", 10, 1_754)
    assert not of_type(answer, entry_claims.EntryReplicated)
    (rejected,) = of_type(answer, entry_claims.EntryRejected)
    assert rejected == entry_claims.EntryRejected(1_538, "n5", 10, 1, 1_576, entry_claims.Rejection.MISSING_ENTRY, 9)
    assert render(rejected) == "n5 rejects entry 10 in m1576: it lacks entry 9"


def test_commit_lists_its_quorum_and_acknowledgements():
    trace, course = traced_run(PARTITIONED)
    first = election_wins(trace)[0].node
    committed, *acknowledgements = explain_commit(trace, first, 3, course.world.steps)
    assert (committed.node, committed.term, counts(committed)) == (first, 1, [(5, 5, 3)])
    assert [claim.input.message.kind for claim in acknowledgements] == ["AppendResponse"] * 2
    assert explain_commit(trace, first, 10_000, course.world.steps) == []


def test_joint_configuration_counts_both_majorities():
    trace, course = with_schedule("at 1 remove followers.3,followers.4")
    leader = election_wins(trace)[0].node
    reports = [
        report
        for turn in trace.protocol_index(LogReplay).reconfigurations
        for report in turn.reports
        if isinstance(report, MembershipChanged)
    ]
    joint, final = [report.index for report in reports if report.index and not report.committed]
    sizes = [
        [count[1:] for count in counts(explain_commit(trace, leader, index, course.world.steps)[0])]
        for index in (joint, final)
    ]
    assert sizes == [[(3, 2), (5, 3)], [(3, 2)]]


def test_commit_is_counted_in_the_configuration_of_its_time():
    """A paused follower learns of an old commit after two voters have been removed."""
    trace, course = with_schedule("at 0.5 pause n2 for 1.5s", "at 1 remove n4,n5")
    paused = next(one.step for one in trace.events if getattr(one.event, "state", "") == "paused")
    answer = explain_commit(trace, "n2", trace.int_value("n2", "last_index", paused) + 1, course.world.steps)
    (committed,) = of_type(answer, entry_claims.EntryCommitted)
    shrunk = trace.protocol_index(LogReplay).reconfigurations[-1]
    assert committed.step < shrunk.step < answer[0].step
    assert [each.voters for each in committed.quorum.sets] == [PARTITIONED.members]
    assert committed.quorum.reached


def test_commit_without_a_quorum_is_flagged():
    trace, _ = traced_run(
        Setup(seed=3, steps=3_000, fault_kinds=("crash", "cut"), injected_bugs=("credit_acks_to_wrong_follower",))
    )
    answers = [
        explain_commit(trace, turn.node, build_raft_effects(turn).commit, turn.step)[0] for turn in commits(trace)
    ]
    unsafe = [claim for claim in of_type(answers, entry_claims.EntryCommitted) if claim.quorum.is_ruled_out]
    assert [(2, 5, 3)] in map(counts, unsafe)
    assert all(("WITHOUT A QUORUM" in render(claim)) == (claim in unsafe) for claim in answers)


@pytest.mark.parametrize("seed", slow_except(range(60, 66), [60, 61]))
def test_entry_has_the_term_of_the_real_log(seed):
    trace, course = traced_run(Setup(seed=seed, steps=3_000))
    for node, host in course.world.hosts.items():
        log = host.replica.raft.log
        for index in range(log.first_index, log.last_index + 1, 3):
            present = list_entries_at_index(trace, node, index, course.world.steps)[-1]
            assert (present.term, present.removal_turn) == (log.term_at(index), None)


# ---- other questions -------------------------------------------------------------------------------------------------


def test_write_is_reported_as_completed_or_overtaken_by_a_crash():
    trace, course = with_schedule("at 1 disk all hang for 2s", "at 1.5 crash all for 100ms")
    writes = [claim for step in range(course.world.steps) for claim in writes_submitted_at(trace, step)]
    assert {(claim.synced_step is None, claim.crashed_step is None) for claim in writes} >= {
        (False, True),
        (True, False),
    }


def test_status_of_an_isolated_leader_lists_the_silent_peers():
    trace, _ = traced_run(PARTITIONED)
    first = election_wins(trace)[0].node
    cut = next(one.step for one in trace.events if one.event.at_us == 10**6)
    answer = describe_nodes(trace, [first], first_step_down(trace).step - 1)
    assert (answer[0].node, answer[0].role, answer[0].term) == (first, "leader", 1)
    assert len(of_type(answer, election_claims.PeerSilent)) == 3
    assert not of_type(describe_nodes(trace, [first], cut), election_claims.PeerSilent)


@pytest.mark.parametrize("seed", slow_except(range(8), [0, 1]))
def test_every_chain_is_short_and_goes_back_in_time(seed):
    trace, course = traced_run(Setup(seed=seed, steps=2_000))
    for step in range(0, course.world.steps, 7):
        reasons = render_reasons(explain_step(trace, step))
        assert len(reasons) <= REASONS_MAX
        assert all(reason.step <= step for reason in reasons)
        assert all(reason.message_id == 0 or trace.find_message(reason.message_id) is not None for reason in reasons)


def test_shortening_keeps_every_claim_and_never_hides_a_gap():
    gap = claims.TraceIncomplete(5, "n1", GapCause.DROPPED, 1, 5)
    chain = [claims.FaultStopped(step, step, "expired") for step in range(30)]
    short = shorten_chain([*chain[:15], gap, *chain[15:]])
    (omitted,) = of_type(short, claims.Omitted)
    assert short == [*chain[:8], omitted, gap, *chain[-7:]]
    assert list(omitted.claims) == chain[8:-7]


def test_lost_message_names_its_fault():
    trace, _ = traced_run(PARTITIONED)
    lost, fault, *_ = explain_message(trace, trace.losses[0].number)
    assert (lost.cause, lost.fault, fault.fault) == ("cut", 1, 1)
    assert explain_message(trace, 10**9) == []


def test_pattern_question_explains_the_newest_match():
    trace, course = traced_run(PARTITIONED)
    pattern = parse_command("why role leader", PROTOCOLS).pattern
    assert (
        explain_newest_match(trace, pattern, PARTITIONED.members, course.world.steps)[0].step
        == election_wins(trace)[-1].step
    )
    assert explain_newest_match(trace, pattern, PARTITIONED.members, 1) == []
