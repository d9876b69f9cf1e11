"""Exports a trace as a log for ShiViz, a viewer of space-time diagrams (Beschastnikh et al. 2016).

Each exported event is one turn. It takes two lines, its text and its vector clock.

- ShiViz requires each node to number its events from 1 without gaps, so the clocks count only exported turns.
- Background messages, such as gossip, do not advance the receiver's clock. Otherwise ShiViz would draw them as arrows.
- A lost message is described in the event of its sender.
- ShiViz expects two header lines: the regular expression that parses the events, and the delimiter between runs. The
  delimiter is empty, because the file has only one run.
"""

import json
from collections.abc import Iterator
from typing import Final

from cluster.core.types import SECOND, NodeId
from cluster.debugger.answers.descriptions import describe_loss, describe_turn
from cluster.debugger.exports.export import Export
from cluster.debugger.traces.participants import sort_participants
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import SentMessage, Turn
from cluster.text.escaping import escape_identifier, escape_line

# How ShiViz finds events, hosts and clocks.
PARSER_REGEX: Final = r"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})"

VectorClock = dict[NodeId, int]


def export_shiviz(trace: RunTrace, first_step: int, last_step: int) -> Export:
    """Export steps `first_step` to `last_step` as a ShiViz log."""
    events = [_format_event(text, node, clock) for text, node, clock in _clocked_events(trace, first_step, last_step)]
    return Export(f"{PARSER_REGEX}\n\n{''.join(events)}", event_count=len(events))


def _format_event(text: str, node: NodeId, clock: VectorClock) -> str:
    counts = {escape_identifier(host): count for host, count in clock.items()}
    return f"{escape_line(text)}\n{escape_identifier(node)} {json.dumps(counts)}\n"


def _clocked_events(trace: RunTrace, first_step: int, last_step: int) -> Iterator[tuple[str, NodeId, VectorClock]]:
    """Yield the text, the node and the vector clock of each exported turn."""
    clocks: dict[NodeId, VectorClock] = {}
    sent: dict[int, VectorClock] = {}  # message id -> the sender's clock
    for turn in trace.turns:
        if not first_step <= turn.step <= last_step:
            continue
        clock = clocks.setdefault(turn.node, {})
        for node, count in sent.pop(turn.trigger, {}).items():
            clock[node] = max(count, clock.get(node, 0))
        if _is_exported(trace, turn):
            clock[turn.node] = clock.get(turn.node, 0) + 1
            yield _describe_event(trace, turn), turn.node, {node: clock[node] for node in sort_participants(clock)}
        known = dict(clock)
        for message in turn.sent:
            if message.kind not in trace.protocols.background_kinds:
                sent[message.number] = known


def _is_exported(trace: RunTrace, turn: Turn) -> bool:
    """Check whether the node changed its role, or received or sent a message other than background traffic."""
    received = bool(turn.sender) and turn.input_kind not in trace.protocols.background_kinds
    return (
        received
        or any(message.kind not in trace.protocols.background_kinds for message in turn.sent)
        or turn.change("role") is not None
    )


def _describe_event(trace: RunTrace, turn: Turn) -> str:
    lost_by_cause: dict[tuple[str, str], list[SentMessage]] = {}
    for message in turn.sent:
        if (
            message.kind not in trace.protocols.background_kinds
            and (end := trace.find_message(message.number)) is not None
            and end.lost is not None
        ):
            lost_by_cause.setdefault((message.kind, describe_loss(end.lost)), []).append(message)
    text = describe_turn(trace, turn)
    for (kind, cause), sent in lost_by_cause.items():
        receivers = ", ".join([lost.receiver for lost in sent])
        ids = ", ".join([f"m{lost.number}" for lost in sent])
        text += f"; {kind} to {receivers} lost ({ids}): {cause}"
    return f"{turn.step} {turn.at_us / SECOND:.6f} {text}"
