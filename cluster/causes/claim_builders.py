"""Describes the individual items of a debugger trace: turns, messages, losses, faults and gaps.

A trace is a sequence of numbered *steps*. A *turn* is one node's handling of one input, and a *gap* is a period that is
missing from a node's trace. Each description is a *claim*, one checkable statement of a `why` answer (see `claims`), or
a part of a claim.

The parameter `protocols` supplies the descriptions that are specific to a protocol, such as Raft or gossip.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from cluster.causes import claims
from cluster.causes.claims import (
    Claim,
    Effects,
    Handled,
    Losses,
    MessageInput,
    MessageSummary,
    TraceIncomplete,
)
from cluster.causes.protocol_set import ProtocolSet
from cluster.causes.trace import Gap, RunTrace
from cluster.core.effects import FromClients, FromGossip, FromPeer, Met, Order, Retune
from cluster.core.raft.ready import Froze, Persisted, Tick
from cluster.core.types import NodeId
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded
from cluster.telemetry.observed import Delivered
from cluster.telemetry.turns import DISK, RECORD, START, ExternalEvent, LostMessage, SentMessage, Turn

# ---- messages --------------------------------------------------------------------------------------------------------


def summarize_message(protocols: ProtocolSet, sent: SentMessage) -> MessageSummary:
    """Describe a message without its payload."""
    return protocols.summarize(MessageSummary(sent.number, sent.kind, sent.sender, sent.receiver), sent.message)


def sent_claims(protocols: ProtocolSet, turn: Turn) -> list[claims.MessagesSent]:
    """List the messages that a turn sent, except background traffic. Equal messages share one claim."""
    groups: dict[MessageSummary, list[MessageSummary]] = {}
    for sent in turn.sent:
        if sent.kind not in protocols.background_kinds and not turn.is_edit:
            summary = summarize_message(protocols, sent)
            groups.setdefault(replace(summary, id=0, receiver=""), []).append(summary)
    return [
        claims.MessagesSent(turn.step, tuple(group), after_write=turn.input_kind == DISK) for group in groups.values()
    ]


def responsible_fault_id(trace: RunTrace, lost: LostMessage) -> int:
    """Return the id of the fault that caused a loss, or 0 if the trace does not identify it."""
    # On a link with several faults, `lost.fault` is merely the fault that is most likely to drop messages. If
    # throttling dropped the message, `lost.fault` is therefore responsible only if it is a throttle fault.
    if lost.cause != "throttle":
        return lost.fault
    throttles = (
        record.event.id
        for record in trace.events
        if isinstance(record.event, FaultBegan) and record.event.kind == "throttle"
    )
    return lost.fault if lost.fault in throttles else 0


def group_losses(trace: RunTrace, losses: Iterable[LostMessage]) -> list[tuple[int, Losses]]:
    """Group losses by cause. Return each group with the step of its first loss."""
    groups: dict[tuple[str, int], list[LostMessage]] = {}
    for lost in sorted(losses, key=lambda lost: lost.step):
        groups.setdefault((lost.cause, responsible_fault_id(trace, lost)), []).append(lost)
    return [(group[0].step, Losses(tuple([lost.number for lost in group]), *key)) for key, group in groups.items()]


# ---- turns -----------------------------------------------------------------------------------------------------------


def _input_of(protocols: ProtocolSet, turn: Turn, message_id: int) -> claims.Input:
    if turn.input_kind == START:
        return claims.StartInput()
    match turn.input:
        case FromPeer() | FromGossip() | Delivered():
            summary = MessageSummary(message_id, turn.input_kind, turn.sender, turn.node)
            return MessageInput(protocols.summarize(summary, turn.input.message))
        case Tick():
            return claims.TimerInput()
        case Persisted():
            return claims.DiskInput()
        case Froze(gap_us=gap_us):
            return claims.ResumeInput(gap_us)
        case Order(verb=verb, argument=argument):
            return claims.OperatorInput(verb, argument)
        case Met(nodes=nodes):
            return claims.PeersInput(nodes)
        case Retune():
            return claims.TuneInput()
    return claims.ClientInput(None, len(turn.input.requests) if isinstance(turn.input, FromClients) else 1)


def describe_input_and_effects(protocols: ProtocolSet, turn: Turn, message_id: int = 0) -> Handled:
    """Describe a turn without consulting the trace. `message_id` identifies the received message (0: unknown)."""
    handled = Handled(turn.step, turn.node, _input_of(protocols, turn, message_id), Effects())
    for explainer in protocols.explainers:
        handled = explainer.refine_description(handled, turn)
    return handled


def describe_handled(trace: RunTrace, turn: Turn) -> Handled:
    """Describe a turn that handled an input. Mark a duplicate message, and omit effects that a gap makes uncertain."""
    delivery = trace.find_message(turn.trigger)
    handled = describe_input_and_effects(trace.protocols, turn, 0 if delivery is None else turn.trigger)
    if delivery is not None and isinstance(handled.input, MessageInput):
        handled = replace(handled, input=replace(handled.input, duplicate_of=_earlier_copy(trace, turn, delivery.sent)))
    return handled if trace.gap_at(turn.node, turn.step) is None else replace(handled, effects=None)


def _earlier_copy(trace: RunTrace, turn: Turn, sent: SentMessage) -> int:
    """Return the id of a duplicate of `sent` that the node received before `turn`, or 0 if there is none.

    A duplicate has the same content and receiver, and was sent in the same turn of the sender.
    """
    sender = trace.sending_turn(sent.number)
    assert sender is not None, "a traced message has a sender"
    for copy in sender.sent:
        if copy is not sent and copy.receiver == sent.receiver and copy.message == sent.message:
            received = trace.handling_turn(copy.number)
            if received is not None and trace.turn_index(received) < trace.turn_index(turn):
                return copy.number
    return 0


def claim_of_turn(trace: RunTrace, turn: Turn) -> Claim:
    """Return the claim for a turn: the input that it handled or, if tracing began there, the preceding gap."""
    # A `RECORD` turn handles no input. It only marks the point at which tracing started or resumed.
    if turn.input_kind != RECORD:
        return describe_handled(trace, turn)
    return gap_claim(trace.gap_before(turn), turn.step)


def gap_claim(gap: Gap, step: int) -> TraceIncomplete:
    """Return the claim that reports `gap`, for an answer about `step`. The claim's own step is never after the gap."""
    return TraceIncomplete(
        step if gap.until_step is None else min(step, gap.until_step),
        gap.node,
        gap.cause,
        gap.after_step,
        gap.until_step,
    )


# ---- faults and processes --------------------------------------------------------------------------------------------


def claim_of_external_event(external_event: ExternalEvent) -> Claim:
    """Return the claim for an external event: a fault, a process state change or an invariant violation."""
    event = external_event.event
    if isinstance(event, FaultBegan):
        return claims.FaultStarted(external_event.step, event.id, event.text, None)
    if isinstance(event, FaultEnded):
        return claims.FaultStopped(external_event.step, event.id, event.reason)
    if isinstance(event, CheckStatusChanged):
        return claims.InvariantViolated(external_event.step, event.check_name, event.evidence)
    return claims.ProcessStateChanged(external_event.step, event.node, event.state, event.reason)


def node_status_claims(trace: RunTrace, node: NodeId, step: int) -> list[Claim]:
    """Describe a node's state after `step` in each protocol that has a one-line status."""
    return [claim for explainer in trace.protocols.explainers for claim in explainer.describe_status(trace, node, step)]
