"""A run as a Mermaid sequence diagram, which GitHub draws in any Markdown file.

Law 1: heartbeats, gossip and their answers are left out as long as nothing comes of them; a line counts them, once there are some.
Law 2: GitHub draws no more than `CHARACTERS_MAX`: what does not fit is left out at the end, and that is written there.
Law 3: a page shrinks a diagram to its own width, so what stands on an arrow is broken into short lines.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from typing import Final

from cluster.causes.export import Export
from cluster.causes.sentences import changes_in_words, message_content, reason_of_loss, sentence_of_happening
from cluster.causes.story import Story
from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.turns import GOSSIP, HEARTBEAT, HEARTBEAT_RESPONSE, Happening, SentMessage, Turn
from cluster.text.escaping import escape_identifier, escape_mermaid

CHARACTERS_MAX: Final = 50_000
_WORTH_A_LINE: Final = 20  # of what is left out: a line after each few would be half the diagram
_LINE_CHARACTERS: Final = 32
_NAMED_UP_TO: Final = 9  # nodes in one line
_ROUTINE = (HEARTBEAT, HEARTBEAT_RESPONSE, GOSSIP)


def export_mermaid(story: Story, first: int, last: int) -> Export:
    """Export steps `first` to `last` as a sequence diagram."""
    nodes = [escape_identifier(node) for node in _participants(story, first, last)]
    everyone = nodes[0] if len(nodes) == 1 else f"{nodes[0]},{nodes[-1]}"
    head = ["sequenceDiagram", *(f"    participant {node}" for node in nodes)]
    lines = head
    length = sum(len(line) + 1 for line in head)
    for step, text in _lines(story, everyone, first, last):
        line = f"    {text}"
        end = f"    Note over {everyone}: the diagram ends here, before step {step}"
        if length + len(line) + len(end) + 2 > CHARACTERS_MAX:
            return Export("\n".join([*lines, end, ""]), ends_before_step=step)
        lines.append(line)
        length += len(line) + 1
    return Export("\n".join([*lines, ""]))


def _participants(story: Story, first: int, last: int) -> list[NodeId]:
    """Whoever an arrow touches, also one that never arrived; all nodes where nothing is said."""
    turns = [turn for turn in story.turns if first <= turn.step <= last]
    drawn = [turn for turn in turns if _news(turn) or (turn.sender and turn.took not in _ROUTINE)]
    heard = {node for turn in drawn for node in (turn.node, turn.sender) if node}
    asked = {sent.receiver for turn in turns for sent in turn.sent if sent.kind not in _ROUTINE}
    return sorted_by_number(heard | asked or {turn.node for turn in story.turns})


def _lines(story: Story, everyone: str, first: int, last: int) -> Iterator[tuple[int, str]]:
    quiet = 0  # left out and not yet counted
    for step, one in _in_order(story, first, last):
        if isinstance(one, Turn) and one.took in _ROUTINE and not _news(one):
            quiet += 1
            continue
        texts = (
            [f"Note over {everyone}: {escape_mermaid(one)}"]
            if isinstance(one, str)
            else list(_lines_of_turn(story, one))
        )
        if texts and quiet >= _WORTH_A_LINE:
            yield step, f"Note over {everyone}: {_routine(quiet)}"
            quiet = 0
        for text in texts:
            yield step, text
    if quiet:
        yield last, f"Note over {everyone}: {_routine(quiet)}"


def _routine(count: int) -> str:
    return "1 heartbeat or gossip message" if count == 1 else f"{count} heartbeats and gossip messages"


def _in_order(story: Story, first: int, last: int) -> list[tuple[int, Turn | str]]:
    turns: list[tuple[int, Turn | str]] = [(turn.step, turn) for turn in story.turns if first <= turn.step <= last]
    done = [one for one in story.happenings if first <= one.step <= last]
    told = [(step, _happenings(list(alike))) for (step, _), alike in groupby(done, key=_what_happened)]
    return sorted([*turns, *told], key=lambda one: one[0])


def _what_happened(one: Happening) -> tuple[int, str]:
    """The same for processes to which the same happens at once."""
    event = one.event
    return one.step, f"{event.state}: {event.why}" if isinstance(event, ProcessChanged) else sentence_of_happening(one)


def _happenings(alike: list[Happening]) -> str:
    nodes = [one.event.node for one in alike if isinstance(one.event, ProcessChanged)]
    if len(nodes) <= 1:
        return sentence_of_happening(alike[0])
    return (
        f"{', '.join(nodes) if len(nodes) <= _NAMED_UP_TO else f'{len(nodes)} nodes'} are {_what_happened(alike[0])[1]}"
    )


def _lines_of_turn(story: Story, turn: Turn) -> Iterator[str]:
    """The message that it took, what became of its node, and the messages that it sent in vain."""
    delivery = story.message(turn.trigger)
    if delivery is not None:
        yield f"{escape_identifier(turn.sender)}->>{escape_identifier(turn.node)}: {_in_lines(_message_label(delivery.sent))}"
    if news := _news(turn):
        yield f"Note over {escape_identifier(turn.node)}: {escape_mermaid(f'{turn.node} {news}')}"
    for sent in turn.sent:
        end = story.message(sent.number)
        if end is not None and end.lost is not None and sent.kind not in _ROUTINE:
            arrow = f"{escape_identifier(sent.sender)}-x{escape_identifier(sent.receiver)}"
            yield f"{arrow}: {_in_lines(f'{_message_label(sent)}, {reason_of_loss(end.lost)}')}"


def _news(turn: Turn) -> str:
    """What became of its node, if its role, its leader or its log changed."""
    changed = turn.change("role") is not None or turn.change("leader") is not None or turn.cut is not None
    return changes_in_words(turn) if changed else ""


def _message_label(sent: SentMessage) -> str:
    return f"{sent.kind} {message_content(sent)}"


def _in_lines(text: str) -> str:
    """Broken behind commas."""
    lines = [""]
    for part in text.split(", "):
        if lines[-1] and len(lines[-1]) + len(part) > _LINE_CHARACTERS:
            lines.append(part)
        else:
            lines[-1] += f", {part}" if lines[-1] else part
    return "<br/>".join([escape_mermaid(line) for line in lines])
