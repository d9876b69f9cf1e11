"""Data types for the work that a Raft node has started but not yet finished.

- Disk writes: a `PendingWrite`, and the `DeferredMessage` and `HeldMessage` that wait for it. For example, a follower's
  acknowledgement must wait until the acknowledged entries are on disk.
- Reads: a `ReadRound` waits for a quorum to confirm that this node is still the leader.
- Snapshot transfers: a `SnapshotStream` on the leader, and an `IncomingSnapshot` on the follower.
- Leadership transfers: a `LeadershipTransfer`.
"""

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
    """A message that must not be sent until the log is durable up to `required_index`.

    It exists only during one call of `Raft.step`. At the end of the call, the disk write that covers the index is
    known, and the message is either sent or becomes a `HeldMessage`.
    """

    to: NodeId
    message: RaftMessage
    required_index: int


class ReadRound(msgspec.Struct, frozen=True, gc=False):
    """A batch of reads that waits for a quorum to acknowledge one heartbeat of the leader.

    Attributes:
        seq: The heartbeat's sequence number.
        index: The commit index when the heartbeat was sent.
        contexts: The IDs of the reads.
    """

    seq: int
    index: int
    contexts: tuple[int, ...]


class SnapshotStream(msgspec.Struct):
    """A leader's transfer of a snapshot to one follower, in chunks.

    To detect a lost chunk, each heartbeat asks the follower how many bytes it has received.

    Attributes:
        sent_bytes: The number of bytes sent, which is the offset of the next chunk.
        acked_bytes: The number of bytes that the follower has received.
        heartbeat_seq: The sequence number of the latest heartbeat.
        sent_bytes_at_heartbeat: `sent_bytes` when that heartbeat was sent. If the follower reports fewer bytes, a chunk
            was lost.
    """

    snapshot: Snapshot
    sent_bytes: int = 0
    acked_bytes: int = 0
    heartbeat_seq: int = 0
    sent_bytes_at_heartbeat: int = 0

    def record_heartbeat(self, seq: int) -> None:
        self.heartbeat_seq = seq
        self.sent_bytes_at_heartbeat = self.sent_bytes

    def record_response(self, acked_bytes: int, seq: int) -> None:
        """Record the follower's response to heartbeat `seq`. If a chunk was lost, resume sending at `acked_bytes`."""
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
    """A leadership transfer in progress (Ongaro's Raft thesis, §3.10).

    Attributes:
        deadline_us: The time at which the leader aborts the transfer.
        timeout_now_sent: Whether `TimeoutNow` has been sent to the target.
    """

    target: NodeId
    deadline_us: Micros
    timeout_now_sent: bool = False
