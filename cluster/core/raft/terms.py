"""What a message's term does before anyone looks at its content (§5.1).

Law 1: a higher term makes any node a follower of it; only a pre-vote, which changes nothing, does not (dissertation §9.6).
Law 2: a lower term is answered, so that whoever is behind learns it; it never changes anything here.
Law 3: stepping down within a term keeps the vote. A vote forgotten in the term it was given in is two leaders.
"""

from __future__ import annotations

from cluster.core.errors import LawBroken
from cluster.core.raft.descriptions import describe_vote
from cluster.core.raft.messages import Append, Appended, Install, RaftMessage, RequestVote, Vote
from cluster.core.raft.ready import VoteDecided, VoteHeard
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.state import RaftState
from cluster.core.raft.wire_text import encode_step_down_error, encode_vote_reason
from cluster.core.types import Micros, NodeId, Role


def apply_term_rules(s: RaftState, sender: NodeId, message: RaftMessage, now: Micros) -> bool:
    """Apply the term rules to a message of another term. True when it is to be handled: its term is this node's now, or it is a

    pre-vote.
    """
    if message.term < s.term:
        answer_stale(s, sender, message)
        return False
    if isinstance(message, RequestVote):
        if message.pre:
            return True
        reason = why_leader_still_lives(s, message, now)
        if reason is not None:
            refuse_vote(s, sender, message, reason)
            return False
    elif isinstance(message, Vote) and message.pre and message.granted:
        return True  # its term is the one asked about, which does not exist yet
    leader = sender if isinstance(message, Append | Install) else None
    become_follower(
        s, RoleReason(RoleEvent.HIGHER_TERM, (sender,), message.term), now, term=message.term, leader=leader
    )
    return True


def answer_stale(s: RaftState, sender: NodeId, message: RaftMessage) -> None:
    """Whoever speaks for an old term hears the present one."""
    if isinstance(message, Append):
        s.send(sender, Appended(s.term, False, message.prev_index, 0, 0, message.seq))
    elif isinstance(message, Install):
        s.send(sender, Appended(s.term, False, message.index, 0, 0, message.seq))
    elif isinstance(message, RequestVote):
        refuse_vote(s, sender, message, VoteReason(VoteRule.STALE_TERM, term=s.term))
    elif isinstance(message, Vote) and not message.granted and s.role in (Role.PRECANDIDATE, Role.CANDIDATE):
        # A refusal from behind (its lease holds) cannot be told from an old one: shown, not counted.
        s.ready.events.append(VoteHeard(sender, message.term, message.pre, False, message.reason))


def why_leader_still_lives(s: RaftState, message: RequestVote, now: Micros) -> VoteReason | None:
    """Return the lease that rejects this candidate, or None if there is none.

    A real vote is disregarded only with check-quorum: without it, a leader that hears nobody would be safe for ever.
    """
    if message.transfer or not (message.pre or s.policy.check_quorum):
        return None
    return s.lease_reason(now)


def refuse_vote(s: RaftState, candidate: NodeId, message: RequestVote, reason: VoteReason) -> None:
    s.ready.events.append(VoteDecided(candidate, message.term, message.pre, False, describe_vote(reason), reason))
    s.send(candidate, Vote(s.term, False, message.pre, encode_vote_reason(reason)))
    if s.role is Role.LEADER and message.pre and message.term - 1 <= s.term:
        s.replicate_to_outsider(candidate)


def become_follower(
    s: RaftState, reason: RoleReason, now: Micros, *, term: int | None = None, leader: NodeId | None = None
) -> None:
    """Become a follower, of `term` if it is a new one."""
    if term is not None:
        if term <= s.term:
            raise LawBroken("terms never fall", f"term would decrease from {s.term} to {term}")
        s.term = term
        s.vote = None
        s.incoming = None
    if s.role is Role.LEADER:
        s.ready.reads.extend(s.reads.refuse(encode_step_down_error(reason)))
        s.progress = {}
        s.handover = None
    if s.role is not Role.FOLLOWER or leader is not None:
        s.reset_election_timer(now)
    s.votes = {}
    s.turn(reason, leader)


def hear_leader(s: RaftState, leader: NodeId, now: Micros) -> None:
    """`leader` leads this term, and has just said so."""
    if s.leader != leader or s.role is not Role.FOLLOWER:
        _begin_to_follow(s, leader, now)
    s.leader_heard_us = now
    s.restarted = False
    s.reset_election_timer(now)


def _begin_to_follow(s: RaftState, leader: NodeId, now: Micros) -> None:
    if s.role is Role.LEADER:
        raise LawBroken("election safety", f"{leader} and {s.node} are both leader in term {s.term}")
    if s.leader != leader and s.leader is not None:
        raise LawBroken("election safety", f"{leader} and {s.leader} are both leader in term {s.term}")
    become_follower(s, RoleReason(RoleEvent.LEADER_HEARD, (leader,), s.term), now, leader=leader)
