"""The leader's side of InstallSnapshot (§7): polls a follower's progress and sends chunks as responses arrive.

Invariants:
- Chunks are sent only after a response, so an unresponsive follower costs only heartbeats.
- At most `SNAPSHOT_CHUNKS_MAX` chunks are in flight. A lost chunk is resent after the next heartbeat response.
"""

from __future__ import annotations

from cluster.core.raft.in_flight import SnapshotStream
from cluster.core.raft.messages import InstallSnapshot
from cluster.core.raft.state import RaftState
from cluster.core.types import NodeId


def request_snapshot_progress(s: RaftState, peer: NodeId, stream: SnapshotStream) -> None:
    """Send an empty `InstallSnapshot`, which serves as a heartbeat and requests the follower's offset."""
    stream.record_heartbeat(s.seq)
    s.send(peer, _install_message(s, stream, stream.sent, b""))


def send_snapshot_chunks(s: RaftState, peer: NodeId, stream: SnapshotStream) -> None:
    """Send as many chunks as the flow control window allows."""
    while (chunk := stream.next_chunk()) is not None:
        s.send(peer, _install_message(s, stream, *chunk))


def _install_message(s: RaftState, stream: SnapshotStream, offset: int, data: bytes) -> InstallSnapshot:
    snapshot = stream.snapshot
    return InstallSnapshot(
        s.term, snapshot.index, snapshot.term, snapshot.membership, len(snapshot.data), offset, data, s.seq
    )
