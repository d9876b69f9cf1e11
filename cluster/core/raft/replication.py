"""Log replication and commitment on leaders and followers (Raft paper §5.3, §5.4).

Each broadcast starts a *ReadIndex round*: the reads that were waiting are confirmed once a quorum acknowledges that
broadcast.

Invariants, unless an injected bug is enabled:
- A leader only appends to its log. A follower deletes entries only from the first one that conflicts with the leader.
- Only entries of the leader's current term are committed by counting replicas. Older entries are committed
  indirectly (§5.4.2, figure 8).
- A follower acknowledges only durable entries.
"""

from cluster.core.errors import InvariantViolation
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    Entry,
    EntryKind,
    InstallSnapshotResponse,
    TimeoutNow,
)
from cluster.core.raft.progress import Progress
from cluster.core.raft.ready import MembershipChanged, Truncated
from cluster.core.raft.reasons import RoleReason
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.snapshot_sender import request_snapshot_progress, send_snapshot_chunks
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import record_leader_contact
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import Micros, NodeId, Role

# ---- leader -------------------------------------------------------------------------------------------------------


def become_leader(state: RaftState, voters: tuple[NodeId, ...], now: Micros) -> None:
    """Initialize leader state, append a no-op entry to commit earlier entries (§5.4.2, §8), and send heartbeats."""
    assert state.vote == state.node, "a leader has voted for itself"
    # Also replicate to nodes whose removal is not committed yet.
    targets = [
        *state.peers,
        *(node for node in state.history.at(state.commit).members if node not in state.peers and node != state.node),
    ]
    state.progress = {}
    state.replicate_to(targets)
    state.change_pending = True
    state.seq = 0
    state.acks_received = 0
    state.confirm_seq = 1
    state.timeout_now_sent = False
    state.broadcast_times.clear()
    state.votes = {}
    state.transition(RoleReason(RoleEvent.ELECTION_WON, voters), leader=state.node)
    if not state.policy.commit_old_terms_by_counting:  # this injected bug also omits the no-op
        state.append((Entry(state.term, EntryKind.NOOP, b""),))
    state.noop_index = state.log.last_index
    state.ready.events.append(
        MembershipChanged(
            state.history.newest_index, state.term, state.config, state.commit >= state.history.newest_index
        )
    )
    broadcast(state, now)


def propose(state: RaftState, batch: tuple[bytes, ...], now: Micros) -> None:
    """Append and replicate a batch of commands, or reject the whole batch without appending anything."""
    if state.role is not Role.LEADER:
        state.ready.rejection = NOT_LEADER
    elif state.transfer is not None:
        state.ready.rejection = f"handing over to {state.transfer.target}"
    elif batch:
        term = state.term
        command = int(EntryKind.COMMAND)
        state.ready.accepted = (state.log.last_index + 1, term)
        state.append([Entry(term, command, data) for data in batch], has_no_config=True)
        replicate(state, now)


def broadcast(state: RaftState, now: Micros) -> None:
    """Send a heartbeat to every follower, with entries where flow control allows, and start a ReadIndex round."""
    assert state.role is Role.LEADER, "only a leader sends heartbeats"
    state.seq += 1
    state.heartbeat_due_us = now + state.policy.heartbeat_us
    state.broadcast_index = state.log.last_index
    state.broadcast_times.append((state.seq, now))
    if state.commit >= state.noop_index:
        state.reads.begin_round(state.seq, state.commit)
    message_cache: dict[tuple[int, bool], AppendEntries] = {}
    last_index = state.log.last_index
    for peer, progress in state.progress.items():
        # Send an empty message if there are no new entries, the window is full, or a probe is outstanding.
        if progress.next_index > last_index or not _send_entries(state, peer, progress, message_cache):
            if progress.stream is not None:
                request_snapshot_progress(state, peer, progress.stream)
            else:
                state.send(peer, _build_append_entries(state, progress.next_index, message_cache, empty=True))
    if not state.other_voters:
        state.ready.reads.extend(state.reads.confirm(state.seq))  # a single voter is its own majority


def replicate(state: RaftState, now: Micros) -> None:
    """Send new entries to each follower, as far as flow control allows.

    If reads are waiting for a new ReadIndex round, call `broadcast` instead, which also sends the entries.
    Followers that need the same entries share one message object.
    """
    if state.reads.wants_broadcast():
        broadcast(state, now)
        return
    message_cache: dict[tuple[int, bool], AppendEntries] = {}
    for peer, progress in state.progress.items():
        _send_entries(state, peer, progress, message_cache)


def notify_removed(state: RaftState) -> bool:
    """Notify removed nodes that their removal is committed, then stop replicating to them.

    The leader keeps replicating to a removed node until that node has stored the configuration that removes it, or has
    stopped responding. Return True once no removed node is left to notify.
    """
    leaving = [peer for peer in state.progress if peer not in state.peers]
    for peer in leaving:
        progress = state.progress[peer]
        can_notify = progress.match_index >= state.history.newest_index and progress.next_index >= state.log.first_index
        if can_notify:
            state.send(peer, _build_append_entries(state, progress.next_index, {}, empty=True))
        if can_notify or state.now - progress.acked_us >= state.policy.election_max_us:
            del state.progress[peer]
    return all(peer in state.peers for peer in state.progress)


def _send_entries(
    state: RaftState, peer: NodeId, progress: Progress, message_cache: dict[tuple[int, bool], AppendEntries]
) -> bool:
    """Send the entries that `peer` lacks, within its flow control window. Return whether any were sent."""
    sent = False
    if progress.next_index < state.log.first_index and progress.stream is None:
        assert state.snapshot is not None, "a log is only compacted behind a snapshot"
        progress.start_snapshot(state.snapshot)
    while progress.next_index <= state.log.last_index and progress.may_send():
        message = _build_append_entries(state, progress.next_index, message_cache, empty=False)
        state.send(peer, message)
        progress.record_sent(message.prev_index + len(message.entries))
        sent = True
    return sent


def _build_append_entries(
    state: RaftState, next_index: int, message_cache: dict[tuple[int, bool], AppendEntries], *, empty: bool
) -> AppendEntries:
    message = message_cache.get((next_index, empty))
    if message is None:
        prev = next_index - 1
        entries = () if empty else state.log.next_batch(next_index, state.policy.batch_max)
        message = AppendEntries(state.term, prev, state.log.term_at(prev), entries, state.commit, state.seq)
        message_cache[next_index, empty] = message
    return message


def on_install_snapshot_response(
    state: RaftState, follower: NodeId, message: InstallSnapshotResponse, now: Micros
) -> None:
    """Record a follower's snapshot progress and send the next chunks."""
    progress = state.progress.get(follower)
    if state.role is not Role.LEADER or progress is None:
        return
    progress.record_response(message.seq, now)
    if progress.stream is not None and progress.stream.snapshot.index == message.index:
        progress.stream.record_response(message.offset, message.seq)
        send_snapshot_chunks(state, follower, progress.stream)
    if state.reads.has_open_round:
        confirm_reads(state, now)


def on_append_entries_response(state: RaftState, follower: NodeId, message: AppendEntriesResponse, now: Micros) -> None:
    """Update a follower's progress from its response, then advance commitment, reads and any leadership transfer."""
    progress = state.progress.get(follower)
    if progress is None or state.role is not Role.LEADER:
        return
    if state.policy.credit_acks_to_wrong_follower:
        progress = state.progress[_wrong_follower(state, follower)]
    if message.accepted:
        advanced = progress.record_accepted(message.match_index)
        progress.record_response(message.seq, now)
        if advanced and message.match_index > state.commit:
            advance_commit(state, now)
        progress = state.progress[follower]
        if progress.next_index <= state.log.last_index:
            _send_entries(state, follower, progress, {})
    else:
        if progress.record_rejected(message.match_index, next_probe_index(state, message), message.seq):
            _send_entries(state, follower, progress, {})
        progress.record_response(message.seq, now)
    if state.reads.has_open_round:
        confirm_reads(state, now)
    if state.transfer is not None:
        advance_transfer(state)


def _wrong_follower(state: RaftState, follower: NodeId) -> NodeId:
    """Pick a follower round-robin instead of the real sender (the injected bug `credit_acks_to_wrong_follower`)."""
    state.acks_received += 1
    return state.peers[state.acks_received % len(state.peers)] if state.peers else follower


def next_probe_index(state: RaftState, message: AppendEntriesResponse) -> int:
    """Return the next index to probe after a rejection, skipping the whole conflicting term (§5.3)."""
    last_of_term = state.log.last_of_term(message.hint_term) if message.hint_term else 0
    return last_of_term + 1 if last_of_term else message.hint_index


def advance_commit(state: RaftState, now: Micros) -> None:
    """Commit up to the highest index that a quorum has stored, if that entry is from the current term."""
    index = state.quorum_index()
    if index <= state.commit:
        return
    # §5.4.2: an entry from an earlier term can be overwritten even when a majority has stored it (figure 8).
    if state.log.term_at(index) == state.term or state.policy.commit_old_terms_by_counting:
        commit_to(state, index)
        if state.reads.wants_broadcast() and index >= state.noop_index:
            broadcast(state, now)


def commit_to(state: RaftState, index: int) -> None:
    """Advance the commit index to `index`. On a leader, report the commit and any configuration that it commits."""
    if not state.commit <= index <= state.log.last_index:
        raise InvariantViolation(
            "commit stays in the log",
            f"commit index would move from {state.commit} to {index}, but the log ends at {state.log.last_index}",
        )
    changed = state.commit < state.history.newest_index <= index
    state.commit = index
    if state.role is Role.LEADER:
        state.ready.leader_commit = index
        if changed:
            state.ready.events.append(
                MembershipChanged(state.history.newest_index, state.term, state.config, committed=True)
            )


def confirm_reads(state: RaftState, now: Micros) -> None:
    """Release the reads whose broadcast a quorum has acknowledged, and start a round for those still waiting."""
    confirmed = state.reads.confirm(state.quorum_seq())
    state.ready.reads.extend(confirmed)
    if confirmed and state.reads.wants_broadcast():
        broadcast(state, now)


def advance_transfer(state: RaftState) -> None:
    """Send `TimeoutNow` to the leadership transfer target once its log is up to date (thesis §3.10)."""
    transfer = state.transfer
    if transfer is None or transfer.timeout_now_sent:
        return
    progress = state.progress.get(transfer.target)
    if progress is None:
        state.transfer = None  # the target was removed from the cluster
    if progress is None or progress.match_index < state.log.last_index:
        return
    transfer.timeout_now_sent = state.timeout_now_sent = True
    state.send(transfer.target, TimeoutNow(state.term))


# ---- follower -----------------------------------------------------------------------------------------------------


def on_append_entries(state: RaftState, leader: NodeId, message: AppendEntries, now: Micros) -> None:
    """Handle entries or a heartbeat from the leader of the current term."""
    record_leader_contact(state, leader, now)
    prev_index = message.prev_index
    entries = message.entries
    log = state.log
    if prev_index != log.last_index or message.prev_term != log.last_term:  # usually it continues at the end of the log
        compacted = log.first_index - 1 - prev_index
        if compacted > 0:  # skip entries that are covered by the snapshot, and therefore committed
            prev_index = prev_index + compacted
            entries = entries[compacted:]
        elif not log.matches(prev_index, message.prev_term):
            if not state.policy.append_without_prev_check:
                reject_append(state, leader, message)
                return
            prev_index = min(prev_index, log.last_index)
    if entries:
        append_missing(state, prev_index, entries)
    matched = message.prev_index + len(message.entries)
    if message.commit > state.commit:
        commit = min(message.commit, matched, log.last_index)
        if commit > state.commit:
            commit_to(state, commit)
    # Acknowledge new entries once they are durable. Respond to a heartbeat immediately, with the durable index.
    if message.entries:
        required_index = 0 if state.policy.ack_before_fsync else min(matched, log.last_index)
        state.send(leader, AppendEntriesResponse(state.term, True, matched, 0, 0, message.seq), required_index)
    else:
        durable = state.storage.durable_index
        state.send(
            leader,
            AppendEntriesResponse(state.term, True, matched if matched < durable else durable, 0, 0, message.seq),
        )


def reject_append(state: RaftState, leader: NodeId, message: AppendEntries) -> None:
    """Reject a message that failed the consistency check, with a hint for the leader's next probe."""
    if message.prev_index <= state.commit:
        raise InvariantViolation(
            "leader completeness",
            f"committed entry {message.prev_index} has term {state.log.term_at(message.prev_index)} on this node, "
            f"but term {message.prev_term} in the log of leader {leader}",
        )
    hint_index, hint_term = state.log.conflict_hint(message.prev_index)
    state.send(leader, AppendEntriesResponse(state.term, False, message.prev_index, hint_index, hint_term, message.seq))


def append_missing(state: RaftState, prev_index: int, entries: tuple[Entry, ...]) -> None:
    """Append those of `entries` that the log lacks, truncating it first only if it conflicts with them."""
    skip = state.log.first_conflict(prev_index, entries)
    if skip == len(entries):
        return
    first_new = prev_index + 1 + skip
    if first_new <= state.log.last_index:
        truncate(state, first_new)
    state.append(entries[skip:] if skip else entries)


def truncate(state: RaftState, from_index: int) -> None:
    """Delete the uncommitted entries from `from_index` on, and revert any configuration among them."""
    if from_index <= state.commit:
        raise InvariantViolation(
            "committed entries stay", f"cannot truncate at {from_index}: the commit index is {state.commit}"
        )
    state.ready.events.append(Truncated(from_index, state.log.last_index, state.term))
    state.log.truncate(from_index)
    state.storage.record_truncation(from_index)
    state.truncated_from = state.unsaved_from = from_index
    if state.history.newest_index >= from_index:
        state.history.truncate(from_index)
        state.use_configuration(state.history.newest)
