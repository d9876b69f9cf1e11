"""Raft leader election, including PreVote and the elections that a leadership transfer starts.

See §5.2 and §5.4.1 of the Raft paper, and §9.6 (PreVote) and §3.10 (transfer) of Ongaro's thesis.

Invariants:
- A node votes for at most one candidate per term, and the vote is durable before the response is sent.
- A candidate counts its own vote only once that vote is durable.
- Every response to a candidate includes a reason.
"""

from cluster.core.errors import UsageError
from cluster.core.raft.descriptions import FORCED_TIMEOUT_MS, describe_vote
from cluster.core.raft.messages import RequestVote, RequestVoteResponse, TimeoutNow
from cluster.core.raft.quorum import Outcome, vote_result
from cluster.core.raft.ready import VoteDecided, VoteResponseReceived
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.replication import become_leader
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import become_follower, find_blocking_lease, reject_vote
from cluster.core.raft.wire_text import encode_vote_reason
from cluster.core.types import MS, Micros, NodeId, Role


def on_election_timeout(state: RaftState, now: Micros, *, is_forced: bool = False) -> None:
    """Start a PreVote or an election after an election timeout."""
    timeout_ms = FORCED_TIMEOUT_MS if is_forced else state.election_timeout_us // MS
    state.reset_election_timer(now)
    if not state.may_campaign or state.storage.is_stalled(now, state.policy.storage_stall_us):
        return  # non-voters do not campaign, and a node with a stalled disk could not persist its own vote
    if state.policy.pre_vote:
        begin_pre_vote(state, RoleReason(RoleEvent.ELECTION_TIMEOUT, term=state.term, duration_ms=timeout_ms), now)
    else:
        campaign(
            state,
            RoleReason(RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE, term=state.term, duration_ms=timeout_ms),
            now,
            transfer=False,
        )


def check_can_time_out(state: RaftState, now: Micros) -> None:
    """Raise `UsageError` if an election timeout would not make this node campaign."""
    if state.role is Role.LEADER:
        raise UsageError(f"{state.node} is the leader of term {state.term}, so it has no election timer")
    if not state.may_campaign:
        raise UsageError(f"{state.node} is not a voter, so it has no election timer")
    if state.storage.is_stalled(now, state.policy.storage_stall_us):
        raise UsageError(f"{state.node} cannot start an election, because its disk is stalled")


def begin_pre_vote(state: RaftState, reason: RoleReason, now: Micros) -> None:
    """Request pre-votes without incrementing the term, so that a node that cannot win does not disrupt the cluster."""
    state.transition(reason)
    state.votes = {state.node: True}
    for peer in state.other_voters:
        state.send(peer, RequestVote(state.term + 1, state.log.last_index, state.log.last_term, pre=True))
    count_votes(state, now)


def campaign(state: RaftState, reason: RoleReason, now: Micros, *, transfer: bool) -> None:
    """Increment the term, vote for this node, and request votes once the new term and vote are durable."""
    state.term += 1
    state.vote = state.node
    state.votes = {}
    state.reset_election_timer(now)
    state.transition(reason)
    for peer in state.other_voters:
        state.send(peer, RequestVote(state.term, state.log.last_index, state.log.last_term, transfer=transfer))
    state.send(state.node, RequestVoteResponse(state.term, True))


def on_request_vote(state: RaftState, candidate: NodeId, message: RequestVote, now: Micros) -> None:
    """Grant or reject a vote request for the current term, or a PreVote request."""
    reason = decide_vote(state, candidate, message, now)
    if reason.code is not VoteRule.LOG_UP_TO_DATE:
        reject_vote(state, candidate, message, reason)
        return
    state.ready.events.append(VoteDecided(candidate, message.term, message.pre, True, describe_vote(reason), reason))
    if not message.pre:
        assert message.term == state.term, "a vote is for the current term"
        assert state.vote in (None, candidate), "a node votes once per term"
        state.vote = candidate
        state.reset_election_timer(now)
    state.send(candidate, RequestVoteResponse(message.term, True, message.pre, encode_vote_reason(reason)))


def decide_vote(state: RaftState, candidate: NodeId, message: RequestVote, now: Micros) -> VoteReason:
    """Decide whether to grant a vote request. Return the reason, which also implies the decision.

    The request is rejected if this node has had recent contact with a leader (the leader lease), or if it can no longer
    vote for this candidate in the requested term. Otherwise it is granted unless the candidate's log is behind.
    """
    if message.pre and (lease := find_blocking_lease(state, message, now)) is not None:
        return lease
    if message.term == state.term:
        if state.vote is not None and state.vote != candidate:
            return VoteReason(VoteRule.ALREADY_VOTED, node=state.vote, term=state.term)
        if state.vote is None and state.leader is not None:
            return VoteReason(VoteRule.LEADER_KNOWN, node=state.leader, term=state.term)
        if message.pre:
            return VoteReason(VoteRule.TERM_STARTED, term=state.term)
        # A leader's lease outlives its term: this term may have started here without an elected leader.
        if state.vote is None and (lease := find_blocking_lease(state, message, now)) is not None:
            return lease
    rule = (
        VoteRule.LOG_BEHIND
        if state.log.is_more_up_to_date(message.last_index, message.last_term)
        else VoteRule.LOG_UP_TO_DATE
    )
    return VoteReason(
        rule,
        candidate_log=(message.last_index, message.last_term),
        voter_log=(state.log.last_index, state.log.last_term),
    )


def on_vote_response(state: RaftState, voter: NodeId, message: RequestVoteResponse, now: Micros) -> None:
    """Count a vote if it belongs to the current election or PreVote."""
    if message.pre != (state.role is Role.PRECANDIDATE) or state.role not in (Role.PRECANDIDATE, Role.CANDIDATE):
        return
    if message.granted and message.term != state.term + message.pre:
        return
    if voter != state.node:
        state.ready.events.append(
            VoteResponseReceived(voter, message.term, message.pre, message.granted, message.reason)
        )
    state.votes[voter] = message.granted
    count_votes(state, now)


def count_votes(state: RaftState, now: Micros) -> None:
    """Tally the votes received so far, and act if the result is certain.

    A node that has lost becomes a follower. Winning a PreVote starts the election, and winning the election makes the
    node the leader.
    """
    outcome = vote_result(state.voter_sets, state.votes)
    if outcome is Outcome.LOST:
        become_follower(state, RoleReason(RoleEvent.ELECTION_LOST, _voters_by_response(state, granted=False)), now)
    elif outcome is Outcome.WON and state.role is Role.PRECANDIDATE:
        campaign(
            state, RoleReason(RoleEvent.PRE_VOTE_WON, _voters_by_response(state, granted=True)), now, transfer=False
        )
    elif outcome is Outcome.WON:
        become_leader(state, _voters_by_response(state, granted=True), now)


def _voters_by_response(state: RaftState, *, granted: bool) -> tuple[NodeId, ...]:
    return tuple([voter for voter in state.config.members if state.votes.get(voter) is granted])


def on_timeout_now(state: RaftState, sender: NodeId, message: TimeoutNow, now: Micros) -> None:
    """Start an election immediately for a leadership transfer, bypassing PreVote and leader leases."""
    if (
        state.role is Role.FOLLOWER
        and state.may_campaign
        and not state.storage.is_stalled(now, state.policy.storage_stall_us)
    ):
        campaign(state, RoleReason(RoleEvent.LEADERSHIP_TRANSFER, (sender,)), now, transfer=True)
