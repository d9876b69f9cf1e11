"""Lists what one user-supplied node did during a period of the trace: its messages, its losses and its stderr."""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.answers.claim_builders import group_losses, summarize_message
from cluster.debugger.claims import Claim
from cluster.debugger.traces.participants import sort_participants
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.debugger.user_systems.claims import MessageCited, MessageRole, NodeLosses, NodeReceived, StderrWritten
from cluster.debugger.user_systems.evidence import StderrIndex
from cluster.telemetry.event_types.messages import MessageRecord
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, DISK_TAG, StderrLine
from cluster.telemetry.tracing.observed import ObservedMessage
from cluster.telemetry.tracing.turns import SentMessage, Turn
from cluster.text.plaintext import mask_controls

_MESSAGES_LISTED_MAX: Final = 6  # more messages than this are only counted
_STDERR_LINES_LISTED_MAX: Final = 3
# The router reads stderr separately from stdout, so a line's time can differ a little from that of its message.
_STDERR_MARGIN_US: Final[Micros] = 20 * MS
_step = attrgetter("step")


class Period(NamedTuple):
    """The steps from `first` to `last`, including both."""

    first: int
    last: int


def record_of(sent: SentMessage) -> MessageRecord:
    assert isinstance(sent.message, ObservedMessage)
    return sent.message.record


def is_truncated(record: MessageRecord) -> bool:
    """Return whether only the start of a message's body was logged."""
    try:
        msgspec.json.decode(record.body, type=msgspec.Raw)
    except UNDECODABLE:
        return True
    return False


def outcome_step(message: TracedMessage) -> int:
    """Return the step at which a message was delivered or lost, or else the step at which it was sent."""
    return (message.received or message.lost or message.sent).step


def find_messages(trace: RunTrace, period: Period) -> Iterator[TracedMessage]:
    """Yield the messages that were sent during `period`, oldest first."""
    turns = trace.turns
    for index in range(bisect_left(turns, period.first, key=_step), bisect_right(turns, period.last, key=_step)):
        if not turns[index].is_edit:
            yield from filter(None, (trace.find_message(sent.number) for sent in turns[index].sent))


def is_internal(message: TracedMessage) -> bool:
    """Return whether a message is neither from nor to a client."""
    return ALL_CLIENTS not in (message.sent.sender, message.sent.receiver)


def cite_message(
    trace: RunTrace, message: TracedMessage, role: MessageRole, values: tuple[str, ...] = ()
) -> MessageCited:
    """Describe a message and its outcome. `values` are the written values that its body contains."""
    summary = summarize_message(trace.protocols, message.sent)
    lost = message.lost
    cause = "" if lost is None else lost.cause
    fault = 0 if lost is None else lost.fault
    return MessageCited(outcome_step(message), role, summary, message.received is not None, cause, fault, values)


def describe_traffic(trace: RunTrace, node: NodeId, period: Period) -> list[Claim]:
    """List the messages between `node` and other nodes or services during `period`, or count them if there are many."""
    messages = [
        message
        for message in find_messages(trace, period)
        if is_internal(message) and node in (message.sent.sender, message.sent.receiver)
    ]
    if 0 < len(messages) <= _MESSAGES_LISTED_MAX:
        return [
            cite_message(trace, each, MessageRole.SENT if each.sent.sender == node else MessageRole.INCOMING)
            for each in messages
        ]
    # These may have been sent before the period.
    turns = [turn for turn in trace.turns_of(node, period.last) if turn.step >= period.first]
    received = [turn for turn in turns if turn.sender and turn.sender != ALL_CLIENTS]
    counts = Counter(turn.sender for turn in received)
    senders = tuple((sender, counts[sender]) for sender in sort_participants(counts))
    last = received[-1] if received else None
    claims: list[Claim] = [NodeReceived(last.step if last else period.last, node, senders, last.trigger if last else 0)]
    by_id = {message.sent.number: message.sent for message in messages}
    for step, losses in group_losses(trace, (message.lost for message in messages if message.lost)):
        peers = {by_id[number].sender for number in losses.messages}
        peers |= {by_id[number].receiver for number in losses.messages}
        claims.append(NodeLosses(step, node, tuple(sort_participants(peers - {node})), losses))
    return claims


def list_stderr(
    trace: RunTrace, stderr: StderrIndex, node: NodeId, period: Period, lines_max: int = _STDERR_LINES_LISTED_MAX
) -> list[Claim]:
    """List the last lines that `node` wrote during `period`. If there are few, add the nearest ones around it."""
    since_us = _time_of(trace, period.first)
    until_us = _time_of(trace, period.last)
    lines = stderr.between(node, since_us - _STDERR_MARGIN_US, until_us + _STDERR_MARGIN_US)

    def rank(index: int) -> tuple[bool, Micros, int]:
        line = lines[index]
        # File operations must not crowd out what the program itself wrote.
        return line.text.startswith(DISK_TAG), max(0, since_us - line.at_us, line.at_us - until_us), -index

    shown = [lines[index] for index in sorted(sorted(range(len(lines)), key=rank)[:lines_max])]
    return build_stderr_claims(trace, shown, len(lines) - len(shown))


def find_turn_stderr(trace: RunTrace, stderr: StderrIndex, turn: Turn) -> list[StderrLine]:
    """Return what a simulated node wrote in `turn`, and afterwards until it next received or sent a message."""
    later = (each.at_us for each in trace.turns_after(turn.step) if each.node == turn.node and each.at_us > turn.at_us)
    return stderr.between(turn.node, turn.at_us, next(later, 1 << 62) - 1)


def find_step(trace: RunTrace, at_us: Micros) -> int:
    """Return the step of the last turn up to a time."""
    position = bisect_right(trace.turns, at_us, key=attrgetter("at_us"))
    return trace.turns[position - 1].step if position else trace.first_step


def build_stderr_claims(trace: RunTrace, lines: Sequence[StderrLine], omitted_count: int) -> list[Claim]:
    """Describe stderr lines. The last claim mentions the `omitted_count` lines that are left out."""
    claims: list[Claim] = []
    for line in lines:
        step = find_step(trace, line.at_us)
        omitted = omitted_count if line is lines[-1] else 0
        claims.append(StderrWritten(step, line.node, line.at_us, mask_controls(line.text), omitted))
    return claims


def _time_of(trace: RunTrace, step: int) -> Micros:
    """Return the time of the last turn or lab event up to `step`."""
    turn = bisect_right(trace.turns, step, key=_step)
    event = bisect_right(trace.events, step, key=_step)
    return max(trace.turns[turn - 1].at_us if turn else 0, trace.events[event - 1].event.at_us if event else 0)
