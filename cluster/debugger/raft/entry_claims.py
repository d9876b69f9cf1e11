"""The claims about a Raft log entry, with which the debugger answers `why commit INDEX`.

Every claim has a field `step`, the step that the line refers to. `selected_message_id` is the message that the debugger
highlights for the line.

An entry is *synced* once it is durable on a node's disk. Section numbers (§) refer to the Raft paper.
"""

from enum import StrEnum

import msgspec

from cluster.core.types import NodeId
from cluster.debugger.claims import Claim, Losses
from cluster.telemetry.tracing.turns import GapCause


class VoterSet(msgspec.Struct, frozen=True):
    """A set of voters and how far one entry is replicated among them.

    `synced` are the voters that have the entry on disk, `unknown` those for which the trace lacks that information,
    and `needed` is the size of a majority.
    """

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
    def is_ruled_out(self) -> bool:
        """Whether some set certainly lacks a majority. Unknown voters can make both this and `reached` false."""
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

    OLDER_TERM = "older_term"  # the entry can commit only together with one of the current term (§5.4.2)
    ACKS_PENDING = "acks_pending"  # the leader has not received enough acknowledgements yet
    NOT_LEADER = "not_leader"


class Rejection(StrEnum):
    """Why a follower rejected an AppendEntries message."""

    STALE_TERM = "stale_term"
    MISSING_ENTRY = "missing_entry"
    CONFLICT = "conflict"


class _EntryClaim(Claim, frozen=True):
    """A claim about the entry at `index` in the log of `node`. `term` is 0 if the trace does not show it."""

    node: NodeId
    index: int
    term: int


class EntryCommitted(_EntryClaim, frozen=True):
    """The leader `node` committed the entry. `quorum` shows which voters had synced it by `step`."""

    quorum: Quorum | None  # None: the trace does not show the configuration or the entry's term


class CommitLearned(_EntryClaim, frozen=True):
    """`node` learned from `source` that the entry is committed. `leader` sent the message, if there was one."""

    source: EntrySource
    leader: NodeId | None


class CommitNotTraced(_EntryClaim, frozen=True):
    """`node` committed the entry before the trace began, or during a gap in it. `cause` says why the gap exists."""

    cause: GapCause


class EntryNotCommitted(_EntryClaim, frozen=True):
    """`node` holds the entry, but its commit index is only `commit`. `quorum` counts the voters that synced it."""

    commit: int
    quorum: Quorum | None
    obstacle: Obstacle | None  # set if the quorum is reached


class EntryRemoved(_EntryClaim, frozen=True):
    """The entry left the log of `node`. `quorum` counts the voters that had ever synced it before `step`."""

    removal: Removal
    quorum: Quorum | None


class EntryAppended(_EntryClaim, frozen=True):
    """The entry entered the log of `node`."""

    source: EntrySource


class EntryReplicated(_EntryClaim, frozen=True):
    """`node` accepted the entry in a message, and first synced it at `synced_step` (None: not by `until_step`)."""

    message_id: int = msgspec.field(name="message")
    synced_step: int | None
    until_step: int = msgspec.field(name="until")

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class EntryRejected(_EntryClaim, frozen=True):
    """`node` rejected an AppendEntries that carried the entry. `prev_index` is the message's prevLogIndex."""

    message_id: int = msgspec.field(name="message")
    rejection: Rejection
    prev_index: int

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class EntryMessagesLost(_EntryClaim, frozen=True, tag="entry_lost"):
    """Messages that carried the entry to `node` were lost, the first at `step`. `losses` has their ids and cause."""

    losses: Losses

    @property
    def selected_message_id(self) -> int:
        return self.losses.messages[0]
