"""Causal chains: why a node did something, traced back to a timer, a client, an operator, a fault or a gap in the trace.

A chain always ends, because each cause is older than its effect.
"""

from __future__ import annotations

from collections.abc import Iterator

from cluster.causes import claims
from cluster.causes.claims import Claim, Effects
from cluster.causes.observations import (
    claim_of_happening,
    claim_of_turn,
    effects_of,
    handled,
    incomplete,
    input_of,
    is_election_timeout,
    node_status,
    responsible_fault,
    summarize,
)
from cluster.causes.reasons import shortened
from cluster.causes.silence import faults_in_force, nodes_not_heard, why_nobody_voted, why_nothing_came
from cluster.causes.story import Gap, Story
from cluster.core.effects import Order
from cluster.core.raft.messages import Append, Appended, RequestVote, TimeoutNow, Vote
from cluster.core.raft.ready import VoteHeard
from cluster.core.types import NodeId
from cluster.telemetry.turns import DISK, PRE_VOTE_RESPONSE, RECORD, TIMER, SentMessage, Turn


def why_turn(story: Story, turn: Turn) -> list[Claim]:
    """Describe a turn, then its causes."""
    return shortened(_causes_back(story, turn))


def cause(story: Story, turn: Turn) -> Claim | None:
    """Return the direct cause of a turn, or None if it has none in the trace.

    For a vote that is the vote request, although the full chain lists the other votes first.
    """
    maker = turn_that_caused(story, turn)
    if maker is not None:
        return claim_of_turn(story, maker)
    return next((claim for claim in why_turn(story, turn)[1:] if claim.step < turn.step), None)


def _causes_back(story: Story, turn: Turn) -> Iterator[Claim]:
    present: Turn | Gap | None = turn
    while isinstance(present, Turn):
        yield claim_of_turn(story, present)
        role = effects_of(present).role
        if present.took == RECORD:
            yield node_status(story, present.node, present.step)
            return
        if (gap := story.gap_at(present.node, present.step)) is not None:
            present = gap
        elif role is not None and role.after == "leader":
            began = None if present.change("term") is not None else story.change_before(present, "term")
            yield from _earlier_votes(story, present, began, pre=False)
            present = began
        elif role is not None and present.took == PRE_VOTE_RESPONSE and role.after == "candidate":
            began = story.change_before(present, "election_due_us")  # nothing resets the timer during a pre-vote
            yield from _earlier_votes(story, present, began, pre=True)
            present = began
        elif role is not None and role.before == "leader" and not present.sender:
            yield from nodes_not_heard(story, present, story.change_before(present, "role"))
            return
        elif is_election_timeout(present):
            yield from _why_timer_expired(story, present)
            return
        else:
            present = turn_that_caused(story, present) or _gap_that_hides_cause(story, present)
    if present is not None:
        yield incomplete(present, turn.step)


# ---- messages ---------------------------------------------------------------------------------------------------------


def turn_that_caused(story: Story, turn: Turn) -> Turn | None:
    """Find the turn that decided to send the message, or to submit the write, that `turn` handled."""
    delivery = story.message(turn.trigger)
    maker = story.cause_of(turn)
    return maker if delivery is None or maker is None else turn_that_decided(story, delivery.sent, maker)


def _gap_that_hides_cause(story: Story, turn: Turn) -> Gap | None:
    """Find the gap in which the message or write that `turn` handled originated. Other inputs have no cause in the cluster."""
    if turn.sender:
        return story.gap(turn.sender, 0, turn.step) or story.gap(turn.node, 0, turn.step)
    return story.gap(turn.node, 0, turn.step) if turn.took == DISK else None


def turn_that_decided(story: Story, sent: SentMessage, sender: Turn) -> Turn:
    """Find the turn that decided to send a message. Votes and acknowledgements leave later, when their disk write completes."""
    if isinstance(sent.message, TimeoutNow):
        return _transfer_command(story, sent, sender) or sender
    if sender.took != DISK:
        return sender
    if isinstance(sent.message, Vote | Appended):
        for turn in story.turns_before(sender):
            if turn.sender == sent.receiver and _is_response(sent, story, turn):
                return turn
    elif isinstance(sent.message, RequestVote) and not sent.message.pre:
        began = story.change_before(sender, "term")
        return began if isinstance(began, Turn) else sender
    return story.cause_of(sender) or sender


def _transfer_command(story: Story, sent: SentMessage, sender: Turn) -> Turn | None:
    """Find the command behind a TimeoutNow. There is none if the leader hands over because it left the cluster."""
    if sender.change("role") is not None:
        return None
    for turn in (sender, *story.turns_before(sender)):
        if turn.input == Order("transfer", sent.receiver):
            return turn
        if turn.change("role") is not None:
            break
    return None


def _is_response(sent: SentMessage, story: Story, turn: Turn) -> bool:
    """Check whether `sent` responds to the message that `turn` received. Responses repeat fields of their request."""
    delivery = story.message(turn.trigger)
    request = None if delivery is None else delivery.sent.message
    match sent.message, request:
        case Vote(pre=pre, term=term, granted=granted), RequestVote() as asked:
            return pre == asked.pre and (term == asked.term or not granted)
        case Appended(term=term, seq=seq, match_index=index, accepted=accepted), Append() as asked:
            same_round = seq == asked.seq and (term == asked.term or not accepted)
            return same_round and index in (asked.prev_index, asked.prev_index + len(asked.entries))
    return False


# ---- elections --------------------------------------------------------------------------------------------------------


def _earlier_votes(story: Story, won: Turn, began: Turn | Gap | None, *, pre: bool) -> list[Claim]:
    """List the votes that a candidate received between `began` and the deciding vote, newest first, with duplicates marked."""
    if not isinstance(began, Turn):
        return []
    votes: list[Claim] = []
    counted: dict[NodeId, int] = {}  # voter -> the message that carried its vote
    for turn in story.turns_between(began, won):
        heard = next((report for report in turn.reports if isinstance(report, VoteHeard) and report.pre == pre), None)
        if heard is None:
            continue
        if not heard.granted:
            if heard.term >= story.number(turn.node, "term", began.step):  # rejections from older terms are ignored
                counted.pop(heard.voter, None)
            continue
        delivery = story.message(turn.trigger)
        received = input_of(turn, None if delivery is None else delivery.sent)
        assert isinstance(received, claims.MessageInput), "a vote arrives in a message"
        votes.append(claims.VoteReceived(turn.step, received.message, counted.get(heard.voter)))
        counted.setdefault(heard.voter, received.message.id)
    return votes[::-1]


def _why_timer_expired(story: Story, expired: Turn) -> Iterator[Claim]:
    """Explain an election timeout: what last reset the timer, and what happened to the leader's messages since."""
    node = expired.node
    first = expired
    count = 0
    reset = story.change_before(expired, "election_due_us")
    while isinstance(reset, Turn) and is_election_timeout(reset):
        first = reset
        count += 1
        reset = story.change_before(reset, "election_due_us")
    if count:
        yield claims.TimerExpiredBefore(first.step, node, count, expired.step)
        yield from why_nobody_voted(story, node, first.step, expired.step)
    if reset is None:
        return
    if isinstance(reset, Gap):
        yield incomplete(reset, expired.step)
        return
    yield claims.TimerReset(reset.step, handled(story, reset), first.step, first.at_us - reset.at_us)
    awaited = story.value(node, "leader", reset.step) or story.value(node, "vote", reset.step)
    if reset.took == TIMER:  # the node was leader and stepped down
        yield from list(_causes_back(story, reset))[1:]
    elif isinstance(awaited, str) and awaited != node:
        yield from why_nothing_came(story, node, awaited, reset, first)


# ---- one message, one step --------------------------------------------------------------------------------------------


def message_outcome(story: Story, number: int) -> Claim:
    """Describe what happened to a traced message by the end of the trace."""
    delivery = story.message(number)
    assert delivery is not None, "the caller knows the message"
    outcome = story.outcome(delivery, story.steps)
    if isinstance(outcome, Turn):
        return claim_of_turn(story, outcome)
    if isinstance(outcome, Gap):
        return incomplete(outcome, story.steps)
    if outcome is None:
        return claims.MessagePending(delivery.sent.step, summarize(delivery.sent), story.steps)
    return claims.MessageLost(outcome.step, summarize(delivery.sent), outcome.why, responsible_fault(story, outcome))


def why_message(story: Story, number: int) -> list[Claim]:
    """Describe what happened to a message, then why it was sent. Return nothing if `number` is not a message id."""
    delivery = story.message(number)
    sender = story.sender_of(number)
    if delivery is None or sender is None:
        return []
    outcome = message_outcome(story, number)
    faults = (
        faults_in_force(story, (), outcome.step, outcome.step, {outcome.fault})
        if isinstance(outcome, claims.MessageLost)
        else ()
    )
    sent = claims.MessagesSent(sender.step, (summarize(delivery.sent),), after_write=sender.took == DISK)
    return shortened([outcome, *faults, sent, *_causes_back(story, turn_that_decided(story, delivery.sent, sender))])


def why_step(story: Story, step: int) -> list[Claim]:
    """Explain the most significant event of a step."""
    turns = sorted(story.at(step), key=_significance)
    if turns:
        return why_turn(story, turns[-1])
    events = [claim_of_happening(happening) for happening in story.done_at(step)]
    lost = [one for one in story.losses if one.step == step]
    return events or (why_message(story, lost[0].number) if lost else [])


def _significance(turn: Turn) -> tuple[bool, bool, bool]:
    return turn.change("role") is not None, turn.cut is not None, effects_of(turn) != Effects()
