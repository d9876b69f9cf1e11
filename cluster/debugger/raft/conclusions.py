"""Concludes why a Raft node changed its role, voted, truncated its log, or did or did not commit an entry."""

from collections.abc import Sequence
from typing import Final

from cluster.core.raft.descriptions import describe_vote
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import NodeId
from cluster.debugger.answers.why import find_causing_turn
from cluster.debugger.blockers import Cause
from cluster.debugger.claims import Claim, ClientsCutOff, InputHandled, InvariantViolated, Lack, MessageInput, Outage
from cluster.debugger.raft import entry_claims
from cluster.debugger.raft.acknowledgements import explain_missing_acks
from cluster.debugger.raft.campaigns import explain_defeat, find_campaign_start
from cluster.debugger.raft.claims import NodeStatus, RaftEffects, RaftTimerInput, VoteCast
from cluster.debugger.raft.cut_off_clients import describe_cut_off_zones, find_cut_off_zones
from cluster.debugger.raft.election_claims import TimerReset, VoteRejected
from cluster.debugger.raft.entries import list_entries_at_index
from cluster.debugger.raft.leader_loss import (
    explain_step_down,
    explain_timeout,
    find_campaign_timeout,
    find_first_timeout,
)
from cluster.debugger.raft.leader_terms import find_newest_term
from cluster.debugger.raft.leases import explain_broken_lease
from cluster.debugger.raft.missing_leader import (
    conclude_missing_leader,
    explain_campaign,
    explain_election,
    give_as_cause,
)
from cluster.debugger.raft.rendering import format_entry_range
from cluster.debugger.raft.rivals import describe_rivals
from cluster.debugger.raft.stalled_writes import conclude_stalled_writes
from cluster.debugger.raft.summaries import build_node_status, build_raft_effects
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import Turn
from cluster.text.phrases import join_words

_LINEARIZABILITY: Final = "linearizable"  # the name of the check


def conclude_raft(trace: RunTrace, chain: Sequence[Claim]) -> Cause:
    """Return the conclusion of an answer about Raft, or none if the first claim says all that is known."""
    match chain:
        case [Outage() as outage, *_] | [InvariantViolated(), Outage() as outage, *_]:
            conclude = conclude_missing_leader if outage.lacks is Lack.LEADER else conclude_stalled_writes
            return conclude(trace, outage)
    match chain[0]:
        case InvariantViolated(step=step, invariant=invariant) if invariant == _LINEARIZABILITY:
            return explain_broken_lease(trace, step)
        case ClientsCutOff(step=step, at_us=at_us, leader=leader):
            cause = describe_cut_off_zones(find_cut_off_zones(trace, leader, step, at_us), leader)
            return cause.within("the cluster can commit writes, but ")
        case InputHandled(effects=RaftEffects() as effects) as handled:
            return _conclude_turn(trace, handled, effects, chain)
        case VoteRejected() as rejected:
            vote = VoteCast(rejected.candidate, rejected.pre, False, rejected.reason)
            return Cause(_conclude_vote(rejected.node, vote))
        case entry_claims.EntryCommitted(node=node, index=index, quorum=quorum) if quorum and quorum.reached:
            return Cause(f"{node} committed entry {index} because a majority had it on disk: {_name_synced(quorum)}")
        case entry_claims.CommitLearned(node=node, index=index, leader=leader) if leader:
            return Cause(f"{node} committed entry {index} because leader {leader} reported it as committed")
        case entry_claims.EntryNotCommitted(quorum=quorum) as entry if quorum:
            return _conclude_uncommitted(trace, entry, quorum)
        case entry_claims.EntryRemoved(removal=entry_claims.Removal.TRUNCATED, node=node, index=index):
            return Cause(f"{node} discarded entry {index} because it conflicted with a newer leader's log")
    return Cause()


def _conclude_turn(trace: RunTrace, handled: InputHandled, effects: RaftEffects, chain: Sequence[Claim]) -> Cause:
    node = handled.node
    role = effects.role
    # A node that resumes takes several turns in one step.
    turns = [turn for turn in trace.turns_at(handled.step) if turn.node == node]
    turn = next((turn for turn in reversed(turns) if build_raft_effects(turn) == effects), None)
    if turn is None:
        return Cause()
    if effects.truncated is not None and isinstance(handled.input, MessageInput):
        entries = format_entry_range(*effects.truncated)
        if role is not None and role.before == "leader":
            return explain_step_down(trace, turn, "because").within("", f". It discarded {entries}, which conflicted")
        return Cause(f"{node} discarded {entries} because the log of the newer leader {turn.sender} differed")
    if role is not None and role.cause is not None:
        if role.after == "leader":
            return _conclude_election(trace, turn, chain).within(f"{node} became leader of term {role.term}")
        if role.before == "leader":
            return explain_step_down(trace, turn, "because")
        if role.cause.code is RoleEvent.ELECTION_LOST:
            return _conclude_lost_election(trace, turn)
    if handled.input == RaftTimerInput(election=True) or (role is not None and role.after == "candidate"):
        is_idle = not turn.sent and turn.change("term") is None
        event = f"{node}'s election timer expired" if is_idle else f"{node} started an election"
        return _explain_campaign(trace, turn).within(event).then(". ", _conclude_defeat(trace, handled, chain))
    if effects.votes:
        vote = effects.votes[0]
        campaign = find_causing_turn(trace, turn)
        cause = Cause("; the trace does not show why") if campaign is None else _explain_campaign(trace, campaign)
        return cause.within(f"{_conclude_vote(node, vote)}. {vote.candidate} started the election")
    return Cause()


def _conclude_lost_election(trace: RunTrace, lost: Turn) -> Cause:
    began = find_campaign_start(trace, lost.node, lost.step)
    status = build_node_status(trace, lost.node, lost.step)
    if began is None or not isinstance(status, NodeStatus):
        return Cause()
    start = _explain_campaign(trace, began).within(f"{lost.node} started an election")
    return start.then(". ", explain_defeat(trace, status))


def _conclude_defeat(trace: RunTrace, began: InputHandled, chain: Sequence[Claim]) -> Cause:
    """Return the sentence about a campaign's outcome, if the answer has a later state of the campaigning node."""
    for claim in chain:
        if isinstance(claim, NodeStatus) and claim.node == began.node and claim.step > began.step:
            return explain_defeat(trace, claim)
    return Cause()


def _conclude_election(trace: RunTrace, won: Turn, chain: Sequence[Claim]) -> Cause:
    resets = [claim.step for claim in chain if isinstance(claim, TimerReset)]
    rivals = describe_rivals(trace, won.node, min(resets), won.step) if resets else ""
    return explain_election(trace, won, rivals)


def _explain_campaign(trace: RunTrace, turn: Turn) -> Cause:
    """Return the end of a sentence about a turn in which a node's timer expired, or its new term began."""
    term = find_newest_term(trace, turn.step - 1)
    timeout = turn
    if trace.value_before(turn, "role") == "precandidate":
        timeout = find_campaign_timeout(trace, turn) or turn
    own_term = trace.int_value(turn.node, "term", timeout.step - 1)
    known = find_newest_term(trace, timeout.step - 1, term_max=own_term)
    if known is not None and term is not None and known.term < term.term:
        # The node had not learned of the newest leader when it timed out, so it missed an earlier one.
        return give_as_cause(explain_timeout(trace, known, timeout))
    if term is not None and term.end is not None and trace.int_value(turn.node, "term", turn.step) == term.term:
        first = find_first_timeout(trace, term, turn)
        if first.step < term.end.step:  # the node has been campaigning since before the leader was lost
            return give_as_cause(explain_timeout(trace, term, first))
    if term is None or term.end is not None or turn.change("term") is not None:
        return explain_campaign(trace, term, turn.step, turn.at_us)
    # The leader still leads, so only this node may have lost it.
    return give_as_cause(explain_timeout(trace, term, turn))


def _conclude_vote(node: NodeId, vote: VoteCast) -> str:
    request = f"{vote.candidate}'s {'pre-vote' if vote.pre else 'vote request'}"
    reason = "" if vote.cause is None else f": “{describe_vote(vote.cause)}”"
    return f"{node} {'granted' if vote.granted else 'rejected'} {request}{reason}"


def _conclude_uncommitted(trace: RunTrace, entry: entry_claims.EntryNotCommitted, quorum: entry_claims.Quorum) -> Cause:
    text = f"entry {entry.index} is not committed at {entry.node} because "
    if quorum.is_ruled_out:
        short = next(each for each in quorum.sets if len(each.synced) + len(each.unknown) < each.needed)
        count = f"{'at most ' if short.unknown else ''}{len(short.synced) + len(short.unknown)}"
        text += f"it is on disk at {count} of the {short.needed} voters needed"
    elif quorum.reached:
        text += f"{entry.node} does not know that a majority has it on disk"
    else:
        return Cause()
    held = list_entries_at_index(trace, entry.node, entry.index, entry.step)[-1]
    if held.source is not entry_claims.EntrySource.PROPOSAL or entry.obstacle is entry_claims.Obstacle.OLDER_TERM:
        return Cause(text) if quorum.is_ruled_out else Cause()
    at_us = trace.last_turn_until(entry.step).at_us
    return Cause(text).then(": ", explain_missing_acks(trace, held.append_turn, entry.index, entry.step, at_us))


def _name_synced(quorum: entry_claims.Quorum) -> str:
    return join_words(list(dict.fromkeys(voter for each in quorum.sets for voter in each.synced)))
