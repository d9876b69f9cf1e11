"""Defines the records of a trace (see `cluster.debugger` for the terms).

The records describe turns, lost messages, faults and gaps in the trace.

A record's `step` is its position on the debugger's timeline, where 0 is the initial state. Most steps consist of one
turn. The start of a fault is a step without a turn, and the resumption of a paused node can be a step with several.

Messages, timers, disk writes and requests get their IDs from one counter. A turn stores the ID of its input, so
causality is never inferred from timestamps.
"""

from enum import StrEnum
from typing import Final

import msgspec

from cluster.core.effects import FromGossip, FromPeer, ReplicaInput, SendReply
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import (
    RaftMessage,
)
from cluster.core.raft.ready import RaftEvent, Truncated
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded, PlacesChanged, ProcessChanged
from cluster.telemetry.tracing.gossip_trace import GossipTraceReport
from cluster.telemetry.tracing.observed import Delivered, Emitted, ObservedInput, ObservedMessage, StateChanged

Value = int | str | None
TracedEvent = FaultBegan | FaultEnded | ProcessChanged | CheckStatusChanged | PlacesChanged
TraceReport = RaftEvent | GossipTraceReport | StateChanged  # an event that a node emits during a turn

# The node fields whose changes a turn records, with their values before the first turn. Times, such as
# `election_due_us`, are on the clock that all nodes share, without the node's injected clock skew.
_INITIAL_VALUE_BY_FIELD: Final[dict[str, Value]] = {
    "role": "follower",
    "term": 0,
    "vote": None,
    "leader": None,
    "commit": 0,
    "applied": 0,
    "last_index": 0,
    "last_term": 0,
    "durable_index": 0,  # the index of the last persisted entry
    "election_due_us": None,  # the election timer's deadline
    "leader_heard_us": None,  # the time of the last contact with a leader
    "first_index": 1,
}
FIELDS: Final = tuple(_INITIAL_VALUE_BY_FIELD)
INITIAL_FIELD_VALUES: Final[tuple[Value, ...]] = tuple(_INITIAL_VALUE_BY_FIELD.values())


# The structs below contain no reference cycles, so the garbage collector need not track them (`gc=False`).
class SentMessage(msgspec.Struct, frozen=True, gc=False):
    """A message sent in `step`. `number` is its ID; each copy of a duplicated message has its own."""

    number: int
    step: int
    at_us: Micros
    sender: NodeId
    receiver: NodeId
    kind: str  # one of `input_kinds.MESSAGE_KINDS`
    message: RaftMessage | GossipMessage | ObservedMessage

    @property
    def term(self) -> int:
        """The message's term, or 0 for gossip."""
        term: int = getattr(self.message, "term", 0)
        return term

    @property
    def fields(self) -> dict[str, int | str]:
        """The message's scalar fields by name. Tuples and bytes are replaced by their lengths."""
        if isinstance(self.message, ObservedMessage):
            return {**self.message.numeric_fields()}
        found = {name: getattr(self.message, name) for name in self.message.__struct_fields__}
        return {
            name: len(value) if isinstance(value, tuple | bytes) else value
            for name, value in found.items()
            if _is_scalar_or_sized(value)
        }


class LostMessage(msgspec.Struct, frozen=True, gc=False):
    """The message with the ID `number` will never be delivered.

    Attributes:
        location: The end of the link at which it was lost: "sender" or "receiver".
        cause: Why it was lost.
            - "cut": A partition blocked the link.
            - "loss": A packet loss fault dropped it.
            - "throttle": The buffer of a throttled link was full.
            - "down": The receiver had no process.
            - "full": The buffers of the paused receiver were full.
            - "overflow": The queue of the process that relays messages between user-supplied nodes was full.
            - "dropped": The user dropped it.
        fault: The ID of the responsible fault, or 0.
    """

    number: int
    step: int
    at_us: Micros
    location: str
    cause: str
    fault: int


class FieldChange(msgspec.Struct, frozen=True, gc=False):
    field: str  # of FIELDS
    before: Value
    after: Value


class MatchChange(msgspec.Struct, frozen=True, gc=False):
    """A change of a leader's match index for one follower."""

    follower: NodeId
    before: int
    after: int


class Turn(msgspec.Struct, frozen=True, gc=False):
    """The handling of one input by one node.

    Attributes:
        input_kind: A constant of `input_kinds`, such as `REQUEST_VOTE` or `TIMER`.
        trigger: The ID of the message, timer, disk write or request that the node handled.
        writes: One token for each disk write that the node started. A token is a number that the node chooses. A later
            `DISK` input carries the token of the last completed write.
        reports: The protocol events that the node emitted, and the changes to its gossip and failure detector state.
        clock_offset_us: The time on the node's own clock, minus `at_us`.
        replies: The replies that the node sent to clients. None unless the run is simulated.
        match_changes: What a follower's response changed at its leader. Empty unless the run is simulated.
    """

    step: int
    at_us: Micros
    node: NodeId
    input_kind: str
    trigger: int
    input: ReplicaInput | ObservedInput
    changed: tuple[FieldChange, ...] = ()
    sent: tuple[SentMessage, ...] = ()
    writes: tuple[int, ...] = ()
    reports: tuple[TraceReport, ...] = ()
    clock_offset_us: Micros = 0
    replies: tuple[SendReply, ...] | None = None
    match_changes: tuple[MatchChange, ...] = ()

    def change(self, field: str) -> FieldChange | None:
        """Return the change to `field`, or None if it did not change."""
        return next((changed for changed in self.changed if changed.field == field), None)

    @property
    def sender(self) -> NodeId:
        """The sender of the input message, or "" if the input is not a message."""
        return self.input.sender if isinstance(self.input, FromPeer | FromGossip | Delivered) else ""

    @property
    def is_edit(self) -> bool:
        """Whether this turn stands for the user's edit of a message in flight. `sent` has the edited message."""
        return isinstance(self.input, Emitted) and self.input.is_edit

    @property
    def is_observed(self) -> bool:
        """Whether the node is user-supplied, so that the turn is known only from observing its messages."""
        return isinstance(self.input, ObservedInput)

    @property
    def truncated_range(self) -> tuple[int, int] | None:
        """The first and last index of the conflicting entries that the turn truncated, if any."""
        return next(
            ((report.from_index, report.to_index) for report in self.reports if isinstance(report, Truncated)), None
        )


class ExternalEvent(msgspec.Struct, frozen=True, gc=False):
    """An event outside the nodes in `step`: a change in a fault, a process, a check, the zones or a node's settings.

    For a `ProcessChanged`, `previous_state` is the state that the process had before, or "" at its first start.
    `ending` is said instead of "is down" of a driver whose work is over, as in "has finished".
    """

    step: int
    event: TracedEvent
    previous_state: str = ""
    ending: str = ""


class GapCause(StrEnum):
    """Why a part of a node's history is missing from the trace."""

    BEFORE_TRACE = "before_trace"
    TRACING_OFF = "tracing_off"
    DROPPED = "dropped"


class TraceInterrupted(msgspec.Struct, frozen=True, gc=False):
    """The trace lacks some turns of `node`. Its state is unknown until its next `TRACE_STARTED` or `START` input."""

    step: int
    node: NodeId
    cause: GapCause


TraceRecord = Turn | LostMessage | ExternalEvent | TraceInterrupted


def _is_scalar_or_sized(value: object) -> bool:
    return isinstance(value, int | str | tuple | bytes)
