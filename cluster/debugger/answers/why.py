"""Builds the causal chains with which the debugger's `why` command explains a node's action.

A chain is a list of claims. It leads from a turn back to a timer, client, operator, fault or gap. A chain always ends,
because each cause is older than its effect.
"""

from collections.abc import Iterator
from functools import partial

from cluster.debugger import claims
from cluster.debugger.answers.claim_builders import (
    build_external_event_claim,
    build_gap_claim,
    build_node_status_claims,
    build_turn_or_gap_claim,
    responsible_fault_id,
    summarize_message,
)
from cluster.debugger.answers.descriptions import describe_effects
from cluster.debugger.answers.reasons import shorten_chain
from cluster.debugger.answers.silence import relevant_fault_claims
from cluster.debugger.claims import Claim
from cluster.debugger.traces.trace import Gap, RunTrace
from cluster.telemetry.tracing.input_kinds import DISK, TRACE_STARTED
from cluster.telemetry.tracing.turns import SentMessage, Turn


def explain_turn(trace: RunTrace, turn: Turn) -> list[Claim]:
    """Describe a turn, then its causes."""
    return shorten_chain(follow_causes(trace, turn))


def direct_cause(trace: RunTrace, turn: Turn) -> Claim | None:
    """Return the claim for the direct cause of a turn, or None if the trace has no such cause.

    This is not always the first cause that `explain_turn` lists. Contributing causes, such as other votes, may
    precede it there.
    """
    origin = find_causing_turn(trace, turn)
    if origin is not None:
        return build_turn_or_gap_claim(trace, origin)
    return next((claim for claim in explain_turn(trace, turn)[1:] if claim.step < turn.step), None)


def follow_causes(trace: RunTrace, turn: Turn) -> Iterator[Claim]:
    """Yield the claim for `turn`, then follow its causes backwards in time.

    Each protocol, such as Raft, may supply its own causes for a turn. If none does, the cause is the turn that produced
    the input.
    """
    current: Turn | Gap | None = turn
    turns = 0
    while isinstance(current, Turn):
        turns += 1
        if 0 < trace.protocols.causal_chain_turns_max < turns:
            yield claims.ChainCutOff(current.step)
            return
        yield build_turn_or_gap_claim(trace, current)
        if current.input_kind == TRACE_STARTED:
            yield from build_node_status_claims(trace, current.node, current.step)
            return
        if (gap := trace.gap_at(current.node, current.step)) is not None:
            current = gap
        elif (causes := trace.protocols.explain_turn(trace, current)) is not None:
            yield from causes.claims
            current = causes.continues_at
        else:
            current = find_causing_turn(trace, current) or _gap_that_hides_cause(trace, current)
    if current is not None:
        yield build_gap_claim(current, turn.step)


# ---- messages --------------------------------------------------------------------------------------------------------


def find_causing_turn(trace: RunTrace, turn: Turn) -> Turn | None:
    """Find the earlier turn that decided to send the message, or submitted the disk write, that `turn` handles."""
    delivery = trace.find_message(turn.trigger)
    origin = trace.cause_of(turn)
    return origin if delivery is None or origin is None else find_deciding_turn(trace, delivery.sent, origin)


def _gap_that_hides_cause(trace: RunTrace, turn: Turn) -> Gap | None:
    """Find a gap that may hide the origin of the message or disk write that `turn` handles.

    Return None if `turn` handles another kind of input, such as a timer.
    """
    if turn.sender:
        return trace.find_gap(turn.sender, 0, turn.step) or trace.find_gap(turn.node, 0, turn.step)
    return trace.find_gap(turn.node, 0, turn.step) if turn.input_kind == DISK else None


def find_deciding_turn(trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn:
    """Find the turn in which a node decided to send a message.

    This is usually `sending_turn`. It is an earlier turn if the message had to wait for a disk write.
    """
    for explainer in trace.protocols.explainers:
        if (decided := explainer.find_deciding_turn(trace, sent, sending_turn)) is not None:
            return decided
    return (trace.cause_of(sending_turn) or sending_turn) if sending_turn.input_kind == DISK else sending_turn


# ---- one message, one step -------------------------------------------------------------------------------------------


def describe_message_outcome(trace: RunTrace, message_id: int) -> Claim:
    """Describe what happened to a traced message by the end of the trace."""
    delivery = trace.find_message(message_id)
    assert delivery is not None, "the caller knows the message"
    outcome = trace.message_outcome(delivery, trace.last_step)
    if isinstance(outcome, Turn):
        return build_turn_or_gap_claim(trace, outcome)
    if isinstance(outcome, Gap):
        return build_gap_claim(outcome, trace.last_step)
    if outcome is None:
        return claims.MessagePending(
            delivery.sent.step, summarize_message(trace.protocols, delivery.sent), trace.last_step
        )
    return claims.MessageLost(
        outcome.step,
        summarize_message(trace.protocols, delivery.sent),
        outcome.cause,
        responsible_fault_id(trace, outcome),
    )


def explain_message(trace: RunTrace, message_id: int) -> list[Claim]:
    """Describe what happened to a message, then why it was sent. Return nothing if no message has this id."""
    delivery = trace.find_message(message_id)
    sender = trace.sending_turn(message_id)
    if delivery is None or sender is None:
        return []
    outcome = describe_message_outcome(trace, message_id)
    faults = (
        relevant_fault_claims(trace, (), outcome.step, outcome.step, {outcome.fault})
        if isinstance(outcome, claims.MessageLost)
        else ()
    )
    sent = claims.MessagesSent(
        sender.step, (summarize_message(trace.protocols, delivery.sent),), after_write=sender.input_kind == DISK
    )
    causes = follow_causes(trace, find_deciding_turn(trace, delivery.sent, sender))
    return shorten_chain([outcome, *faults, *([] if sender.is_edit else [sent]), *causes])


def explain_step(trace: RunTrace, step: int) -> list[Claim]:
    """Explain the most significant event of a step."""
    turns = sorted(trace.turns_at(step), key=partial(_significance_key, trace))
    if turns:
        return explain_turn(trace, turns[-1])
    events = [build_external_event_claim(record) for record in trace.events_at(step)]
    lost = [loss for loss in trace.losses if loss.step == step]
    return events or (explain_message(trace, lost[0].number) if lost else [])


def _significance_key(trace: RunTrace, turn: Turn) -> tuple[bool, bool, bool]:
    """Return a sort key that is highest for a role change, then a log truncation, then any other effect or event."""
    has_effects = describe_effects(trace.protocols, turn) or trace.protocols.describe_events(turn)
    return turn.change("role") is not None, turn.truncated_range is not None, bool(has_effects)
