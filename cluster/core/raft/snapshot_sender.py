"""The leader's side of InstallSnapshot (§7): polls a follower's progress and sends chunks as responses arrive.

Invariants:
- Chunks are sent only after a response, so an unresponsive follower costs only heartbeats.
- At most `SNAPSHOT_CHUNKS_MAX` chunks are in flight. A lost chunk is resent after the next heartbeat response.
"""

from cluster.core.raft.in_flight import SnapshotStream
from cluster.core.raft.messages import InstallSnapshot
from cluster.core.raft.state import RaftState
from cluster.core.types import NodeId


def request_snapshot_progress(state: RaftState, peer: NodeId, stream: SnapshotStream) -> None:
    """Send an empty `InstallSnapshot`, which serves as a heartbeat and requests the follower's offset."""
    stream.record_heartbeat(state.seq)
    state.send(peer, _build_install_snapshot(state, stream, stream.sent_bytes, b""))


def send_snapshot_chunks(state: RaftState, peer: NodeId, stream: SnapshotStream) -> None:
    """Send as many chunks as the flow control window allows."""
    while (chunk := stream.next_chunk()) is not None:
        state.send(peer, _build_install_snapshot(state, stream, *chunk))


def _build_install_snapshot(state: RaftState, stream: SnapshotStream, offset: int, data: bytes) -> InstallSnapshot:
    snapshot = stream.snapshot
    return InstallSnapshot(
        state.term, snapshot.index, snapshot.term, snapshot.membership, len(snapshot.data), offset, data, state.seq
    )
