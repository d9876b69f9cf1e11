"""Raft behaviour that transcripts cannot express: non-members, invariant violations, deadlines and shared messages."""

import random

import pytest

from cluster.core.errors import InvariantViolation
from cluster.core.policy import RaftPolicy
from cluster.core.raft.machine import APPLY_ENTRIES_MAX, NEVER, Raft
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    Entry,
    HardState,
    RaftMessage,
    RequestVote,
    RequestVoteResponse,
    Snapshot,
)
from cluster.core.raft.ready import (
    Persist,
    Persisted,
    ProcessResumed,
    Propose,
    RaftInput,
    ReadIndex,
    ReadReady,
    Ready,
    Received,
    RoleChanged,
    Tick,
)
from cluster.core.raft.roles import ROLE_TRANSITIONS, RoleEvent, role_after
from cluster.core.types import APPEND_ENTRIES_MAX, MS, Micros, Role

VOTERS = ("n1", "n2", "n3")
CORRECT = RaftPolicy()


def raft(policy: RaftPolicy = CORRECT, term: int = 0, entries: int = 0, voters: tuple[str, ...] = VOTERS) -> Raft:
    log = tuple(Entry(1, 1, b"") for _ in range(entries))
    return Raft("n1", voters, policy, random.Random(1), hard=HardState(term), entries=log)


def step(machine: Raft, input: RaftInput, now: Micros = 0) -> list[Ready]:
    """Process one input with an instant disk, including the work that follows once its write is durable."""
    made = [machine.step(input, now)]
    while isinstance(persist := made[-1].persist, Persist):
        made.append(machine.step(Persisted(persist.token), now))
    return made


def hear(machine: Raft, sender: str, message: RaftMessage, now: Micros = 0) -> list[Ready]:
    return step(machine, Received(sender, message), now)


def leader(voters: tuple[str, ...] = VOTERS) -> Raft:
    machine = raft(RaftPolicy(pre_vote=False), voters=voters)
    step(machine, Tick())
    step(machine, Tick(), machine.deadline())
    hear(machine, "n2", RequestVoteResponse(1, True), machine.deadline())
    assert machine.role is Role.LEADER
    return machine


def test_short_first_election_timeout_applies_only_in_term_zero() -> None:
    policy = RaftPolicy(first_election_us=50 * MS)
    due = []
    for term in (0, 1):
        machine = raft(policy, term)
        step(machine, Tick())
        due.append(machine.deadline())
    assert due[0] == 50 * MS
    assert 150 * MS <= due[1] < 300 * MS


def test_pause_before_the_first_election_keeps_the_short_timeout() -> None:
    machine = raft(RaftPolicy(first_election_us=50 * MS))
    step(machine, Tick())
    step(machine, ProcessResumed(1000 * MS), 1000 * MS)
    assert machine.deadline() == 1050 * MS

    step(machine, Tick(), 1050 * MS)  # a pre-vote, which nobody answers
    step(machine, ProcessResumed(1000 * MS), 2050 * MS)
    assert 2200 * MS <= machine.deadline() < 2350 * MS


def test_votes_from_non_members_and_self_are_not_counted() -> None:
    machine = raft(RaftPolicy(pre_vote=False))
    step(machine, Tick())
    step(machine, Tick(), machine.deadline())
    for sender in ("n9", "n1"):
        hear(machine, sender, RequestVoteResponse(1, True))
    assert (machine.role, machine.term) == (Role.CANDIDATE, 1)


def test_non_voter_does_not_campaign_and_follows_any_leader() -> None:
    machine = raft(voters=("n2", "n3"))
    step(machine, Tick())
    assert machine.deadline() == NEVER
    assert step(machine, Tick(), 60_000 * MS) == [Ready()]
    # The node does not know n9: the configuration that lists it may be in these very entries (thesis §4.1).
    (answer,) = hear(machine, "n9", AppendEntries(7, 0, 0, (), 0, 1))[-1].sends
    assert answer == ("n9", AppendEntriesResponse(7, True, 0, 0, 0, 1))
    assert (machine.leader, machine.term) == ("n9", 7)


def test_log_must_be_contiguous_with_snapshot() -> None:
    snapshot = Snapshot(7, 1, Membership(VOTERS), b"")
    with pytest.raises(ValueError, match=r"the log 1\.\.0 .* snapshot at 7"):
        Raft("n1", VOTERS, CORRECT, random.Random(1), snapshot=snapshot)
    with pytest.raises(ValueError, match=r"the log 9\.\.8 .* snapshot at 7"):
        Raft("n1", VOTERS, CORRECT, random.Random(1), snapshot=snapshot, base=(8, 1))


def test_two_leaders_in_one_term_violate_election_safety() -> None:
    with pytest.raises(InvariantViolation, match="election safety"):
        hear(leader(), "n2", AppendEntries(1, 0, 0, (), 0, 1))
    machine = raft()
    hear(machine, "n2", AppendEntries(1, 0, 0, (), 0, 1))
    with pytest.raises(InvariantViolation, match="election safety"):
        hear(machine, "n3", AppendEntries(1, 0, 0, (), 0, 1))


def test_committed_entry_is_never_truncated() -> None:
    machine = raft(term=1, entries=3)
    hear(machine, "n2", AppendEntries(1, 3, 1, (), 3, 1))
    assert machine.commit == 3
    with pytest.raises(InvariantViolation, match="committed entries stay"):
        hear(machine, "n3", AppendEntries(2, 1, 1, (Entry(2, 1, b""),), 0, 1))
    with pytest.raises(InvariantViolation, match="leader completeness"):
        hear(machine, "n3", AppendEntries(2, 2, 2, (), 0, 1))


def test_follower_commits_only_up_to_the_matched_index() -> None:
    machine = raft(term=1, entries=3)  # its third entry may not be the leader's
    hear(machine, "n2", AppendEntries(2, 2, 1, (), commit=9, seq=1))
    assert machine.commit == 2


def test_heartbeat_response_reports_the_durable_index() -> None:
    machine = raft(term=1)
    entry = Entry(1, 1, b"")
    ready = machine.step(Received("n2", AppendEntries(1, 0, 0, (entry,), 0, 1)), 0)
    assert not ready.sends
    ready = machine.step(Received("n2", AppendEntries(1, 1, 1, (), 0, 2)), 0)
    assert ready.sends == [("n2", AppendEntriesResponse(1, True, 0, 0, 0, 2))]
    ready = machine.step(Persisted(1), 0)
    assert ready.sends == [("n2", AppendEntriesResponse(1, True, 1, 0, 0, 1))]


def test_followers_at_one_position_share_one_message_object() -> None:
    machine = leader(tuple(f"n{number}" for number in range(1, 4)))
    for peer in ("n2", "n3"):
        hear(machine, peer, AppendEntriesResponse(1, True, 1, 0, 0, 1))
    ready = machine.step(Propose((b"a", b"b")), 0)
    (_, first), (_, second) = ready.sends
    assert first is second
    assert ready.accepted == (2, 1)


def test_deadline_is_heartbeat_for_leader_and_election_timeout_for_follower() -> None:
    machine = raft()
    assert machine.deadline() == 0  # it has not heard the time yet
    step(machine, Tick(), 1_000 * MS)
    assert 1_150 * MS <= machine.deadline() < 1_300 * MS
    assert machine.time_until_election_us(1_100 * MS) == machine.deadline() - 1_100 * MS
    lead = leader()
    before = lead.deadline()
    assert [to for ready in step(lead, Tick(), before) for to, _ in ready.sends] == ["n2", "n3"]
    assert lead.deadline() == before + RaftPolicy().heartbeat_us
    assert lead.time_until_election_us(before) == -1


def test_a_tick_before_the_deadline_does_nothing() -> None:
    machine = leader()
    ready = machine.step(Tick(), machine.deadline() - 1)
    assert ready == Ready()


def test_long_log_is_applied_in_batches() -> None:
    count = APPLY_ENTRIES_MAX + 10
    machine = raft(term=1, entries=count)
    ready = machine.step(Received("n2", AppendEntries(1, count, 1, (), count, 1)), 5)
    assert len(ready.committed) == APPLY_ENTRIES_MAX
    assert machine.deadline() == 0  # more is due at once
    ready = machine.step(Tick(), 5)
    assert (ready.committed_first, len(ready.committed)) == (APPLY_ENTRIES_MAX + 1, 10)
    assert machine.deadline() > 5


def test_a_single_voter_serves_by_itself() -> None:
    machine = Raft("n1", ("n1",), RaftPolicy(), random.Random(1))
    step(machine, Tick())
    due = machine.deadline()
    ready = machine.step(Tick(), due)
    assert ready.persist is not None
    ready = machine.step(Persisted(ready.persist.token), due)
    assert machine.role is Role.LEADER
    machine.step(ReadIndex(7), due)
    assert ready.persist is not None
    ready = machine.step(Persisted(ready.persist.token), due)
    assert ready.reads == [ReadReady(7, 1)]
    assert machine.step(ReadIndex(8), due).reads == [ReadReady(8, 1)]


def test_role_transition_table() -> None:
    # Whatever happens, a higher term makes a follower; only a candidate can win; only a leader can lose a quorum.
    assert all(
        role_after(role, RoleEvent.HIGHER_TERM) is Role.FOLLOWER
        for role in Role
        if role not in (Role.OBSERVER, Role.LEARNER)
    )
    assert [role for role, turn in ROLE_TRANSITIONS if turn is RoleEvent.ELECTION_WON] == [Role.CANDIDATE]
    assert [role for role, turn in ROLE_TRANSITIONS if turn is RoleEvent.QUORUM_LOST] == [Role.LEADER]
    with pytest.raises(InvariantViolation, match="by the table"):
        role_after(Role.FOLLOWER, RoleEvent.ELECTION_WON)


def test_old_term_entries_are_not_committed_by_counting() -> None:
    # More old entries than one message holds, so that they reach a follower before the new term's no-op (§5.4.2).
    count = APPEND_ENTRIES_MAX + 10
    machine = raft(RaftPolicy(pre_vote=False), term=1, entries=count)
    step(machine, Tick())
    step(machine, Tick(), machine.deadline())
    hear(machine, "n2", RequestVoteResponse(2, True), machine.deadline())
    assert (machine.role, machine.term, machine.last_index) == (Role.LEADER, 2, count + 1)
    hear(machine, "n2", AppendEntriesResponse(2, True, APPEND_ENTRIES_MAX, 0, 0, 1))
    assert machine.commit == 0
    hear(machine, "n2", AppendEntriesResponse(2, True, count + 1, 0, 0, 1))
    assert machine.commit == count + 1


def test_grant_from_an_earlier_pre_vote_is_not_counted() -> None:
    machine = raft()
    step(machine, Tick())
    step(machine, Tick(), machine.deadline())  # asks about term 1
    hear(machine, "n2", AppendEntries(1, 0, 0, (), 0, 1), machine.deadline())
    step(machine, Tick(), machine.deadline())  # asks about term 2
    hear(machine, "n3", RequestVoteResponse(1, True, pre=True))
    assert (machine.role, machine.term) == (Role.PRECANDIDATE, 1)
    hear(machine, "n3", RequestVoteResponse(2, True, pre=True))
    assert (machine.role, machine.term) == (Role.CANDIDATE, 2)


def test_leader_lease_outlives_its_term() -> None:
    machine = raft()
    hear(machine, "n2", AppendEntries(1, 0, 0, (), 0, 1), 0)
    hear(
        machine, "n3", AppendEntriesResponse(2, False, 0, 0, 0, 0), 10 * MS
    )  # a late answer: term 2 exists, and here nobody leads it
    assert (machine.term, machine.leader, machine.vote) == (2, None, None)
    ready = hear(machine, "n3", RequestVote(2, 9, 1), 149 * MS)[-1]
    assert ready.sends == [("n3", RequestVoteResponse(2, False, reason="heard from a leader 149 ms ago"))]
    assert machine.vote is None
    hear(machine, "n3", RequestVote(2, 9, 1), 150 * MS)
    assert machine.vote == "n3"


def test_candidate_reports_each_election_that_it_starts():
    policy = RaftPolicy(pre_vote=False, storage_stall_us=10_000_000)  # no write is confirmed here
    raft = Raft("n1", ("n1", "n2", "n3"), policy, random.Random(1))
    events = [event for second in range(4) for event in raft.step(Tick(), second * 1_000_000).events]
    changes = [(event.role, event.term) for event in events if isinstance(event, RoleChanged)]
    assert changes == [(Role.CANDIDATE, term) for term in (1, 2, 3)]


@pytest.mark.parametrize("pre_vote", [True, False])
def test_role_change_reports_the_timeout_that_was_sampled(pre_vote):
    raft = Raft("n1", ("n1", "n2", "n3"), RaftPolicy(pre_vote=pre_vote), random.Random(1))
    raft.step(Tick(), 0)
    timeout_us = raft.time_until_election_us(0)
    (change,) = [event for event in raft.step(Tick(), timeout_us + 9_000).events if isinstance(event, RoleChanged)]
    assert change.cause.duration_ms == timeout_us // 1_000 > RaftPolicy().election_min_us // 1_000
