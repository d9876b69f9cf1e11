"""Compares the term of each incoming Raft message with the node's own term, before the message is handled.

For example, a leader in term 4 that receives a message from term 5 becomes a follower in term 5. A request from term 3
is rejected, so that its sender learns the current term.

Two kinds of message do not raise the node's term:
- A pre-vote request or grant, because a pre-vote only tests whether an election could succeed (thesis §9.6).
- A vote request that is rejected because the node has recently heard from a leader. This rule is the *leader lease*
  (thesis §4.2.3).

Invariant: a node that steps down within a term keeps its vote. Forgetting it would allow two leaders in that term.

Sources: the Raft paper, §5.1, and Ongaro's thesis, "Consensus: Bridging Theory and Practice".
"""

from cluster.core.errors import InvariantViolation
from cluster.core.raft.descriptions import describe_vote
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    InstallSnapshot,
    RaftMessage,
    RequestVote,
    RequestVoteResponse,
)
from cluster.core.raft.ready import VoteDecided, VoteResponseReceived
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.state import RaftState
from cluster.core.raft.wire_text import encode_step_down_error, encode_vote_reason
from cluster.core.types import Micros, NodeId, Role


def apply_term_rules(state: RaftState, sender: NodeId, message: RaftMessage, now: Micros) -> bool:
    """Process a message's term, which differs from this node's. Return whether to go on and handle the message."""
    if message.term < state.term:
        reject_stale_message(state, sender, message)
        return False
    if isinstance(message, RequestVote):
        if message.pre:
            return True
        reason = find_blocking_lease(state, message, now)
        if reason is not None:
            reject_vote(state, sender, message, reason)
            return False
    elif isinstance(message, RequestVoteResponse) and message.pre and message.granted:
        return True  # a granted PreVote carries the proposed term, which has not started yet
    leader = sender if isinstance(message, AppendEntries | InstallSnapshot) else None
    become_follower(
        state, RoleReason(RoleEvent.HIGHER_TERM, (sender,), message.term), now, term=message.term, leader=leader
    )
    return True


def reject_stale_message(state: RaftState, sender: NodeId, message: RaftMessage) -> None:
    """Reject a request from an earlier term, with a response that carries the current term. Ignore a response."""
    if isinstance(message, AppendEntries):
        state.send(sender, AppendEntriesResponse(state.term, False, message.prev_index, 0, 0, message.seq))
    elif isinstance(message, InstallSnapshot):
        state.send(sender, AppendEntriesResponse(state.term, False, message.index, 0, 0, message.seq))
    elif isinstance(message, RequestVote):
        reject_vote(state, sender, message, VoteReason(VoteRule.STALE_TERM, term=state.term))
    elif (
        isinstance(message, RequestVoteResponse)
        and not message.granted
        and state.role in (Role.PRECANDIDATE, Role.CANDIDATE)
    ):
        # A lease rejection from a voter with a lower term looks like a delayed response. Report it but do not count it.
        state.ready.events.append(VoteResponseReceived(sender, message.term, message.pre, False, message.reason))


def find_blocking_lease(state: RaftState, message: RequestVote, now: Micros) -> VoteReason | None:
    """Return the reason to reject this vote request because of the leader lease, or None if it does not apply."""
    # A lease never blocks an election for a leadership transfer. In other elections it blocks pre-votes, and also
    # blocks real votes if CheckQuorum is on. Without CheckQuorum, a leader that has lost its quorum does not step down,
    # so its lease could block elections indefinitely.
    if message.transfer or not (message.pre or state.policy.check_quorum):
        return None
    return state.leader_lease_reason(now)


def reject_vote(state: RaftState, candidate: NodeId, message: RequestVote, reason: VoteReason) -> None:
    """Send the rejection of a vote request, and report it as an event."""
    state.ready.events.append(VoteDecided(candidate, message.term, message.pre, False, describe_vote(reason), reason))
    state.send(candidate, RequestVoteResponse(state.term, False, message.pre, encode_vote_reason(reason)))
    # The candidate may be a removed node that is unaware of its removal. Replicating the log to it notifies it.
    if state.role is Role.LEADER and message.pre and message.term - 1 <= state.term:
        state.replicate_to_removed_node(candidate)


def become_follower(
    state: RaftState, reason: RoleReason, now: Micros, *, term: int | None = None, leader: NodeId | None = None
) -> None:
    """Become a follower. If `term` is given, advance to it and clear the vote."""
    if term is not None:
        if term <= state.term:
            raise InvariantViolation("terms never fall", f"term would decrease from {state.term} to {term}")
        state.term = term
        state.vote = None
        state.incoming = None
    if state.role is Role.LEADER:
        state.ready.reads.extend(state.reads.reject_all(encode_step_down_error(reason)))
        state.progress = {}
        state.transfer = None
    assert not state.progress, "only a leader tracks followers"
    if state.role is not Role.FOLLOWER or leader is not None:
        state.reset_election_timer(now)
    state.votes = {}
    state.transition(reason, leader)


def record_leader_contact(state: RaftState, leader: NodeId, now: Micros) -> None:
    """Follow `leader` after a message from it in the current term, renew its lease and reset the election timer."""
    if state.leader != leader or state.role is not Role.FOLLOWER:
        _start_following(state, leader, now)
    state.leader_contact_us = now
    state.restarted = False
    state.reset_election_timer(now)


def _start_following(state: RaftState, leader: NodeId, now: Micros) -> None:
    if state.role is Role.LEADER:
        raise InvariantViolation("election safety", f"{leader} and {state.node} are both leader in term {state.term}")
    if state.leader != leader and state.leader is not None:
        raise InvariantViolation("election safety", f"{leader} and {state.leader} are both leader in term {state.term}")
    become_follower(state, RoleReason(RoleEvent.LEADER_DISCOVERED, (leader,), state.term), now, leader=leader)
