"""Claims: the checkable statements that make up a `why` answer. Only `rendering` converts them to text.

Invariants:
- Every claim has a `step` that the debugger can go to. Unless a field says otherwise, it describes that step's end.
- A claim states only what the trace shows. Where data is missing, the answer has a `TraceIncomplete` claim instead.
- Every member of `Claim` is verified against the simulator's state in `tests/cluster/causes/verifiers.py`.

Fields named `reason`, `command`, `evidence` and `observation` quote text from the lab or a checker. They are displayed,
never parsed.
"""

from __future__ import annotations

import re
from enum import StrEnum

import msgspec

from cluster.core.raft.reasons import RoleReason, VoteReason
from cluster.core.types import Micros, NodeId
from cluster.telemetry.turns import GapCause


def _snake_case(name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower()


class _Tagged(msgspec.Struct, frozen=True, tag_field="type", tag=_snake_case):
    """A member of a union. In JSON, `type` is the class name in snake case."""


# ---- parts of claims -------------------------------------------------------------------------------------------------


class MessageSummary(msgspec.Struct, frozen=True, omit_defaults=True):
    """A message without its payload. `id` is 0 if its sending was not traced. Fields that its kind lacks are None."""

    id: int
    kind: str  # of `turns.MESSAGE_KINDS`
    sender: NodeId
    receiver: NodeId
    term: int = 0
    candidate_log: tuple[int, int] | None = None  # vote requests: index and term of the candidate's last entry
    granted: bool | None = None
    entries: tuple[int, int] | None = None  # first and last index
    commit: int | None = None
    accepted: bool | None = None
    match_index: int | None = None
    snapshot_index: int | None = None


class Operation(msgspec.Struct, frozen=True, omit_defaults=True):
    """A client operation. `name` is the name of its class in `core.kv.ops`."""

    name: str
    key: str | None = None
    value: str | None = None


class Losses(msgspec.Struct, frozen=True):
    """Messages lost for the same cause (`LostMessage.why`). `fault` is the id of the responsible fault, or 0."""

    messages: tuple[int, ...]
    cause: str
    fault: int


class MessageInput(_Tagged, frozen=True):
    """A message from a peer.

    Attributes:
        duplicate_of: The id of an identical copy that the node received earlier, or 0.
        rejected: Whether the message is an append that the node rejected.
    """

    message: MessageSummary
    duplicate_of: int = 0
    rejected: bool = False


class TimerInput(_Tagged, frozen=True):
    """A timer. `election` is true if the election timer is known to have expired."""

    election: bool


class DiskInput(_Tagged, frozen=True):
    """The completion of a disk write."""


class StartInput(_Tagged, frozen=True):
    """The start of the process."""


class ResumeInput(_Tagged, frozen=True):
    """The end of a pause."""

    paused_us: Micros


class OperatorInput(_Tagged, frozen=True):
    """An operator's command, such as `transfer n2`."""

    verb: str
    argument: str


class ClientInput(_Tagged, frozen=True):
    """A batch of `count` client requests."""

    first: Operation | None
    count: int


class PeersInput(_Tagged, frozen=True):
    """The announcement of new nodes."""

    nodes: tuple[NodeId, ...]


Input = MessageInput | TimerInput | DiskInput | StartInput | ResumeInput | OperatorInput | ClientInput | PeersInput


class RoleChange(msgspec.Struct, frozen=True):
    """A change of role. `term` is the term afterwards, or 0 if the node only became or ceased to be a voter."""

    before: str
    after: str
    term: int
    cause: RoleReason | None


class VoteCast(msgspec.Struct, frozen=True):
    """A node's response to a vote request or, if `pre`, a pre-vote request. `cause` is the rule that decided it."""

    candidate: NodeId
    pre: bool
    granted: bool
    cause: VoteReason | None


class Effects(msgspec.Struct, frozen=True, omit_defaults=True):
    """The changes that one input caused and that other nodes can notice. None means unchanged."""

    role: RoleChange | None = None
    follows: NodeId | None = None
    votes: tuple[VoteCast, ...] = ()
    truncated: tuple[int, int] | None = None
    commit: int | None = None


class VoterSet(msgspec.Struct, frozen=True):
    """A set of voters, those that synced an entry to disk, and those for which the trace cannot tell."""

    voters: tuple[NodeId, ...]
    synced: tuple[NodeId, ...]
    unknown: tuple[NodeId, ...]
    needed: int


class Quorum(msgspec.Struct, frozen=True):
    """An entry's replication in the configuration of `leader`. A joint configuration has two sets: new, then old."""

    leader: NodeId
    sets: tuple[VoterSet, ...]

    @property
    def reached(self) -> bool:
        """Whether a majority of every set is known to have synced the entry."""
        return all(len(each.synced) >= each.needed for each in self.sets)

    @property
    def missed(self) -> bool:
        """Whether some set lacks a majority even if all of its unknown voters have the entry."""
        return any(len(each.synced) + len(each.unknown) < each.needed for each in self.sets)


class EntrySource(StrEnum):
    """The source from which a node got an entry or a commit index."""

    PROPOSAL = "proposal"  # the node created the entry as leader
    LEADER = "leader"
    SNAPSHOT = "snapshot"  # installed from a leader
    DISK = "disk"  # recovered at a restart


class Removal(StrEnum):
    """The way in which an entry left a log."""

    TRUNCATED = "truncated"
    RESTART = "restart"
    SNAPSHOT = "snapshot"


class Obstacle(StrEnum):
    """Why an entry that a quorum has synced is still not committed at a node."""

    OLDER_TERM = "older_term"  # §5.4.2
    ACKS_PENDING = "acks_pending"
    NOT_LEADER = "not_leader"


class Rejection(StrEnum):
    """Why a follower rejected an AppendEntries message."""

    STALE_TERM = "stale_term"
    MISSING_ENTRY = "missing_entry"
    CONFLICT = "conflict"


# ---- claims about nodes ----------------------------------------------------------------------------------------------


class _Claim(_Tagged, frozen=True):
    step: int


class Handled(_Claim, frozen=True):
    """`node` handled one input. `effects` is None if the trace does not show them."""

    node: NodeId
    input: Input
    effects: Effects | None


class NodeStatus(_Claim, frozen=True):
    """The Raft state of `node`. For a process that is down, the last state that it had."""

    node: NodeId
    process: str
    role: str
    term: int
    vote: NodeId | None
    leader: NodeId | None
    last_index: int
    last_term: int
    durable_index: int
    commit: int


class WriteSubmitted(_Claim, frozen=True):
    """`node` submitted a disk write, which completed at `synced_step`, was cut off at `crashed_step`, or neither."""

    node: NodeId
    token: int
    synced_step: int | None
    crashed_step: int | None


# ---- claims about messages -------------------------------------------------------------------------------------------


class MessagesSent(_Claim, frozen=True):
    """One node sent messages of the same kind and content. `after_write`: it did so when a disk write completed."""

    messages: tuple[MessageSummary, ...]
    after_write: bool


class MessageLost(_Claim, frozen=True):
    """`message` was lost at this step."""

    message: MessageSummary
    cause: str
    fault: int


class MessagePending(_Claim, frozen=True):
    """`message`, sent at this step, was neither received nor lost by step `until`."""

    message: MessageSummary
    until: int


class TrafficLost(_Claim, frozen=True):
    """Messages from `node` to `peer` were lost, the first at this step. Without a peer: messages from or to `node`."""

    node: NodeId
    peer: NodeId | None
    losses: Losses


class TrafficPending(_Claim, frozen=True):
    """These messages from `node` to `peer` had been sent, but neither received nor lost."""

    node: NodeId
    peer: NodeId
    messages: tuple[int, ...]


class PeerSilent(_Claim, frozen=True):
    """`node` received `message` from `peer`, and then no Raft message from it for `silent_us`, up to step `until`.

    `losses` and `pending` list the messages between the two nodes, in both directions, that did not arrive by then.
    """

    node: NodeId
    peer: NodeId
    message: int
    until: int
    silent_us: Micros
    losses: tuple[Losses, ...]
    pending: tuple[int, ...]


# ---- claims about elections ------------------------------------------------------------------------------------------


class VoteReceived(_Claim, frozen=True):
    """A candidate received a granted vote. `duplicate_of` is an earlier message with the same voter's vote, if any."""

    message: MessageSummary
    duplicate_of: int | None


class VoteRejected(_Claim, frozen=True):
    """`node` rejected the vote request `message`. `cause` is the rule that applied, or None if it was not traced."""

    node: NodeId
    candidate: NodeId
    term: int
    pre: bool
    message: int
    cause: VoteReason | None


class TimerReset(_Claim, frozen=True):
    """The input `cause` reset the election timer, which then ran for `waited_us` and expired at `expired_step`."""

    cause: Handled
    expired_step: int
    waited_us: Micros


class TimerExpiredBefore(_Claim, frozen=True):
    """From this step on, the election timer of `node` expired `count` times in a row, then again at step `until`."""

    node: NodeId
    count: int
    until: int


# ---- claims about log entries ----------------------------------------------------------------------------------------


class _EntryClaim(_Claim, frozen=True):
    """A claim about the entry at `index` in the log of `node`. `term` is 0 if the trace does not show it."""

    node: NodeId
    index: int
    term: int


class EntryCommitted(_EntryClaim, frozen=True):
    """The leader `node` committed the entry. `quorum` counts the voters of that moment that had synced it."""

    quorum: Quorum | None  # None: the trace does not show the configuration or the entry's term


class CommitLearned(_EntryClaim, frozen=True):
    """`node` learned from `source` that the entry is committed. `leader` sent the message, if there was one."""

    source: EntrySource
    leader: NodeId | None


class CommitNotTraced(_EntryClaim, frozen=True):
    """The entry was already committed at `node` when its trace began or resumed."""

    cause: GapCause


class EntryNotCommitted(_EntryClaim, frozen=True):
    """`node` holds the entry, but its commit index is only `commit`. `quorum` counts the voters that hold it synced."""

    commit: int
    quorum: Quorum | None
    obstacle: Obstacle | None  # set if the quorum is reached


class EntryRemoved(_EntryClaim, frozen=True):
    """`node` lost the entry. `quorum` counts the voters that had synced it at any time before this step."""

    removal: Removal
    quorum: Quorum | None


class EntryAppended(_EntryClaim, frozen=True):
    """The entry entered the log of `node`."""

    source: EntrySource


class EntryReplicated(_EntryClaim, frozen=True):
    """`node` accepted the entry in `message`, and first synced it at `synced_step` (None: not by step `until`)."""

    message: int
    synced_step: int | None
    until: int


class EntryRejected(_EntryClaim, frozen=True):
    """`node` rejected `message`, which carried the entry after entry `prev_index`."""

    message: int
    rejection: Rejection
    prev_index: int


class EntryLost(_EntryClaim, frozen=True):
    """Messages that carried the entry to `node` were lost, the first at this step."""

    losses: Losses


# ---- claims about faults, invariants and the trace -------------------------------------------------------------------


class FaultStarted(_Claim, frozen=True):
    """A fault began. `ended_step` is set if it ended before the event that the answer explains."""

    fault: int
    command: str
    ended_step: int | None


class FaultStopped(_Claim, frozen=True):
    """A fault ended."""

    fault: int
    reason: str


class ProcessStateChanged(_Claim, frozen=True):
    """The process of `node` became "up", "paused" or "down"."""

    node: NodeId
    state: str
    reason: str


class InvariantViolated(_Claim, frozen=True):
    """A checker reported a violation."""

    invariant: str
    evidence: str


class Witnessed(_Claim, frozen=True):
    """One of the records on which a checker based its violation. `node` is "" for a record that names none."""

    node: NodeId
    observation: str


class ClientRequested(_Claim, frozen=True):
    """`node` received a client request."""

    node: NodeId
    operation: Operation


class BugInjected(_Claim, frozen=True):
    """The run has the injected bug `name`."""

    name: str


class TraceIncomplete(_Claim, frozen=True):
    """The trace lacks what `node` did after step `after`, up to step `until` (None: to the end)."""

    node: NodeId
    cause: GapCause
    after: int
    until: int | None


class Omitted(_Claim, frozen=True):
    """The middle of a long answer. The text only counts these claims."""

    claims: tuple[Claim, ...]


Claim = (
    Handled
    | NodeStatus
    | WriteSubmitted
    | MessagesSent
    | MessageLost
    | MessagePending
    | TrafficLost
    | TrafficPending
    | PeerSilent
    | VoteReceived
    | VoteRejected
    | TimerReset
    | TimerExpiredBefore
    | EntryCommitted
    | CommitLearned
    | CommitNotTraced
    | EntryNotCommitted
    | EntryRemoved
    | EntryAppended
    | EntryReplicated
    | EntryRejected
    | EntryLost
    | FaultStarted
    | FaultStopped
    | ProcessStateChanged
    | InvariantViolated
    | Witnessed
    | ClientRequested
    | BugInjected
    | TraceIncomplete
    | Omitted
)


def message_of(claim: Claim) -> int:
    """Return the id of the message that the debugger selects for a claim, or 0 if there is none."""
    match claim:
        case Handled(input=MessageInput(message=message)) | MessageLost(message=message):
            return message.id
        case MessagePending() | VoteReceived():
            return claim.message.id
        case MessagesSent(messages=(only,)):
            return only.id
        case TimerReset():
            return message_of(claim.cause)
        case TrafficLost() | EntryLost():
            return claim.losses.messages[0]
        case PeerSilent() | VoteRejected() | EntryReplicated() | EntryRejected():
            return claim.message
    return 0
