"""The claims about Raft: node states, elections and log entries.

The debugger's `why` command explains an event with a list of *claims*. A claim is one statement, such as "n2 rejected
the vote request of n1", that can be checked against the *trace*, the recording of the run. The subclasses of `Claim`
are the claims. The other types describe their fields.

Conventions:
- Every claim has a `step`, the number of one event of the run, which the docstrings below call "this step".
- An entry is *synced* once it is durable on a node's disk.
- An integer field named `message` is a message id.
- `selected_message` is the id of the message that the debugger selects for a claim.
- Section numbers (§) refer to the Raft paper.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from cluster.causes.claims import Claim, Effects, Handled, Losses, MessageSummary, TimerInput
from cluster.core.raft.reasons import RoleReason, VoteReason
from cluster.core.types import Micros, NodeId
from cluster.telemetry.turns import GapCause


class RaftMessageSummary(MessageSummary, frozen=True):
    """A Raft message without its entries. Fields that its kind lacks are None."""

    term: int = 0
    candidate_log: tuple[int, int] | None = None  # vote requests: index and term of the candidate's last entry
    granted: bool | None = None
    entries: tuple[int, int] | None = None  # first and last index
    commit: int | None = None
    accepted: bool | None = None
    match_index: int | None = None
    snapshot_index: int | None = None


class RaftTimerInput(TimerInput, frozen=True, tag="timer_input"):
    """A timer expiry that a node handled. `election` is true if the election timer is known to have expired."""

    election: bool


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


class RaftEffects(Effects, frozen=True):
    """The changes that one input caused and that other nodes can notice. None means unchanged.

    Attributes:
        follows: The leader that the node began to follow.
        truncated: The first and last index of the entries that the node removed from its log.
        commit: The new commit index.
    """

    role: RoleChange | None = None
    follows: NodeId | None = None
    votes: tuple[VoteCast, ...] = ()
    truncated: tuple[int, int] | None = None
    commit: int | None = None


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

    OLDER_TERM = "older_term"  # the entry can commit only together with one of the current term (§5.4.2)
    ACKS_PENDING = "acks_pending"  # the leader has not received enough acknowledgements yet
    NOT_LEADER = "not_leader"


class Rejection(StrEnum):
    """Why a follower rejected an AppendEntries message."""

    STALE_TERM = "stale_term"
    MISSING_ENTRY = "missing_entry"
    CONFLICT = "conflict"


class NodeStatus(Claim, frozen=True):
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


class NonVoter(Claim, frozen=True):
    """`node` does not vote. Its `role` is "learner", or "observer" if it is not in the Raft configuration at all."""

    node: NodeId
    role: str


class PeerSilent(Claim, frozen=True):
    """`node` received `message` from `peer`, then no further Raft message for `silent_us`, up to step `until`.

    `losses` are the messages between the two nodes, in both directions, that were lost. `pending` are the ids of the
    others that had not arrived by then.
    """

    node: NodeId
    peer: NodeId
    message: int
    until: int
    silent_us: Micros
    losses: tuple[Losses, ...]
    pending: tuple[int, ...]

    @property
    def selected_message(self) -> int:
        return self.message


class VoteReceived(Claim, frozen=True):
    """A candidate received a granted vote. `duplicate_of` is the id of an earlier vote from that voter, if any."""

    message: MessageSummary
    duplicate_of: int | None

    @property
    def selected_message(self) -> int:
        return self.message.id


class VoteRejected(Claim, frozen=True):
    """`node` rejected the vote request `message`. `cause` is the rule that applied, or None if it was not traced."""

    node: NodeId
    candidate: NodeId
    term: int
    pre: bool
    message: int
    cause: VoteReason | None

    @property
    def selected_message(self) -> int:
        return self.message


class TimerReset(Claim, frozen=True):
    """The input `cause` reset the election timer, which then ran for `waited_us` and expired at `expired_step`."""

    cause: Handled
    expired_step: int
    waited_us: Micros

    @property
    def selected_message(self) -> int:
        return self.cause.selected_message


class TimerExpiredBefore(Claim, frozen=True):
    """The election timer of `node` had already expired `count` times in a row before it expired at step `until`.

    This step is the earliest of those expiries.
    """

    node: NodeId
    count: int
    until: int


class _EntryClaim(Claim, frozen=True):
    """A claim about the entry at `index` in the log of `node`. `term` is 0 if the trace does not show it."""

    node: NodeId
    index: int
    term: int


class EntryCommitted(_EntryClaim, frozen=True):
    """The leader `node` committed the entry. `quorum` shows which voters had synced the entry by this step."""

    quorum: Quorum | None  # None: the trace does not show the configuration or the entry's term


class CommitLearned(_EntryClaim, frozen=True):
    """`node` learned from `source` that the entry is committed. `leader` sent the message, if there was one."""

    source: EntrySource
    leader: NodeId | None


class CommitNotTraced(_EntryClaim, frozen=True):
    """The entry was already committed at `node` when its trace began or resumed. `cause` explains the gap."""

    cause: GapCause


class EntryNotCommitted(_EntryClaim, frozen=True):
    """`node` holds the entry, but its commit index is only `commit`. `quorum` counts the voters that synced it."""

    commit: int
    quorum: Quorum | None
    obstacle: Obstacle | None  # set if the quorum is reached


class EntryRemoved(_EntryClaim, frozen=True):
    """The entry left the log of `node`. `quorum` counts the voters that had ever synced it before this step."""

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

    @property
    def selected_message(self) -> int:
        return self.message


class EntryRejected(_EntryClaim, frozen=True):
    """`node` rejected `message`, an AppendEntries that carried the entry.

    `prev_index` is the message's prevLogIndex: the index just before the entries that it carried.
    """

    message: int
    rejection: Rejection
    prev_index: int

    @property
    def selected_message(self) -> int:
        return self.message


class EntryLost(_EntryClaim, frozen=True):
    """Messages that carried the entry to `node` were lost, the first at this step."""

    losses: Losses

    @property
    def selected_message(self) -> int:
        return self.losses.messages[0]
