"""Leader election (§5.2, §5.4.1), PreVote (thesis §9.6) and elections started by a leadership transfer (thesis §3.10).

Invariants:
- A node votes for at most one candidate per term, and the vote is durable before the response is sent.
- A candidate counts its own vote only once that vote is durable.
- Every response to a candidate includes a reason.
"""

from __future__ import annotations

from cluster.core.raft.descriptions import describe_vote
from cluster.core.raft.messages import RequestVote, RequestVoteResponse, TimeoutNow
from cluster.core.raft.quorum import Outcome, vote_result
from cluster.core.raft.ready import VoteDecided, VoteHeard
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.replication import become_leader
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import become_follower, find_blocking_lease, reject_vote
from cluster.core.raft.wire_text import encode_vote_reason
from cluster.core.types import MS, Micros, NodeId, Role


def on_election_timeout(s: RaftState, now: Micros) -> None:
    """Start a PreVote or an election after an election timeout."""
    s.reset_election_timer(now)
    if not s.may_campaign or s.storage.is_stalled(now, s.policy.storage_stall_us):
        return  # non-voters do not campaign, and a node with a stalled disk could not persist its own vote
    timeout_ms = s.policy.election_min_us // MS
    if s.policy.pre_vote:
        begin_pre_vote(s, RoleReason(RoleEvent.SILENCE, term=s.term, duration_ms=timeout_ms), now)
    else:
        campaign(s, RoleReason(RoleEvent.SILENCE_UNASKED, term=s.term, duration_ms=timeout_ms), now, transfer=False)


def begin_pre_vote(s: RaftState, reason: RoleReason, now: Micros) -> None:
    """Request pre-votes without incrementing the term, so that a node that cannot win does not disrupt the cluster."""
    s.transition(reason)
    s.votes = {s.node: True}
    for peer in s.other_voters:
        s.send(peer, RequestVote(s.term + 1, s.log.last_index, s.log.last_term, pre=True))
    count_votes(s, now)


def campaign(s: RaftState, reason: RoleReason, now: Micros, *, transfer: bool) -> None:
    """Start an election: increment the term and vote for this node. The requests are sent once both are durable."""
    s.term += 1
    s.vote = s.node
    s.votes = {}
    s.reset_election_timer(now)
    s.transition(reason)
    for peer in s.other_voters:
        s.send(peer, RequestVote(s.term, s.log.last_index, s.log.last_term, transfer=transfer))
    s.send(s.node, RequestVoteResponse(s.term, True))


def on_request_vote(s: RaftState, candidate: NodeId, message: RequestVote, now: Micros) -> None:
    """Grant or reject a vote request for the current term, or a PreVote request."""
    reason = decide_vote(s, candidate, message, now)
    if reason.code is not VoteRule.LOG_UP_TO_DATE:
        reject_vote(s, candidate, message, reason)
        return
    s.ready.events.append(VoteDecided(candidate, message.term, message.pre, True, describe_vote(reason), reason))
    if not message.pre:
        s.vote = candidate
        s.reset_election_timer(now)
    s.send(candidate, RequestVoteResponse(message.term, True, message.pre, encode_vote_reason(reason)))


def decide_vote(s: RaftState, candidate: NodeId, message: RequestVote, now: Micros) -> VoteReason:
    """Return the first rule that decides this request: lease, then earlier vote, then log."""
    if message.pre and (lease := find_blocking_lease(s, message, now)) is not None:
        return lease
    if message.term == s.term:
        if s.vote is not None and s.vote != candidate:
            return VoteReason(VoteRule.ALREADY_VOTED, node=s.vote, term=s.term)
        if s.vote is None and s.leader is not None:
            return VoteReason(VoteRule.LEADER_KNOWN, node=s.leader, term=s.term)
        if message.pre:
            return VoteReason(VoteRule.TERM_STARTED, term=s.term)
        # A leader's lease outlives its term: this term may have started here without an elected leader.
        if s.vote is None and (lease := find_blocking_lease(s, message, now)) is not None:
            return lease
    rule = (
        VoteRule.LOG_BEHIND
        if s.log.is_more_up_to_date(message.last_index, message.last_term)
        else VoteRule.LOG_UP_TO_DATE
    )
    return VoteReason(
        rule, candidate_log=(message.last_index, message.last_term), voter_log=(s.log.last_index, s.log.last_term)
    )


def on_vote_response(s: RaftState, voter: NodeId, message: RequestVoteResponse, now: Micros) -> None:
    """Count a vote if it belongs to the current election or PreVote."""
    if message.pre != (s.role is Role.PRECANDIDATE) or s.role not in (Role.PRECANDIDATE, Role.CANDIDATE):
        return
    if message.granted and message.term != s.term + message.pre:
        return
    if voter != s.node:
        s.ready.events.append(VoteHeard(voter, message.term, message.pre, message.granted, message.reason))
    s.votes[voter] = message.granted
    count_votes(s, now)


def count_votes(s: RaftState, now: Micros) -> None:
    """Act on the votes so far: step down if lost; if won, start the election after a PreVote, or become leader."""
    outcome = vote_result(s.halves, s.votes)
    if outcome is Outcome.LOST:
        become_follower(s, RoleReason(RoleEvent.REFUSED, _voters_by_response(s, granted=False)), now)
    elif outcome is Outcome.WON and s.role is Role.PRECANDIDATE:
        campaign(s, RoleReason(RoleEvent.PRE_WON, _voters_by_response(s, granted=True)), now, transfer=False)
    elif outcome is Outcome.WON:
        become_leader(s, _voters_by_response(s, granted=True), now)


def _voters_by_response(s: RaftState, *, granted: bool) -> tuple[NodeId, ...]:
    return tuple([voter for voter in s.config.members if s.votes.get(voter) is granted])


def on_timeout_now(s: RaftState, sender: NodeId, message: TimeoutNow, now: Micros) -> None:
    """Start an election immediately for a leadership transfer, bypassing PreVote and leader leases."""
    if s.role is Role.FOLLOWER and s.may_campaign and not s.storage.is_stalled(now, s.policy.storage_stall_us):
        campaign(s, RoleReason(RoleEvent.HANDED_OVER, (sender,)), now, transfer=True)
