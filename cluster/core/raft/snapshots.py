"""Log compaction, and installation of a snapshot received from the leader (§7, thesis chapter 5).

Invariants:
- A snapshot covers only committed and applied entries.
- Compaction retains `snapshot_trailing` entries before the snapshot's end for slightly lagging followers.
- A follower acknowledges a snapshot once it is durable. A partially received snapshot has no effect.
- Installing a snapshot never lowers the commit index.
"""

from __future__ import annotations

from cluster.core.errors import InvariantViolation
from cluster.core.raft.in_flight import IncomingSnapshot
from cluster.core.raft.membership import ConfigurationHistory
from cluster.core.raft.messages import AppendEntriesResponse, InstallSnapshot, InstallSnapshotResponse, Snapshot
from cluster.core.raft.ready import Compact, SnapshotInstalled, SnapshotTaken
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import record_leader_contact
from cluster.core.types import SNAPSHOT_BYTES_MAX, Micros, NodeId


def on_compact(s: RaftState, input: Compact, now: Micros) -> None:
    """Store a snapshot of the local state machine, and compact the log that it covers."""
    index = input.index
    if not (s.snapshot.index if s.snapshot else 0) < index <= min(s.applied, s.commit):
        raise InvariantViolation(
            "a snapshot covers what is applied",
            f"invalid snapshot index {index} (commit index {s.commit}, applied index {s.applied})",
        )
    s.snapshot = s.unsaved_snapshot = Snapshot(index, s.log.term_at(index), s.history.at(index), input.data)
    s.log.compact(index - s.policy.snapshot_trailing)
    s.history.compact(index)
    s.ready.events.append(SnapshotTaken(index, s.snapshot.term, len(input.data), s.log.first_index))


def on_install_snapshot(s: RaftState, leader: NodeId, message: InstallSnapshot, now: Micros) -> None:
    """Handle a snapshot chunk or a progress request from the leader, and install the snapshot once it is complete."""
    record_leader_contact(s, leader, now)
    if message.index > s.commit and s.log.matches(message.index, message.last_term):
        s.commit = message.index  # by log matching, the local log already has all of these committed entries
    if message.index <= s.commit:
        s.incoming = None
        durable_commit = min(s.commit, s.storage.durable_index)
        s.send(leader, AppendEntriesResponse(s.term, True, durable_commit, 0, 0, message.seq), durable_commit)
        return
    incoming = _receive_buffer(s, message)
    if message.data and message.offset == len(incoming.data):
        incoming.data += message.data
    if len(incoming.data) < message.total:
        s.send(leader, InstallSnapshotResponse(s.term, message.index, len(incoming.data), message.seq))
        return
    _install_snapshot(s, leader, message, bytes(incoming.data))
    s.send(leader, AppendEntriesResponse(s.term, True, message.index, 0, 0, message.seq), message.index)


def _receive_buffer(s: RaftState, message: InstallSnapshot) -> IncomingSnapshot:
    """Return the receive buffer for this snapshot, discarding the buffer of any other snapshot."""
    if message.total > SNAPSHOT_BYTES_MAX:
        raise InvariantViolation(
            "snapshots are bounded", f"snapshot of {message.total} bytes exceeds {SNAPSHOT_BYTES_MAX}"
        )
    incoming = s.incoming
    if incoming is None or (incoming.index, incoming.term) != (message.index, message.last_term):
        incoming = s.incoming = IncomingSnapshot(message.index, message.last_term, bytearray())
    return incoming


def _install_snapshot(s: RaftState, leader: NodeId, message: InstallSnapshot, data: bytes) -> None:
    """Replace the log and the state machine with a fully received snapshot."""
    index = message.index
    term = message.last_term
    snapshot = Snapshot(index, term, message.membership, data)
    s.storage.record_truncation(s.commit + 1)
    s.log.reset(index, term)
    s.history = ConfigurationHistory(index, snapshot.membership)
    s.use_configuration(snapshot.membership)
    s.incoming = None
    s.truncated_from = None
    s.unsaved_from = None
    s.snapshot = s.unsaved_snapshot = s.ready.snapshot = snapshot
    s.commit = s.applied = index
    s.ready.events.append(SnapshotInstalled(index, term, len(data), leader))
