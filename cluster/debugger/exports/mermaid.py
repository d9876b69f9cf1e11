"""Exports the trace of a cluster's run as a Mermaid sequence diagram, which GitHub renders in Markdown files.

- Heartbeats, their responses and gossip are omitted, unless they change the receiver's role or leader or make it remove
  log entries. A note counts the omitted messages.
- GitHub renders at most `CHARACTERS_MAX` characters, so a longer diagram is cut short and ends with a note.
- GitHub shrinks a wide diagram to fit the page. Arrow labels are wrapped into short lines to keep the diagram narrow.
"""

from collections.abc import Iterator
from itertools import groupby
from typing import Final

from cluster.core.types import NodeId
from cluster.debugger.answers.descriptions import (
    describe_effects,
    describe_external_event,
    describe_loss,
    describe_message_fields,
)
from cluster.debugger.exports.export import Export
from cluster.debugger.traces.participants import sort_participants
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.tracing.turns import ExternalEvent, SentMessage, Turn
from cluster.text.escaping import escape_identifier, escape_mermaid

CHARACTERS_MAX: Final = 50_000
_SEAL_CHARACTERS: Final = 50  # room for the checksum line of a saved file
_OMITTED_PER_NOTE_MIN: Final = 20  # the fewest omitted messages that get a note, so that notes stay rare
_MARK: Final = "    %% Exported by faultline"  # a later export replaces only a file that has it
_LABEL_LINE_LENGTH: Final = 32
_NODE_NAMES_MAX: Final = 9  # a note about more nodes than this gives their count instead of their names


def export_mermaid(trace: RunTrace, first_step: int, last_step: int) -> Export:
    nodes = [escape_identifier(node) for node in _participants(trace, first_step, last_step)]
    all_nodes = nodes[0] if len(nodes) == 1 else f"{nodes[0]},{nodes[-1]}"
    head = ["sequenceDiagram", _MARK, *(f"    participant {node}" for node in nodes)]
    lines = head
    length = sum(len(line) + 1 for line in head)
    for step, text in _diagram_lines(trace, all_nodes, first_step, last_step):
        line = f"    {text}"
        end = f"    Note over {all_nodes}: the diagram ends here, before step {step}"
        if length + len(line) + len(end) + 2 + _SEAL_CHARACTERS > CHARACTERS_MAX:
            return Export("\n".join([*lines, end, ""]), ends_before_step=step)
        lines.append(line)
        length += len(line) + 1
    return Export("\n".join([*lines, ""]))


def _participants(trace: RunTrace, first_step: int, last_step: int) -> list[NodeId]:
    """Return the nodes at either end of an arrow, including lost messages, or all nodes if there are no arrows."""
    turns = [turn for turn in trace.turns if first_step <= turn.step <= last_step]
    drawn = [
        turn
        for turn in turns
        if _describe_changes(trace, turn) or (turn.sender and turn.input_kind not in trace.protocols.counted_kinds)
    ]
    active = {node for turn in drawn for node in (turn.node, turn.sender) if node}
    receivers = {
        sent.receiver for turn in turns for sent in turn.sent if sent.kind not in trace.protocols.counted_kinds
    }
    return sort_participants(active | receivers or {turn.node for turn in trace.turns})


def _diagram_lines(trace: RunTrace, all_nodes: str, first_step: int, last_step: int) -> Iterator[tuple[int, str]]:
    """Yield each line of the diagram with its step. `all_nodes` is the range of participants that a note spans."""
    omitted = 0  # omitted messages that no note has counted yet
    for step, item in _turns_and_notes(trace, first_step, last_step):
        if (
            isinstance(item, Turn)
            and item.input_kind in trace.protocols.counted_kinds
            and not _describe_changes(trace, item)
        ):
            omitted += 1
            continue
        texts = (
            [f"Note over {all_nodes}: {escape_mermaid(item)}"]
            if isinstance(item, str)
            else list(_lines_of_turn(trace, item))
        )
        if texts and omitted >= _OMITTED_PER_NOTE_MIN:
            yield step, f"Note over {all_nodes}: {_describe_omitted(omitted)}"
            omitted = 0
        for text in texts:
            yield step, text
    if omitted:
        yield last_step, f"Note over {all_nodes}: {_describe_omitted(omitted)}"


def _describe_omitted(count: int) -> str:
    return "1 heartbeat or gossip message" if count == 1 else f"{count} heartbeats and gossip messages"


def _turns_and_notes(trace: RunTrace, first_step: int, last_step: int) -> list[tuple[int, Turn | str]]:
    """Return the turns and the notes on faults in order, each with its step number."""
    turns: list[tuple[int, Turn | str]] = [
        (turn.step, turn) for turn in trace.turns if first_step <= turn.step <= last_step
    ]
    events = [record for record in trace.events if first_step <= record.step <= last_step]
    notes = [(step, _describe_events(list(group))) for (step, _), group in groupby(events, key=_event_key)]
    return sorted([*turns, *notes], key=lambda record: record[0])


def _event_key(record: ExternalEvent) -> tuple[int, str]:
    """Return a grouping key that is equal for processes with the same state change in the same step."""
    event = record.event
    return record.step, f"{event.state}: {event.reason}" if isinstance(
        event, ProcessChanged
    ) else describe_external_event(record)


def _describe_events(group: list[ExternalEvent]) -> str:
    nodes = [record.event.node for record in group if isinstance(record.event, ProcessChanged)]
    if len(nodes) <= 1:
        return describe_external_event(group[0])
    subject = ", ".join(nodes) if len(nodes) <= _NODE_NAMES_MAX else f"{len(nodes)} nodes"
    return f"{subject} are {_event_key(group[0])[1]}"


def _lines_of_turn(trace: RunTrace, turn: Turn) -> Iterator[str]:
    """Yield the lines for the received message, the node's state change, and the sent messages that were lost."""
    delivery = trace.find_message(turn.trigger)
    if delivery is not None:
        arrow = f"{escape_identifier(turn.sender)}->>{escape_identifier(turn.node)}"
        yield f"{arrow}: {_wrap_label(_message_label(trace, delivery.sent))}"
    if changes := _describe_changes(trace, turn):
        yield f"Note over {escape_identifier(turn.node)}: {escape_mermaid(f'{turn.node} {changes}')}"
    for sent in turn.sent:
        end = trace.find_message(sent.number)
        if end is not None and end.lost is not None and sent.kind not in trace.protocols.counted_kinds:
            arrow = f"{escape_identifier(sent.sender)}-x{escape_identifier(sent.receiver)}"
            yield f"{arrow}: {_wrap_label(f'{_message_label(trace, sent)}, {describe_loss(end.lost)}')}"


def _describe_changes(trace: RunTrace, turn: Turn) -> str:
    """Describe a turn's state changes if they include a new role, a new leader or removed log entries, else ""."""
    changed = turn.change("role") is not None or turn.change("leader") is not None or turn.truncated_range is not None
    return describe_effects(trace.protocols, turn) if changed else ""


def _message_label(trace: RunTrace, sent: SentMessage) -> str:
    return f"{sent.kind} {describe_message_fields(trace.protocols, sent)}"


def _wrap_label(text: str) -> str:
    """Wrap a label at its commas, and escape it."""
    lines = [""]
    for part in text.split(", "):
        if lines[-1] and len(lines[-1]) + len(part) > _LABEL_LINE_LENGTH:
            lines.append(part)
        else:
            lines[-1] += f", {part}" if lines[-1] else part
    return "<br/>".join([escape_mermaid(line) for line in lines])
