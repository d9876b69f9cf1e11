"""Log compaction, and installation of a snapshot received from the leader (Raft paper §7, thesis chapter 5).

Invariants:
- A snapshot covers only committed and applied entries.
- Compaction keeps the last few entries that the snapshot covers (the `snapshot_trailing` setting), so that a slightly
  lagging follower can catch up from the log.
- A follower acknowledges a snapshot once it is durable. A partially received snapshot has no effect.
- Installing a snapshot never lowers the commit index.
"""

from cluster.core.errors import InvariantViolation
from cluster.core.raft.in_flight import IncomingSnapshot
from cluster.core.raft.membership import ConfigurationHistory
from cluster.core.raft.messages import AppendEntriesResponse, InstallSnapshot, InstallSnapshotResponse, Snapshot
from cluster.core.raft.ready import Compact, SnapshotInstalled, SnapshotTaken
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import record_leader_contact
from cluster.core.types import SNAPSHOT_BYTES_MAX, Micros, NodeId


def on_compact(state: RaftState, input: Compact, now: Micros) -> None:
    """Store a snapshot of the local state machine, and compact the log that it covers."""
    index = input.index
    if not (state.snapshot.index if state.snapshot else 0) < index <= min(state.applied, state.commit):
        raise InvariantViolation(
            "a snapshot covers what is applied",
            f"invalid snapshot index {index} (commit index {state.commit}, applied index {state.applied})",
        )
    state.snapshot = state.unsaved_snapshot = Snapshot(
        index, state.log.term_at(index), state.history.at(index), input.data
    )
    state.log.compact(index - state.policy.snapshot_trailing)
    state.history.compact(index)
    state.ready.events.append(SnapshotTaken(index, state.snapshot.term, len(input.data), state.log.first_index))


def on_install_snapshot(state: RaftState, leader: NodeId, message: InstallSnapshot, now: Micros) -> None:
    """Buffer a snapshot chunk from the leader, and install the snapshot once it is complete.

    A message without data only asks how many bytes this follower has received.
    """
    record_leader_contact(state, leader, now)
    if message.index > state.commit and state.log.matches(message.index, message.last_term):
        state.commit = message.index  # by log matching, the local log already has all of these committed entries
    if message.index <= state.commit:
        state.incoming = None
        durable_commit = min(state.commit, state.storage.durable_index)
        state.send(leader, AppendEntriesResponse(state.term, True, durable_commit, 0, 0, message.seq), durable_commit)
        return
    incoming = _receive_buffer(state, message)
    if message.data and message.offset == len(incoming.data):
        incoming.data += message.data
    if len(incoming.data) < message.total:
        state.send(leader, InstallSnapshotResponse(state.term, message.index, len(incoming.data), message.seq))
        return
    _install_snapshot(state, leader, message, bytes(incoming.data))
    state.send(leader, AppendEntriesResponse(state.term, True, message.index, 0, 0, message.seq), message.index)


def _receive_buffer(state: RaftState, message: InstallSnapshot) -> IncomingSnapshot:
    """Return the receive buffer for this snapshot, discarding the buffer of any other snapshot."""
    if message.total > SNAPSHOT_BYTES_MAX:
        raise InvariantViolation(
            "snapshots are bounded", f"snapshot of {message.total} bytes exceeds {SNAPSHOT_BYTES_MAX}"
        )
    incoming = state.incoming
    if incoming is None or (incoming.index, incoming.term) != (message.index, message.last_term):
        incoming = state.incoming = IncomingSnapshot(message.index, message.last_term, bytearray())
    return incoming


def _install_snapshot(state: RaftState, leader: NodeId, message: InstallSnapshot, data: bytes) -> None:
    """Replace the log and the state machine with a fully received snapshot."""
    index = message.index
    term = message.last_term
    snapshot = Snapshot(index, term, message.membership, data)
    state.storage.record_truncation(state.commit + 1)
    state.log.reset(index, term)
    state.history = ConfigurationHistory(index, snapshot.membership)
    state.use_configuration(snapshot.membership)
    state.incoming = None
    state.truncated_from = None
    state.unsaved_from = None
    state.snapshot = state.unsaved_snapshot = state.ready.snapshot_to_restore = snapshot
    state.commit = state.applied = index
    state.ready.events.append(SnapshotInstalled(index, term, len(data), leader))
