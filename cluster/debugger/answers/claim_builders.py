"""Converts the records of a trace to claims.

For example, a `Turn` becomes the claim "n2 receives RequestVote from n1 and votes for n1". A `Gap` becomes a claim that
the trace is incomplete.

The run's protocols, such as Raft and gossip, add their own details through a `ProtocolSet`.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from cluster.core.effects import ClientBatch, FromGossip, FromPeer, NodesDiscovered, OperatorCommand, Retune
from cluster.core.raft.ready import Persisted, ProcessResumed, Tick
from cluster.core.types import NodeId
from cluster.debugger import claims
from cluster.debugger.claims import (
    Claim,
    Effects,
    InputHandled,
    Losses,
    MessageInput,
    MessageSummary,
    TraceIncomplete,
)
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.traces.trace import Gap, RunTrace
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded, PlacesChanged
from cluster.telemetry.tracing.input_kinds import DISK, START, TRACE_STARTED
from cluster.telemetry.tracing.observed import Delivered
from cluster.telemetry.tracing.turns import ExternalEvent, LostMessage, SentMessage, Turn

# ---- messages --------------------------------------------------------------------------------------------------------


def summarize_message(protocols: ProtocolSet, sent: SentMessage) -> MessageSummary:
    """Describe a message without its payload, for use as a field of a claim."""
    return protocols.summarize(MessageSummary(sent.number, sent.kind, sent.sender, sent.receiver), sent.message)


def build_sent_claims(protocols: ProtocolSet, turn: Turn) -> list[claims.MessagesSent]:
    """List the messages that a turn sent, except background traffic such as gossip.

    Messages that differ only in their id and receiver share one claim.
    """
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
    """Group losses by cause, for use as fields of claims. Return each group with the step of its first loss."""
    groups: dict[tuple[str, int], list[LostMessage]] = {}
    for lost in sorted(losses, key=lambda lost: lost.step):
        groups.setdefault((lost.cause, responsible_fault_id(trace, lost)), []).append(lost)
    found = []
    for (cause, fault_id), group in groups.items():
        message_ids = tuple([lost.number for lost in group])
        senders = dict.fromkeys(turn.node for turn in map(trace.sending_turn, message_ids) if turn is not None)
        found.append((group[0].step, Losses(message_ids, cause, fault_id, tuple(senders))))
    return found


# ---- turns -----------------------------------------------------------------------------------------------------------


def _build_input(protocols: ProtocolSet, turn: Turn, message_id: int) -> claims.Input:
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
        case ProcessResumed(gap_us=gap_us):
            return claims.ResumeInput(gap_us)
        case OperatorCommand(verb=verb, argument=argument):
            return claims.OperatorInput(verb, argument)
        case NodesDiscovered(nodes=nodes):
            return claims.PeersInput(nodes)
        case Retune():
            return claims.TuneInput()
    return claims.ClientInput(None, len(turn.input.requests) if isinstance(turn.input, ClientBatch) else 1)


def build_turn_claim_without_trace(protocols: ProtocolSet, turn: Turn, message_id: int = 0) -> InputHandled:
    """Describe a turn's input and effects from the turn alone. `message_id` is the received message, or 0."""
    handled = InputHandled(turn.step, turn.node, _build_input(protocols, turn, message_id), Effects())
    for explainer in protocols.explainers:
        handled = explainer.add_turn_details(handled, turn)
    return handled


def build_turn_claim(trace: RunTrace, turn: Turn) -> InputHandled:
    """Describe a turn's input and effects, and mark a duplicate message.

    The effects are omitted if the turn lies in a gap, where the node's state is unknown.
    """
    delivery = trace.find_message(turn.trigger)
    handled = build_turn_claim_without_trace(trace.protocols, turn, 0 if delivery is None else turn.trigger)
    if delivery is not None and isinstance(handled.input, MessageInput):
        handled = replace(
            handled, input=replace(handled.input, duplicate_of=_find_earlier_copy(trace, turn, delivery.sent))
        )
    return handled if trace.gap_at(turn.node, turn.step) is None else replace(handled, effects=None)


def _find_earlier_copy(trace: RunTrace, turn: Turn, sent: SentMessage) -> int:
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


def build_turn_or_gap_claim(trace: RunTrace, turn: Turn) -> Claim:
    """Describe a turn or, if the turn only marks where tracing began or resumed, the gap before it."""
    if turn.input_kind != TRACE_STARTED:
        return build_turn_claim(trace, turn)
    return build_gap_claim(trace.gap_before(turn), turn.step)


def build_gap_claim(gap: Gap, step: int) -> TraceIncomplete:
    """Return the claim that the trace is incomplete because of `gap`.

    `step` is the position in the trace that is being explained. The claim is placed there, or at the gap's end if that
    is earlier.
    """
    return TraceIncomplete(
        step if gap.resumed_step is None else min(step, gap.resumed_step),
        gap.node,
        gap.cause,
        gap.last_known_step,
        gap.resumed_step,
    )


# ---- faults and processes --------------------------------------------------------------------------------------------


def build_external_event_claim(external_event: ExternalEvent) -> Claim:
    """Return the claim for an external event: a fault, a setting, a process state or an invariant violation."""
    event = external_event.event
    if isinstance(event, FaultBegan):
        return claims.FaultStarted(external_event.step, event.id, event.text, None)
    if isinstance(event, FaultEnded):
        return claims.FaultStopped(external_event.step, event.id, event.reason, event.no_effect)
    if isinstance(event, PlacesChanged):
        return claims.SettingChanged(external_event.step, event.text, is_undone=event.cause != "command")
    if isinstance(event, CheckStatusChanged):
        return claims.InvariantViolated(external_event.step, event.check_name, event.evidence)
    return claims.ProcessStateChanged(external_event.step, event.node, event.state, event.reason, external_event.ending)


def build_node_status_claims(trace: RunTrace, node: NodeId, step: int) -> list[Claim]:
    """Describe a node's state as of `step`, for the `show NODE` command. Each protocol may contribute lines."""
    return [claim for explainer in trace.protocols.explainers for claim in explainer.describe_status(trace, node, step)]
