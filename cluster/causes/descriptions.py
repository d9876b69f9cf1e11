"""Describes single trace records for the diagram, searches and exports. The wording comes from `rendering`.

A turn is one node's handling of one input.
"""

from __future__ import annotations

from cluster.causes import rendering
from cluster.causes.claims import Handled
from cluster.causes.observations import (
    claim_of_external_event,
    effects_of,
    input_of,
    sent_claims,
    summarize,
    summarize_operation,
)
from cluster.causes.observations import entries_carried as entries_carried
from cluster.core.kv.ops import Stamped, decode_write
from cluster.core.raft.membership import decode_membership
from cluster.core.raft.messages import Entry, EntryKind
from cluster.core.types import SECOND, Micros
from cluster.telemetry.turns import RECORD, ExternalEvent, LostMessage, SentMessage, Turn


def format_seconds(at_us: Micros) -> str:
    """Format a time as `1.1880 s`."""
    return f"{at_us / SECOND:.4f} s"


def message_content(sent: SentMessage) -> str:
    """Describe the fields of a message: `granted, term 2`."""
    return rendering.content(summarize(sent))


def describe_message(sent: SentMessage) -> str:
    """Describe a message: `m906, VoteResponse from n5 to n4 (granted, term 2)`."""
    content = message_content(sent)
    return f"m{sent.number}, {sent.kind} from {sent.sender} to {sent.receiver}{f' ({content})' if content else ''}"


def describe_loss(lost: LostMessage) -> str:
    """Describe why a message was lost."""
    return rendering.loss_cause(lost.why, lost.fault)


def describe_input(turn: Turn, sent: SentMessage | None) -> str:
    """Describe the input of a turn. `sent` is the message that it received, if the trace contains the sending."""
    if turn.input_kind == RECORD:
        return f"{turn.node}'s trace begins"
    return rendering.input_text(turn.node, input_of(turn, sent))


def describe_operation(operation: object) -> str:
    """Describe a client operation: `put colour blue`."""
    return rendering.operation_text(summarize_operation(operation))


def describe_entry(entry: Entry) -> str:
    """Describe the content of a log entry: `put colour blue`."""
    if entry.kind == EntryKind.NOOP:
        return "no-op (new leader's first entry)"
    if entry.kind == EntryKind.CONFIG:
        membership = decode_membership(entry.data)
        others = (("outgoing voters", membership.outgoing), ("learners", membership.learners))
        return ", ".join(
            [f"voters {' '.join(membership.voters)}", *(f"{what} {' '.join(nodes)}" for what, nodes in others if nodes)]
        )
    command = decode_write(entry.data)
    if not isinstance(command, Stamped):
        return describe_operation(command)
    return "clock update" if command.write is None else describe_operation(command.write)


def describe_membership_change(turn: Turn) -> str:
    """Describe how a turn changed the node's membership, or return "" if it did not."""
    return rendering.membership_change_text(effects_of(turn).role)


def describe_effects(turn: Turn) -> str:
    """Describe the effects of a turn that other nodes can notice, or return "" if there are none."""
    return rendering.effects_text(effects_of(turn))


def describe_turn(turn: Turn, sent: SentMessage | None) -> str:
    """Describe the input and the effects of a turn."""
    if turn.input_kind == RECORD:
        return describe_input(turn, sent)
    return rendering.render(Handled(turn.step, turn.node, input_of(turn, sent), effects_of(turn)))


def describe_sent_messages(turn: Turn) -> list[str]:
    """Describe the messages that a turn sent: `n1 sends AppendEntries to n2, n3 (m909, m910; term 2, entry 21)`."""
    return [rendering.render(claim) for claim in sent_claims(turn)]


def describe_external_event(external_event: ExternalEvent) -> str:
    """Describe a fault, a process change or a violation."""
    return rendering.render(claim_of_external_event(external_event))
