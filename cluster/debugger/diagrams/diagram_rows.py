"""`DiagramRow`: one row of the debugger's sequence diagram, which has one column per node and time running down.

A row covers one or more steps of the run. For example, the four vote requests of one broadcast share a row.
"""

from collections import Counter

import msgspec

from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.events import CheckStatusChanged, ProcessChanged
from cluster.telemetry.tracing.turns import (
    ExternalEvent,
    Turn,
)

# Row kinds.
MESSAGE = "message"  # one message
BROADCAST = "fan"  # one broadcast, received by several nodes
RESPONSES = "gather"  # similar responses to one node
LOSS = "loss"  # lost messages
LOCAL_EVENT = "note"  # something that one node did without receiving a message
EXTERNAL_EVENT = "fault"  # a fault, a process change or a violation
FOLD = "fold"  # a summary of collapsed rows
HELD = "held"  # a message that is not delivered yet, because it triggered a breakpoint in a live cluster
ROW_SPAN_MAX_US = 20 * MS  # the maximum time between the first and the last message of a row


class DiagramRow(msgspec.Struct, frozen=True, eq=False, gc=False):
    """One row of the diagram, which covers steps `step` to `last_step`.

    Attributes:
        messages: Message ids, in the order in which the messages were received or lost.
        turns: One `Turn` for each received message or local event in the row.
        events: In an `EXTERNAL_EVENT` row, the faults, process state changes and violations.
        message_kind: The kind of all messages in the row.
        folded_rows, count_by_kind, lost_count: In a `FOLD` row, the collapsed rows and their message counts.
        lifeline_steps: Each column normally shows its node's role as of `step`. An entry (node, other step) makes that
            node's column show the role as of the other step.
        is_collapsible: Whether the row may become part of a `FOLD` row.
        is_background: Whether its messages, such as gossip, are too frequent to be drawn outside a `FOLD` row.
    """

    kind: str
    step: int
    last_step: int
    at_us: Micros
    messages: tuple[int, ...] = ()
    turns: tuple[Turn, ...] = ()
    events: tuple[ExternalEvent, ...] = ()
    folded_rows: tuple[DiagramRow, ...] = ()
    message_kind: str = ""
    count_by_kind: tuple[tuple[str, int], ...] = ()
    lost_count: int = 0
    lifeline_steps: tuple[tuple[NodeId, int], ...] = ()
    is_background: bool = False
    is_collapsible: bool = False

    @property
    def message_count(self) -> int:
        return len(self.messages) or sum([number for _, number in self.count_by_kind])


def count_messages(row: DiagramRow) -> tuple[Counter[str], int]:
    """Return a row's message counts by kind, and the number of lost messages."""
    if row.kind == FOLD:
        return Counter(dict(row.count_by_kind)), row.lost_count
    return +Counter({row.message_kind: row.message_count}), row.message_count * (row.kind == LOSS)


def is_first_start(external_event: ExternalEvent) -> bool:
    """Check whether this is the first start of a process, and not the end of a crash or a pause."""
    return (
        isinstance(external_event.event, ProcessChanged)
        and external_event.event.state == "up"
        and not external_event.previous_state
    )


def is_violation_row(row: DiagramRow) -> bool:
    return any(isinstance(record.event, CheckStatusChanged) for record in row.events)
