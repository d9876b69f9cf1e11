"""Records of Raft operations in progress: disk writes, held messages, reads, snapshot transfers, leadership transfers.

`WriteTracker`, `ReadIndexQueue`, `Progress` and `RaftState` own and interpret these records.

A message that depends on a log entry waits in two stages. During a Raft step it is a `DeferredMessage`, which names the
entry's index. If that index is not durable when the step ends, it becomes a `HeldMessage`, which names the disk write.
"""

from __future__ import annotations

import msgspec

from cluster.core.raft.messages import RaftMessage, Snapshot
from cluster.core.types import SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNKS_MAX, Micros, NodeId


class PendingWrite(msgspec.Struct, gc=False):
    """A disk write (`Persist`) in flight.

    Attributes:
        token: The number that identifies the write.
        submitted_at_us: The time at which the write was submitted.
        last_index: The log index up to which the log is durable once the write completes.
    """

    token: int
    submitted_at_us: Micros
    last_index: int


class HeldMessage(msgspec.Struct, frozen=True, gc=False):
    """A message that is held back until the disk write with this `token` is durable."""

    token: int
    to: NodeId
    message: RaftMessage


class DeferredMessage(msgspec.Struct, frozen=True, gc=False):
    """A message that must not be sent until the log is durable up to index `required_index`."""

    to: NodeId
    message: RaftMessage
    required_index: int


class ReadRound(msgspec.Struct, frozen=True, gc=False):
    """A batch of reads that is confirmed once a quorum acknowledges the leader's heartbeat broadcast number `seq`.

    `index` is the commit index at the time of the broadcast, and `contexts` identifies the reads.
    """

    seq: int
    index: int
    contexts: tuple[int, ...]


class SnapshotStream(msgspec.Struct):
    """A leader's transfer of a snapshot to one follower.

    Attributes:
        sent_bytes: The offset of the next chunk to send.
        acked_bytes: The number of bytes that the follower has acknowledged.
        heartbeat_seq: The sequence number of the latest heartbeat.
        sent_bytes_at_heartbeat: The value of `sent_bytes` at that heartbeat. If the follower's response reports a
            lower offset, a chunk was lost.
    """

    snapshot: Snapshot
    sent_bytes: int = 0
    acked_bytes: int = 0
    heartbeat_seq: int = 0
    sent_bytes_at_heartbeat: int = 0

    def record_heartbeat(self, seq: int) -> None:
        """Record that heartbeat `seq` requested the follower's offset."""
        self.heartbeat_seq = seq
        self.sent_bytes_at_heartbeat = self.sent_bytes

    def record_response(self, acked_bytes: int, seq: int) -> None:
        """Record the follower's offset from its response to heartbeat `seq`. Rewind to it if a chunk was lost."""
        self.acked_bytes = acked_bytes
        if acked_bytes > self.sent_bytes or (seq >= self.heartbeat_seq and acked_bytes < self.sent_bytes_at_heartbeat):
            self.sent_bytes = acked_bytes

    def next_chunk(self) -> tuple[int, bytes] | None:
        """Return the next chunk as (offset, data), or None if all are sent or too many are unacknowledged."""
        data = self.snapshot.data
        if (
            self.sent_bytes >= len(data)
            or self.sent_bytes - self.acked_bytes >= SNAPSHOT_CHUNKS_MAX * SNAPSHOT_CHUNK_BYTES
        ):
            return None
        offset = self.sent_bytes
        chunk = data[offset : offset + SNAPSHOT_CHUNK_BYTES]
        self.sent_bytes += len(chunk)
        return offset, chunk


class IncomingSnapshot(msgspec.Struct):
    """A snapshot that a follower is receiving. `data` holds the bytes received so far."""

    index: int
    term: int
    data: bytearray


class LeadershipTransfer(msgspec.Struct):
    """A leadership transfer in progress (thesis §3.10).

    Attributes:
        deadline_us: The time at which the leader aborts the transfer.
        timeout_now_sent: Whether `TimeoutNow` has been sent to the target.
    """

    target: NodeId
    deadline_us: Micros
    timeout_now_sent: bool = False
