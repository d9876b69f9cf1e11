"""Raft RPC messages (figure 2 of the paper), log entries and persistent state.

Every request and response carries a term, so that a node with a stale term finds out. The sender's identity comes from
the authenticated connection, never from the message. All types are plain data without reference cycles, so they opt
out of garbage collector tracking (`gc=False`).
"""

from enum import IntEnum

import msgspec

from cluster.core.raft.membership import Membership
from cluster.core.types import NodeId


class EntryKind(IntEnum):
    NOOP = 0  # a new leader's first entry; committing it establishes the commit index (§8)
    COMMAND = 1
    CONFIG = 2  # an encoded `Membership`, which takes effect as soon as it is appended


class Entry(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A log entry. Its index is implicit: the first entry of an `AppendEntries` has index `prev_index + 1`."""

    term: int
    kind: int
    data: bytes


class RequestVote(msgspec.Struct, frozen=True, array_like=True, tag="rv", gc=False):
    """A request for a vote in `term`.

    Attributes:
        pre: Marks a PreVote, which changes no term or vote on either node (thesis §9.6).
        transfer: The leader requested this election, so voters ignore its lease (thesis §4.2.3).
    """

    term: int
    last_index: int
    last_term: int
    pre: bool = False
    transfer: bool = False


class RequestVoteResponse(msgspec.Struct, frozen=True, array_like=True, tag="v", gc=False):
    """The response to `RequestVote`.

    Attributes:
        term: The requested term if the vote is granted, otherwise the voter's own term.
        reason: Why the vote was granted or denied, for diagnostics. The `wire_text` module defines the strings.
    """

    term: int
    granted: bool
    pre: bool = False
    reason: str = ""


class AppendEntries(msgspec.Struct, frozen=True, array_like=True, tag="ae", gc=False):
    """Replicates the entries that follow `prev_index`. Without entries, it is a heartbeat.

    `seq` numbers a leader's broadcasts within its term. A response with `seq >= n` proves that the follower still
    recognized the leader after broadcast `n` was sent. ReadIndex and the leader lease rely on this.
    """

    term: int
    prev_index: int
    prev_term: int
    entries: tuple[Entry, ...]
    commit: int
    seq: int


class AppendEntriesResponse(msgspec.Struct, frozen=True, array_like=True, tag="ar", gc=False):
    """The response to `AppendEntries`, and to the last chunk of a snapshot.

    Attributes:
        match_index: If accepted, the follower's log is durable up to this index. If rejected, the request's
            `prev_index`, which lets the leader recognize stale rejections.
        hint_index: If rejected, the follower's first index of the conflicting term, or its last index + 1 if its log
            is too short (§5.3).
        hint_term: If rejected, the conflicting term, or 0 if the log is too short.
    """

    term: int
    accepted: bool
    match_index: int
    hint_index: int
    hint_term: int
    seq: int


class InstallSnapshot(msgspec.Struct, frozen=True, array_like=True, tag="is", gc=False):
    """A chunk of the snapshot that ends at (`index`, `last_term`), starting at byte `offset` of `total` (§7).

    A follower accepts only the next chunk in sequence. A message without `data` is a heartbeat, which asks how many
    bytes the follower has received.
    """

    term: int
    index: int
    last_term: int
    membership: Membership
    total: int
    offset: int
    data: bytes
    seq: int


class InstallSnapshotResponse(msgspec.Struct, frozen=True, array_like=True, tag="ir", gc=False):
    """Reports that the follower has received `offset` bytes of snapshot `index`.

    The last chunk is acknowledged by `AppendEntriesResponse` instead, once the snapshot is durable.
    """

    term: int
    index: int
    offset: int
    seq: int


class TimeoutNow(msgspec.Struct, frozen=True, array_like=True, tag="tn", gc=False):
    """Instructs the target of a leadership transfer to start an election immediately (thesis §3.10)."""

    term: int


RaftMessage = (
    RequestVote
    | RequestVoteResponse
    | AppendEntries
    | AppendEntriesResponse
    | InstallSnapshot
    | InstallSnapshotResponse
    | TimeoutNow
)


class HardState(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The current term and vote. They are stored in one atomic record and must be durable before any response."""

    term: int = 0
    vote: NodeId | None = None


class Snapshot(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The state machine and membership as of the entry (`index`, `term`). It replaces the log up to that entry."""

    index: int
    term: int
    membership: Membership
    data: bytes
