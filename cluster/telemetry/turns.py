"""What happened to a cluster, turn by turn: who took what, what it changed, what it sent; and what became of every message.

Law 1: a step is one thing that happens: `step 877` is the 877th, as `sim` counts them. Step 0 is the beginning, before anything happened.
Law 2: whatever is under way (a message, a timer, a write of a disk, a request) has a number, given when it set out. Numbers only rise.
Law 3: a turn names the number that it took, its trigger. So causes are recorded, and never concluded from times.
Law 4: every type here is a value: nothing refers back, so the collector of cycles need not know of any (`gc=False`).
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final

import msgspec

from cluster.core.effects import FromClient, FromClients, FromGossip, FromPeer, Met, Order, ReplicaInput
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import Append, Appended, Install, Installing, RaftMessage, RequestVote, TimeoutNow, Vote
from cluster.core.raft.ready import Froze, Persisted, RaftEvent, RoleChanged, Tick, Truncated
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import FaultBegan, FaultEnded, LightChanged, ProcessChanged

Value = int | str | None

# What a node is made of, as far as a turn says what changed. Times are those of the run, whatever the node's own clock believes.
# `durable_index`: the log is on its disk up to here. `election_due_us`: when its election timer fires. `leader_heard_us`: when it last
# heard a leader.
FIELDS: Final = (
    "role",
    "term",
    "vote",
    "leader",
    "commit",
    "applied",
    "last_index",
    "last_term",
    "durable_index",
    "election_due_us",
    "leader_heard_us",
    "first_index",
)
# Before a node's first turn.
NEW_NODE: Final[tuple[Value, ...]] = ("follower", 0, None, None, 0, 0, 0, 0, 0, None, None, 1)

# Messages by the names of the Raft paper and of etcd. A heartbeat is an AppendEntries without entries.
REQUEST_VOTE = "RequestVote"
VOTE_RESPONSE = "VoteResponse"
PRE_VOTE = "PreVote"
PRE_VOTE_RESPONSE = "PreVoteResponse"
APPEND = "AppendEntries"
APPEND_RESPONSE = "AppendResponse"
HEARTBEAT = "Heartbeat"
HEARTBEAT_RESPONSE = "HeartbeatResponse"
SNAPSHOT = "InstallSnapshot"
SNAPSHOT_RESPONSE = "SnapshotResponse"
TIMEOUT_NOW = "TimeoutNow"
GOSSIP = "Gossip"
MESSAGE_KINDS: Final = (
    REQUEST_VOTE,
    VOTE_RESPONSE,
    PRE_VOTE,
    PRE_VOTE_RESPONSE,
    APPEND,
    APPEND_RESPONSE,
    HEARTBEAT,
    HEARTBEAT_RESPONSE,
    SNAPSHOT,
    SNAPSHOT_RESPONSE,
    TIMEOUT_NOW,
    GOSSIP,
)
# What else a node takes: its process began; a timer fired; its disk has finished a write; clients ask; an operator asks; it stood still,
# and wakes up; it hears of new nodes; it has run for a while, and its record begins.
START = "start"
TIMER = "timer"
DISK = "disk"
REQUEST = "request"
ORDER = "order"
WAKE = "wake"
NODES = "nodes"
RECORD = "record"

_KINDS: dict[type[msgspec.Struct], tuple[str, str]] = {  # the second: a pre-vote, or a heartbeat and its answer
    RequestVote: (REQUEST_VOTE, PRE_VOTE),
    Vote: (VOTE_RESPONSE, PRE_VOTE_RESPONSE),
    Append: (APPEND, HEARTBEAT),
    Appended: (APPEND_RESPONSE, HEARTBEAT_RESPONSE),
    Install: (SNAPSHOT, SNAPSHOT),
    Installing: (SNAPSHOT_RESPONSE, SNAPSHOT_RESPONSE),
    TimeoutNow: (TIMEOUT_NOW, TIMEOUT_NOW),
}
# What messages say, by the names of their types.
MESSAGE_FIELDS: Final = tuple(sorted({name for kind in _KINDS for name in kind.__struct_fields__}))
_INPUTS: dict[type, str] = {
    Tick: TIMER,
    Persisted: DISK,
    FromClient: REQUEST,
    FromClients: REQUEST,
    Order: ORDER,
    Froze: WAKE,
    Met: NODES,
    FromGossip: GOSSIP,
}


class SentMessage(msgspec.Struct, frozen=True, gc=False):
    """A message that set out in `step`. One that a fault delivers twice is two, with numbers of their own and the same content."""

    number: int
    step: int
    at_us: Micros
    sender: NodeId
    receiver: NodeId
    kind: str  # of MESSAGE_KINDS
    message: RaftMessage | GossipMessage

    @property
    def term(self) -> int:
        """0 for gossip."""
        term: int = getattr(self.message, "term", 0)
        return term

    @property
    def fields(self) -> dict[str, int | str]:
        """What it says, by the names of its type. Of lists and bytes, how long they are."""
        found = {name: getattr(self.message, name) for name in self.message.__struct_fields__}
        return {
            name: len(value) if isinstance(value, tuple | bytes) else value
            for name, value in found.items()
            if _is_plain(value)
        }


class LostMessage(msgspec.Struct, frozen=True, gc=False):
    """Nobody will ever take message `number`.

    `where`: "sender": it never left; "receiver": it was lost on arrival. `why`: "cut" | "loss" | "throttle" (the link's buffer was full) |
    "down" (no process listens) | "full" (the receiver stands still, and its buffers are full) | "dropped" (by hand).
    `fault`: the number of the fault that is to blame, 0 without one.
    """

    number: int
    step: int
    at_us: Micros
    where: str
    why: str
    fault: int


class FieldChange(msgspec.Struct, frozen=True, gc=False):
    field: str  # of FIELDS
    before: Value
    after: Value


class Turn(msgspec.Struct, frozen=True, gc=False):
    """`node` took one input, and this came of it. Mostly a step has one turn or none; a node that wakes up takes all its mail in one step.

    `took`: of MESSAGE_KINDS, or START, TIMER, DISK … `trigger`: the number of what it took. `input`: that as the node got it. `writes`:
    tokens of what it gave its disk to write; `Persisted` comes back with the last of those that are done. `reports`: what the node said
    of it, with its reasons in words.
    """

    step: int
    at_us: Micros
    node: NodeId
    took: str
    trigger: int
    input: ReplicaInput
    changed: tuple[FieldChange, ...]
    sent: tuple[SentMessage, ...]
    writes: tuple[int, ...]
    reports: tuple[RaftEvent, ...]

    def change(self, field: str) -> FieldChange | None:
        """What became of `field`, if it changed."""
        return next((changed for changed in self.changed if changed.field == field), None)

    @property
    def sender(self) -> NodeId:
        """Who sent the message that it took; "" when it took none."""
        return self.input.sender if isinstance(self.input, FromPeer | FromGossip) else ""

    @property
    def why(self) -> str:
        """Why its role changed, or whom it follows, in the node's own words."""
        return "; ".join([report.why for report in self.reports if isinstance(report, RoleChanged)])

    @property
    def cut(self) -> tuple[int, int] | None:
        """The first and the last entry that it removed from the end of its log, because its leader has others there."""
        return next(
            ((report.from_index, report.to_index) for report in self.reports if isinstance(report, Truncated)), None
        )


class Happening(msgspec.Struct, frozen=True, gc=False):
    """What was done to the cluster in `step`: a fault began or ended; a process started, stood still, or was gone. Or what judges outside
    the nodes saw: a law is broken.

    `previous_state`: for a `ProcessChanged`, the state that the process had before; "" at its first start.
    """

    step: int
    event: FaultBegan | FaultEnded | ProcessChanged | LightChanged
    previous_state: str = ""


class GapCause(StrEnum):
    """Why a part of a node's history is missing from the trace."""

    BEFORE_TRACE = "before_trace"
    TRACING_OFF = "tracing_off"
    DROPPED = "dropped"


class TraceInterrupted(msgspec.Struct, frozen=True, gc=False):
    """Turns of `node` are missing after its last recorded one. Its next RECORD or START turn restores its state."""

    step: int
    node: NodeId
    cause: GapCause


Record = Turn | LostMessage | Happening | TraceInterrupted


def kind_of(message: RaftMessage | GossipMessage, *, beat: bool) -> str:
    """`beat`: it is a heartbeat, or was sent while its sender handled one."""
    plain, special = _KINDS.get(type(message), (GOSSIP, GOSSIP))
    return special if getattr(message, "pre", beat) else plain


def input_of(input: ReplicaInput) -> str:
    """What a node took, if it is no message of another's."""
    return _INPUTS[type(input)]


def _is_plain(value: object) -> bool:
    return isinstance(value, int | str | tuple | bytes)
