"""Describes single trace records for the diagram, searches and exports. The wording comes from `rendering`.

A turn's *protocol events* are notable things that happened in it besides its effects, such as the start of a suspicion.
"""

from collections.abc import Collection
from typing import Final

from cluster.core.types import SECOND, Micros, NodeId
from cluster.debugger.answers import rendering
from cluster.debugger.answers.claim_builders import (
    build_external_event_claim,
    build_sent_claims,
    build_turn_claim_without_trace,
    summarize_message,
)
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turns import ExternalEvent, LostMessage, SentMessage, Turn
from cluster.text.phrases import format_count

_EVENTS_DESCRIBED_MAX: Final = 2  # the most protocol events that the description of one turn includes


def format_seconds(at_us: Micros) -> str:
    """Format a time as `1.1880 s`."""
    return f"{at_us / SECOND:.4f} s"


def describe_message_fields(protocols: ProtocolSet, sent: SentMessage) -> str:
    """Describe the fields of a message: `granted, term 2`."""
    return rendering.format_message_details(summarize_message(protocols, sent))


def describe_message(protocols: ProtocolSet, sent: SentMessage) -> str:
    """Describe a message: `m906, VoteResponse from n5 to n4 (granted, term 2)`."""
    content = describe_message_fields(protocols, sent)
    return f"m{sent.number}, {sent.kind} from {sent.sender} to {sent.receiver}{f' ({content})' if content else ''}"


def describe_loss(lost: LostMessage) -> str:
    """Describe why a message was lost."""
    return rendering.format_loss_cause(lost.cause, lost.fault)


def describe_input(protocols: ProtocolSet, turn: Turn) -> str:
    if turn.input_kind == TRACE_STARTED:
        return f"{turn.node}'s trace begins"
    return rendering.format_input(build_turn_claim_without_trace(protocols, turn).input, turn.node)


def describe_effects(protocols: ProtocolSet, turn: Turn) -> str:
    """Describe the effects of a turn, or return "" if it has none."""
    return rendering.describe_effect_list(build_turn_claim_without_trace(protocols, turn).effects)


def describe_turn(trace: RunTrace, turn: Turn, subjects: Collection[NodeId] = ()) -> str:
    """Describe the input, the effects and the protocol events of a turn.

    If `subjects` is not empty, describe only the protocol events about those nodes, such as a suspicion of one of them.
    """
    protocols = trace.protocols
    if turn.input_kind == TRACE_STARTED:
        return describe_input(protocols, turn)
    handled = build_turn_claim_without_trace(protocols, turn, turn.trigger if trace.find_message(turn.trigger) else 0)
    events = [claim for claim in protocols.describe_events(turn) if not subjects or claim.subject_node in subjects]
    more = len(events) - _EVENTS_DESCRIBED_MAX
    parts = [rendering.render(claim) for claim in (handled, *events[:_EVENTS_DESCRIBED_MAX])]
    return "; ".join([*parts, format_count(more, "more event")] if more > 0 else parts)


def describe_sent_messages(protocols: ProtocolSet, turn: Turn) -> list[str]:
    """Describe the messages that a turn sent: `n1 sends AppendEntries to n2, n3 (m909, m910; term 2, entry 21)`."""
    return [rendering.render(claim) for claim in build_sent_claims(protocols, turn)]


def describe_external_event(external_event: ExternalEvent) -> str:
    """Describe a fault, a process change or a violation."""
    return rendering.render(build_external_event_claim(external_event))
