"""The inputs of `Raft.step`, and the `Ready` that it returns.

The caller processes a `Ready` in this order:

1. Start writing `persist`.
2. Send `sends`. They need not wait for the write: Raft holds back dependent messages until it receives `Persisted`.
3. Restore the state machine from `snapshot_to_restore`.
4. Apply `committed`.
5. Serve `reads`.

`events` are for telemetry.

Saved runs store the field names of the events and of `Received`, `Persisted` and `ProcessResumed`. A renamed field must
therefore keep its old serialized name, with `field(name=...)`. The field names of those three inputs are also part of
the hash that identifies a simulated run.

No type here has reference cycles, so all opt out of garbage collector tracking.
"""

from collections.abc import Sequence

import msgspec

from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import Entry, HardState, RaftMessage, Snapshot
from cluster.core.raft.reasons import RoleReason, VoteReason
from cluster.core.types import Micros, NodeId, Role

# ---- inputs ----------------------------------------------------------------------------------------------------------


class Tick(msgspec.Struct, frozen=True, gc=False):
    """Fires due timers. Pass it in when `Raft.deadline()` is reached; it is harmless at any other time."""


class Received(msgspec.Struct, frozen=True, gc=False):
    """A message from an authenticated peer."""

    sender: NodeId
    message: RaftMessage


class Persisted(msgspec.Struct, frozen=True, gc=False):
    """Reports that the `Persist` with this token, and every earlier one, is durable."""

    token: int


class Propose(msgspec.Struct, frozen=True, gc=False):
    """Proposes a batch of commands. The result is in `Ready.accepted` or `Ready.rejection`."""

    batch: tuple[bytes, ...]


class ReadIndex(msgspec.Struct, frozen=True, gc=False):
    """Requests a linearizable read. The result is a `ReadReady` or `ReadRejected` with the same `context`.

    With `lease`, a leader whose lease is valid responds immediately, relying on its clock instead of a quorum.
    """

    context: int
    lease: bool = False


class TransferLeadership(msgspec.Struct, frozen=True, gc=False):
    """Requests a leadership transfer to `target`."""

    target: NodeId


class ExpireElectionTimer(msgspec.Struct, frozen=True, gc=False):
    """Makes the election timer expire now."""


class ChangeMembership(msgspec.Struct, frozen=True, gc=False):
    """Requests a membership change.

    The result is in `Ready.accepted` (the index and term of the first configuration entry) or `Ready.rejection`.
    """

    add: tuple[NodeId, ...] = ()  # nodes that become voters
    remove: tuple[NodeId, ...] = ()  # voters or learners that leave the cluster
    add_learners: tuple[NodeId, ...] = ()  # new nodes or voters that become learners, which do not vote


class ProcessResumed(msgspec.Struct, frozen=True, gc=False):
    """Reports that this process was paused for `gap_us`, so that timers restart instead of firing."""

    gap_us: Micros


class Compact(msgspec.Struct, frozen=True, gc=False):
    """Supplies a snapshot of the state machine as of the applied entry `index`, so that the log can be compacted."""

    index: int
    data: bytes


RaftInput = (
    Tick
    | Received
    | Persisted
    | Propose
    | ReadIndex
    | TransferLeadership
    | ExpireElectionTimer
    | ChangeMembership
    | ProcessResumed
    | Compact
)


# ---- outputs ---------------------------------------------------------------------------------------------------------


class Persist(msgspec.Struct, frozen=True, gc=False):
    """A disk write: store `hard_state` and `snapshot`, truncate the log, then append `entries`.

    Attributes:
        token: The value to pass back in `Persisted`.
        truncate_from: The first index to delete, if any.
        first_index: The log index of `entries[0]`.
        is_leader_snapshot: The snapshot came from the leader. Discard the log and start a new one after the snapshot.
        keep_from: With a snapshot, the first index that the log on disk must retain.
        commit: The commit index, or 0 if unknown. Raft does not need it after a restart. It is stored so that a check
            can later verify that the committed entries still exist.
    """

    token: int
    hard_state: HardState | None
    truncate_from: int | None
    first_index: int
    entries: tuple[Entry, ...]
    snapshot: Snapshot | None = None
    is_leader_snapshot: bool = False
    keep_from: int = 0
    commit: int = 0


class ReadReady(msgspec.Struct, frozen=True, gc=False):
    """Allows the read with this `context` to be served once `index` is applied."""

    context: int
    index: int


class ReadRejected(msgspec.Struct, frozen=True, gc=False):
    """Rejects the read with this `context`, because this node is not the leader."""

    context: int
    reason: str


# ---- events ----------------------------------------------------------------------------------------------------------


class RoleChanged(msgspec.Struct, frozen=True, gc=False):
    """A new role, term or leader. `cause_text` describes `cause` for display."""

    role: Role
    term: int
    leader: NodeId | None
    cause_text: str = msgspec.field(name="why")
    cause: RoleReason | None = None


class VoteDecided(msgspec.Struct, frozen=True, gc=False):
    """A vote that this node granted or rejected. `cause_text` describes `cause` for display."""

    candidate: NodeId
    term: int
    is_pre_vote: bool = msgspec.field(name="pre")
    granted: bool
    cause_text: str = msgspec.field(name="reason")
    cause: VoteReason | None = None


class VoteResponseReceived(msgspec.Struct, frozen=True, gc=False):
    voter: NodeId
    term: int
    is_pre_vote: bool = msgspec.field(name="pre")
    granted: bool
    cause_text: str = msgspec.field(name="reason")


class Truncated(msgspec.Struct, frozen=True, gc=False):
    """The uncommitted entries from `from_index` to `to_index` were overwritten by a newer leader."""

    from_index: int
    to_index: int
    term: int


class StorageStalled(msgspec.Struct, frozen=True, gc=False):
    """The leader is stepping down because a disk write has been pending for `pending_for_us`."""

    pending_for_us: Micros = msgspec.field(name="since_us")


class SnapshotTaken(msgspec.Struct, frozen=True, gc=False):
    """The node took a snapshot up to `index`. Its log starts at `first_index` after compaction."""

    index: int
    term: int
    size_bytes: int
    first_index: int


class SnapshotInstalled(msgspec.Struct, frozen=True, gc=False):
    """The node installed a snapshot from `leader`, which had already compacted the entries that the node lacked."""

    index: int
    term: int
    size_bytes: int
    leader: NodeId


class MembershipChanged(msgspec.Struct, frozen=True, gc=False):
    """A leader reports that the configuration at `index` is in effect, and whether it is committed."""

    index: int
    term: int
    membership: Membership
    committed: bool


RaftEvent = (
    RoleChanged
    | VoteDecided
    | VoteResponseReceived
    | Truncated
    | StorageStalled
    | SnapshotTaken
    | SnapshotInstalled
    | MembershipChanged
)


class Ready(msgspec.Struct, gc=False):
    """The work that results from one step. Empty fields require no action."""

    persist: Persist | None = None
    sends: list[tuple[NodeId, RaftMessage]] = msgspec.field(default_factory=list)
    snapshot_to_restore: Snapshot | None = None  # received from the leader
    committed_first: int = 0  # the index of `committed[0]`
    committed: Sequence[Entry] = ()
    leader_commit: int = 0  # the new commit index, if this node advanced it as the leader
    accepted: tuple[int, int] | None = None  # (first index, term) of an accepted proposal
    rejection: str = ""  # the reason why a proposal was rejected
    reads: list[ReadReady | ReadRejected] = msgspec.field(default_factory=list)
    events: list[RaftEvent] = msgspec.field(default_factory=list)
