"""Causal chains: traces a node's action back to a timer, a client, an operator, a fault or a gap in the trace.

A chain always ends, because each cause is older than its effect.
"""

from __future__ import annotations

from collections.abc import Iterator

from cluster.causes import claims
from cluster.causes.claims import Claim, Effects
from cluster.causes.observations import (
    claim_of_external_event,
    claim_of_turn,
    describe_handled,
    effects_of,
    gap_claim,
    input_of,
    is_election_timeout,
    node_status,
    responsible_fault,
    summarize,
)
from cluster.causes.reasons import shorten_chain
from cluster.causes.silence import active_faults, silent_peers, why_nobody_voted, why_nothing_received
from cluster.causes.trace import Gap, RunTrace
from cluster.core.effects import Order
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from cluster.core.raft.ready import VoteHeard
from cluster.core.types import NodeId
from cluster.telemetry.turns import DISK, PRE_VOTE_RESPONSE, RECORD, TIMER, SentMessage, Turn


def why_turn(trace: RunTrace, turn: Turn) -> list[Claim]:
    """Describe a turn, then its causes."""
    return shorten_chain(_causes_back(trace, turn))


def direct_cause(trace: RunTrace, turn: Turn) -> Claim | None:
    """Return the direct cause of a turn, or None if it has none in the trace.

    For a vote that is the vote request, although the full chain lists the other votes first.
    """
    origin = turn_that_caused(trace, turn)
    if origin is not None:
        return claim_of_turn(trace, origin)
    return next((claim for claim in why_turn(trace, turn)[1:] if claim.step < turn.step), None)


def _causes_back(trace: RunTrace, turn: Turn) -> Iterator[Claim]:
    """Yield the claim for `turn`, then follow its causes backwards in time."""
    current: Turn | Gap | None = turn
    while isinstance(current, Turn):
        yield claim_of_turn(trace, current)
        role = effects_of(current).role
        if current.input_kind == RECORD:
            yield node_status(trace, current.node, current.step)
            return
        if (gap := trace.gap_at(current.node, current.step)) is not None:
            current = gap
        elif role is not None and role.after == "leader":
            began = None if current.change("term") is not None else trace.change_before(current, "term")
            yield from _earlier_votes(trace, current, began, pre=False)
            current = began
        elif role is not None and current.input_kind == PRE_VOTE_RESPONSE and role.after == "candidate":
            began = trace.change_before(current, "election_due_us")  # nothing resets the timer during a pre-vote
            yield from _earlier_votes(trace, current, began, pre=True)
            current = began
        elif role is not None and role.before == "leader" and not current.sender:
            yield from silent_peers(trace, current, trace.change_before(current, "role"))
            return
        elif is_election_timeout(current):
            yield from _why_timer_expired(trace, current)
            return
        else:
            current = turn_that_caused(trace, current) or _gap_that_hides_cause(trace, current)
    if current is not None:
        yield gap_claim(current, turn.step)


# ---- messages --------------------------------------------------------------------------------------------------------


def turn_that_caused(trace: RunTrace, turn: Turn) -> Turn | None:
    """Find the turn that decided to send the message, or to submit the write, that `turn` handled."""
    delivery = trace.message(turn.trigger)
    origin = trace.cause_of(turn)
    return origin if delivery is None or origin is None else turn_that_decided(trace, delivery.sent, origin)


def _gap_that_hides_cause(trace: RunTrace, turn: Turn) -> Gap | None:
    """Find the gap that hides the origin of the handled message or write. Other inputs have no cause in the cluster."""
    if turn.sender:
        return trace.gap(turn.sender, 0, turn.step) or trace.gap(turn.node, 0, turn.step)
    return trace.gap(turn.node, 0, turn.step) if turn.input_kind == DISK else None


def turn_that_decided(trace: RunTrace, sent: SentMessage, sender: Turn) -> Turn:
    """Find the turn that decided to send a message. Votes and acknowledgements leave later, after a disk write."""
    if isinstance(sent.message, TimeoutNow):
        return _transfer_command(trace, sent, sender) or sender
    if sender.input_kind != DISK:
        return sender
    if isinstance(sent.message, RequestVoteResponse | AppendEntriesResponse):
        for turn in trace.turns_before(sender):
            if turn.sender == sent.receiver and _is_response(sent, trace, turn):
                return turn
    elif isinstance(sent.message, RequestVote) and not sent.message.pre:
        began = trace.change_before(sender, "term")
        return began if isinstance(began, Turn) else sender
    return trace.cause_of(sender) or sender


def _transfer_command(trace: RunTrace, sent: SentMessage, sender: Turn) -> Turn | None:
    """Find the command behind a TimeoutNow. There is none if the leader hands over because it left the cluster."""
    if sender.change("role") is not None:
        return None
    for turn in (sender, *trace.turns_before(sender)):
        if turn.input == Order("transfer", sent.receiver):
            return turn
        if turn.change("role") is not None:
            break
    return None


def _is_response(sent: SentMessage, trace: RunTrace, turn: Turn) -> bool:
    """Check whether `sent` responds to the message that `turn` received. Responses repeat fields of their request."""
    delivery = trace.message(turn.trigger)
    request = None if delivery is None else delivery.sent.message
    match sent.message, request:
        case RequestVoteResponse(pre=pre, term=term, granted=granted), RequestVote() as original:
            return pre == original.pre and (term == original.term or not granted)
        case AppendEntriesResponse(
            term=term, seq=seq, match_index=index, accepted=accepted
        ), AppendEntries() as original:
            same_round = seq == original.seq and (term == original.term or not accepted)
            return same_round and index in (original.prev_index, original.prev_index + len(original.entries))
    return False


# ---- elections -------------------------------------------------------------------------------------------------------


def _earlier_votes(trace: RunTrace, won: Turn, began: Turn | Gap | None, *, pre: bool) -> list[Claim]:
    """List the votes received between `began` and the deciding vote, newest first, with duplicates marked."""
    if not isinstance(began, Turn):
        return []
    votes: list[Claim] = []
    counted: dict[NodeId, int] = {}  # voter -> the message that carried its vote
    for turn in trace.turns_between(began, won):
        vote = next((report for report in turn.reports if isinstance(report, VoteHeard) and report.pre == pre), None)
        if vote is None:
            continue
        if not vote.granted:
            if vote.term >= trace.int_value(turn.node, "term", began.step):  # rejections from older terms are ignored
                counted.pop(vote.voter, None)
            continue
        delivery = trace.message(turn.trigger)
        received = input_of(turn, None if delivery is None else delivery.sent)
        assert isinstance(received, claims.MessageInput), "a vote arrives in a message"
        votes.append(claims.VoteReceived(turn.step, received.message, counted.get(vote.voter)))
        counted.setdefault(vote.voter, received.message.id)
    return votes[::-1]


def _why_timer_expired(trace: RunTrace, expired: Turn) -> Iterator[Claim]:
    """Explain an election timeout: what last reset the timer, and what happened to the leader's messages since."""
    node = expired.node
    first = expired
    count = 0
    reset = trace.change_before(expired, "election_due_us")
    while isinstance(reset, Turn) and is_election_timeout(reset):
        first = reset
        count += 1
        reset = trace.change_before(reset, "election_due_us")
    if count:
        yield claims.TimerExpiredBefore(first.step, node, count, expired.step)
        yield from why_nobody_voted(trace, node, first.step, expired.step)
    if reset is None:
        return
    if isinstance(reset, Gap):
        yield gap_claim(reset, expired.step)
        return
    yield claims.TimerReset(reset.step, describe_handled(trace, reset), first.step, first.at_us - reset.at_us)
    awaited = trace.value(node, "leader", reset.step) or trace.value(node, "vote", reset.step)
    if reset.input_kind == TIMER:  # the node was leader and stepped down
        yield from list(_causes_back(trace, reset))[1:]
    elif isinstance(awaited, str) and awaited != node:
        yield from why_nothing_received(trace, node, awaited, reset, first)


# ---- one message, one step -------------------------------------------------------------------------------------------


def message_outcome(trace: RunTrace, number: int) -> Claim:
    """Describe what happened to a traced message by the end of the trace."""
    delivery = trace.message(number)
    assert delivery is not None, "the caller knows the message"
    outcome = trace.outcome(delivery, trace.last_step)
    if isinstance(outcome, Turn):
        return claim_of_turn(trace, outcome)
    if isinstance(outcome, Gap):
        return gap_claim(outcome, trace.last_step)
    if outcome is None:
        return claims.MessagePending(delivery.sent.step, summarize(delivery.sent), trace.last_step)
    return claims.MessageLost(outcome.step, summarize(delivery.sent), outcome.why, responsible_fault(trace, outcome))


def why_message(trace: RunTrace, number: int) -> list[Claim]:
    """Describe what happened to a message, then why it was sent. Return nothing if `number` is not a message id."""
    delivery = trace.message(number)
    sender = trace.sender_of(number)
    if delivery is None or sender is None:
        return []
    outcome = message_outcome(trace, number)
    faults = (
        active_faults(trace, (), outcome.step, outcome.step, {outcome.fault})
        if isinstance(outcome, claims.MessageLost)
        else ()
    )
    sent = claims.MessagesSent(sender.step, (summarize(delivery.sent),), after_write=sender.input_kind == DISK)
    return shorten_chain(
        [outcome, *faults, sent, *_causes_back(trace, turn_that_decided(trace, delivery.sent, sender))]
    )


def why_step(trace: RunTrace, step: int) -> list[Claim]:
    """Explain the most significant event of a step."""
    turns = sorted(trace.turns_at(step), key=_significance)
    if turns:
        return why_turn(trace, turns[-1])
    events = [claim_of_external_event(external_event) for external_event in trace.events_at(step)]
    lost = [loss for loss in trace.losses if loss.step == step]
    return events or (why_message(trace, lost[0].number) if lost else [])


def _significance(turn: Turn) -> tuple[bool, bool, bool]:
    return turn.change("role") is not None, turn.truncated is not None, effects_of(turn) != Effects()
