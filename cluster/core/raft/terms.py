"""Raft's term checks, which precede message handling (Raft paper §5.1), and the transition to follower.

A *leader lease* here is the rule that a node rejects candidates while it has had recent contact with a leader (see
`RaftState.lease_reason`).

Invariants:
- A message with a higher term makes the node a follower in that term. The exceptions are PreVote requests and grants
  (thesis §9.6), and vote requests that a leader lease rejects (thesis §4.2.3).
- A request with a lower term changes neither term nor vote. It is rejected, so that its sender learns the current term.
- A node that steps down within a term keeps its vote. Forgetting it would allow two leaders in that term.
"""

from __future__ import annotations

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
from cluster.core.raft.ready import VoteDecided, VoteHeard
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.state import RaftState
from cluster.core.raft.wire_text import encode_step_down_error, encode_vote_reason
from cluster.core.types import Micros, NodeId, Role


def apply_term_rules(s: RaftState, sender: NodeId, message: RaftMessage, now: Micros) -> bool:
    """Apply the term rules to a message whose term differs from this node's.

    Return whether to handle the message: either the node has adopted its term, or it belongs to a PreVote.
    """
    if message.term < s.term:
        reject_stale_message(s, sender, message)
        return False
    if isinstance(message, RequestVote):
        if message.pre:
            return True
        reason = find_blocking_lease(s, message, now)
        if reason is not None:
            reject_vote(s, sender, message, reason)
            return False
    elif isinstance(message, RequestVoteResponse) and message.pre and message.granted:
        return True  # a granted PreVote carries the proposed term, which has not started yet
    leader = sender if isinstance(message, AppendEntries | InstallSnapshot) else None
    become_follower(
        s, RoleReason(RoleEvent.HIGHER_TERM, (sender,), message.term), now, term=message.term, leader=leader
    )
    return True


def reject_stale_message(s: RaftState, sender: NodeId, message: RaftMessage) -> None:
    """Handle a message from an earlier term.

    Reject a request, with the current term in the response. Ignore a response, except that a candidate reports a vote
    rejection as an event.
    """
    if isinstance(message, AppendEntries):
        s.send(sender, AppendEntriesResponse(s.term, False, message.prev_index, 0, 0, message.seq))
    elif isinstance(message, InstallSnapshot):
        s.send(sender, AppendEntriesResponse(s.term, False, message.index, 0, 0, message.seq))
    elif isinstance(message, RequestVote):
        reject_vote(s, sender, message, VoteReason(VoteRule.STALE_TERM, term=s.term))
    elif (
        isinstance(message, RequestVoteResponse)
        and not message.granted
        and s.role in (Role.PRECANDIDATE, Role.CANDIDATE)
    ):
        # A lease rejection from a voter with a lower term looks like a delayed response. Report it but do not count it.
        s.ready.events.append(VoteHeard(sender, message.term, message.pre, False, message.reason))


def find_blocking_lease(s: RaftState, message: RequestVote, now: Micros) -> VoteReason | None:
    """Return the reason to reject this candidate because of a leader lease, or None if no lease applies.

    A lease never blocks an election for a leadership transfer. It blocks pre-votes, but blocks real votes only if
    CheckQuorum is on. Otherwise a leader that has lost its quorum would not step down, and could block elections.
    """
    if message.transfer or not (message.pre or s.policy.check_quorum):
        return None
    return s.lease_reason(now)


def reject_vote(s: RaftState, candidate: NodeId, message: RequestVote, reason: VoteReason) -> None:
    """Send a vote rejection. A leader also starts replicating to a removed node that requests a pre-vote."""
    s.ready.events.append(VoteDecided(candidate, message.term, message.pre, False, describe_vote(reason), reason))
    s.send(candidate, RequestVoteResponse(s.term, False, message.pre, encode_vote_reason(reason)))
    if s.role is Role.LEADER and message.pre and message.term - 1 <= s.term:
        s.replicate_to_removed_node(candidate)


def become_follower(
    s: RaftState, reason: RoleReason, now: Micros, *, term: int | None = None, leader: NodeId | None = None
) -> None:
    """Become a follower. If `term` is given, advance to it and clear the vote."""
    if term is not None:
        if term <= s.term:
            raise InvariantViolation("terms never fall", f"term would decrease from {s.term} to {term}")
        s.term = term
        s.vote = None
        s.incoming = None
    if s.role is Role.LEADER:
        s.ready.reads.extend(s.reads.reject_all(encode_step_down_error(reason)))
        s.progress = {}
        s.transfer = None
    if s.role is not Role.FOLLOWER or leader is not None:
        s.reset_election_timer(now)
    s.votes = {}
    s.transition(reason, leader)


def record_leader_contact(s: RaftState, leader: NodeId, now: Micros) -> None:
    """Follow `leader` after a message from it in the current term, renew its lease and reset the election timer."""
    if s.leader != leader or s.role is not Role.FOLLOWER:
        _start_following(s, leader, now)
    s.leader_contact_us = now
    s.restarted = False
    s.reset_election_timer(now)


def _start_following(s: RaftState, leader: NodeId, now: Micros) -> None:
    if s.role is Role.LEADER:
        raise InvariantViolation("election safety", f"{leader} and {s.node} are both leader in term {s.term}")
    if s.leader != leader and s.leader is not None:
        raise InvariantViolation("election safety", f"{leader} and {s.leader} are both leader in term {s.term}")
    become_follower(s, RoleReason(RoleEvent.LEADER_HEARD, (leader,), s.term), now, leader=leader)
