"""A run for ShiViz: an event and its vector clock, two lines each (Beschastnikh et al. 2016).

Law 1: ShiViz takes a log only if each host counts its own events from 1 without a gap, and knows of others only what was told to it. So
       clocks are made of the events that are written, and told by the messages that are written: gossip would draw arrows of its own.
Law 2: a message that nobody took is told by its sender.
Law 3: a file that is opened there begins with the regular expression that reads it, and a line for a delimiter of runs, empty here.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Final

from cluster.causes.export import Export
from cluster.causes.sentences import reason_of_loss, sentence_of_turn
from cluster.causes.story import Story
from cluster.core.types import SECOND, NodeId, sorted_by_number
from cluster.telemetry.turns import GOSSIP, SentMessage, Turn
from cluster.text.escaping import escape_identifier, escape_line

# How ShiViz finds events, hosts and clocks.
PARSER: Final = r"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})"

Clock = dict[NodeId, int]


def export_shiviz(story: Story, first: int, last: int) -> Export:
    """Export steps `first` to `last` as a ShiViz log."""
    events = [_format_event(text, node, clock) for text, node, clock in _events(story, first, last)]
    return Export(f"{PARSER}\n\n{''.join(events)}", events=len(events))


def _format_event(text: str, node: NodeId, clock: Clock) -> str:
    counts = {escape_identifier(host): count for host, count in clock.items()}
    return f"{escape_line(text)}\n{escape_identifier(node)} {json.dumps(counts)}\n"


def _events(story: Story, first: int, last: int) -> Iterator[tuple[str, NodeId, Clock]]:
    clocks: dict[NodeId, Clock] = {}
    sent: dict[int, Clock] = {}  # number of a message -> what its sender knew
    for turn in story.turns:
        if not first <= turn.step <= last:
            continue
        clock = clocks.setdefault(turn.node, {})
        for node, count in sent.pop(turn.trigger, {}).items():
            clock[node] = max(count, clock.get(node, 0))
        if _is_shown(turn):
            clock[turn.node] = clock.get(turn.node, 0) + 1
            yield _text(story, turn), turn.node, {node: clock[node] for node in sorted_by_number(clock)}
        known = dict(clock)
        for message in turn.sent:
            if message.kind != GOSSIP:
                sent[message.number] = known


def _is_shown(turn: Turn) -> bool:
    """Whoever takes or sends a message of Raft, or becomes something else."""
    took = bool(turn.sender) and turn.took != GOSSIP
    return took or any(message.kind != GOSSIP for message in turn.sent) or turn.change("role") is not None


def _text(story: Story, turn: Turn) -> str:
    delivery = story.message(turn.trigger)
    alike: dict[tuple[str, str], list[SentMessage]] = {}
    for message in turn.sent:
        if message.kind != GOSSIP and (end := story.message(message.number)) is not None and end.lost is not None:
            alike.setdefault((message.kind, reason_of_loss(end.lost)), []).append(message)
    lost = [
        f"; {kind} to {', '.join([one.receiver for one in sent])} lost ({', '.join([f'm{one.number}' for one in sent])}): {why}"
        for (kind, why), sent in alike.items()
    ]
    return f"{turn.step} {turn.at_us / SECOND:.6f} {sentence_of_turn(turn, None if delivery is None else delivery.sent)}{''.join(lost)}"
