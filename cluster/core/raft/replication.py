"""Log replication and commitment on leaders and followers (Raft paper §5.3, §5.4).

A *broadcast* is a heartbeat to all followers, numbered by `seq`. Each broadcast starts a *ReadIndex round*: the reads
that were waiting are confirmed once a quorum acknowledges that broadcast.

Invariants, unless an injected bug is enabled:
- A leader only appends to its log. A follower truncates its log only at a conflict, never a matching suffix.
- Only entries of the leader's current term are committed by counting replicas. Older entries are committed
  indirectly (§5.4.2, figure 8).
- A follower acknowledges only durable entries.
"""

from __future__ import annotations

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


def become_leader(s: RaftState, voters: tuple[NodeId, ...], now: Micros) -> None:
    """Initialize leader state, append a no-op entry to commit earlier entries (§5.4.2, §8), and send heartbeats."""
    # Also replicate to nodes whose removal is not committed yet.
    targets = [*s.peers, *(node for node in s.history.at(s.commit).members if node not in s.peers and node != s.node)]
    s.progress = {}
    s.replicate_to(targets)
    s.change_pending = True
    s.seq = 0
    s.acks_received = 0
    s.confirm_seq = 1
    s.timeout_now_sent = False
    s.broadcast_times.clear()
    s.votes = {}
    s.transition(RoleReason(RoleEvent.WON, voters), leader=s.node)
    if not s.policy.commit_old_terms_by_counting:  # this injected bug also omits the no-op
        s.append((Entry(s.term, EntryKind.NOOP, b""),))
    s.noop_index = s.log.last_index
    s.ready.events.append(
        MembershipChanged(s.history.newest_index, s.term, s.config, s.commit >= s.history.newest_index)
    )
    broadcast(s, now)


def propose(s: RaftState, batch: tuple[bytes, ...], now: Micros) -> None:
    """Append and replicate a batch of commands, or reject the whole batch without appending anything."""
    if s.role is not Role.LEADER:
        s.ready.refused = NOT_LEADER
    elif s.transfer is not None:
        s.ready.refused = f"handing over to {s.transfer.target}"
    elif batch:
        term = s.term
        command = int(EntryKind.COMMAND)
        s.ready.accepted = (s.log.last_index + 1, term)
        s.append([Entry(term, command, data) for data in batch], plain=True)
        replicate(s, now)


def broadcast(s: RaftState, now: Micros) -> None:
    """Send a heartbeat to every follower, with entries where flow control allows, and start a ReadIndex round."""
    s.seq += 1
    s.heartbeat_due_us = now + s.policy.heartbeat_us
    s.broadcast_index = s.log.last_index
    s.broadcast_times.append((s.seq, now))
    if s.commit >= s.noop_index:
        s.reads.begin_round(s.seq, s.commit)
    message_cache: dict[tuple[int, bool], AppendEntries] = {}
    last_index = s.log.last_index
    for peer, progress in s.progress.items():
        # Send an empty message if there are no new entries, the window is full, or a probe is outstanding.
        if progress.next_index > last_index or not _send_entries(s, peer, progress, message_cache):
            if progress.stream is not None:
                request_snapshot_progress(s, peer, progress.stream)
            else:
                s.send(peer, _append_message(s, progress.next_index, message_cache, empty=True))
    if not s.other_voters:
        s.ready.reads.extend(s.reads.confirm(s.seq))  # a single voter is its own majority


def replicate(s: RaftState, now: Micros) -> None:
    """Send new entries to every follower that flow control allows, or a full broadcast if reads are waiting for one.

    Followers at the same index share one message.
    """
    if s.reads.wants_broadcast():
        broadcast(s, now)
        return
    message_cache: dict[tuple[int, bool], AppendEntries] = {}
    for peer, progress in s.progress.items():
        _send_entries(s, peer, progress, message_cache)


def notify_removed(s: RaftState) -> bool:
    """Notify removed nodes that their removal is committed, then stop replicating to them.

    A removed node receives the log until it has the entry that removes it. Return True once every removed node has
    been notified or has timed out.
    """
    leaving = [peer for peer in s.progress if peer not in s.peers]
    for peer in leaving:
        progress = s.progress[peer]
        can_notify = progress.match_index >= s.history.newest_index and progress.next_index >= s.log.first_index
        if can_notify:
            s.send(peer, _append_message(s, progress.next_index, {}, empty=True))
        if can_notify or s.now - progress.acked_us >= s.policy.election_max_us:
            del s.progress[peer]
    return all(peer in s.peers for peer in s.progress)


def _send_entries(
    s: RaftState, peer: NodeId, progress: Progress, message_cache: dict[tuple[int, bool], AppendEntries]
) -> bool:
    """Send the entries that `peer` lacks, within its flow control window. Return whether any were sent."""
    sent = False
    if progress.next_index < s.log.first_index and progress.stream is None:
        assert s.snapshot is not None, "a log is only compacted behind a snapshot"
        progress.start_snapshot(s.snapshot)
    while progress.next_index <= s.log.last_index and progress.may_send():
        message = _append_message(s, progress.next_index, message_cache, empty=False)
        s.send(peer, message)
        progress.record_sent(message.prev_index + len(message.entries))
        sent = True
    return sent


def _append_message(
    s: RaftState, next_index: int, message_cache: dict[tuple[int, bool], AppendEntries], *, empty: bool
) -> AppendEntries:
    message = message_cache.get((next_index, empty))
    if message is None:
        prev = next_index - 1
        entries = () if empty else s.log.next_batch(next_index)
        message = AppendEntries(s.term, prev, s.log.term_at(prev), entries, s.commit, s.seq)
        message_cache[next_index, empty] = message
    return message


def on_install_snapshot_response(s: RaftState, follower: NodeId, message: InstallSnapshotResponse, now: Micros) -> None:
    """Record a follower's snapshot progress and send the next chunks."""
    progress = s.progress.get(follower)
    if s.role is not Role.LEADER or progress is None:
        return
    progress.record_response(message.seq, now)
    if progress.stream is not None and progress.stream.snapshot.index == message.index:
        progress.stream.record_response(message.offset, message.seq)
        send_snapshot_chunks(s, follower, progress.stream)
    if s.reads.has_open_round:
        confirm_reads(s, now)


def on_append_entries_response(s: RaftState, follower: NodeId, message: AppendEntriesResponse, now: Micros) -> None:
    """Update a follower's progress from its response, then advance commitment, reads and any leadership transfer."""
    progress = s.progress.get(follower)
    if progress is None or s.role is not Role.LEADER:
        return
    if s.policy.credit_acks_to_wrong_follower:
        progress = s.progress[_wrong_follower(s, follower)]
    if message.accepted:
        advanced = progress.record_accepted(message.match_index)
        progress.record_response(message.seq, now)
        if advanced and message.match_index > s.commit:
            advance_commit(s, now)
        progress = s.progress[follower]
        if progress.next_index <= s.log.last_index:
            _send_entries(s, follower, progress, {})
    else:
        if progress.record_rejected(message.match_index, next_probe_index(s, message), message.seq):
            _send_entries(s, follower, progress, {})
        progress.record_response(message.seq, now)
    if s.reads.has_open_round:
        confirm_reads(s, now)
    if s.transfer is not None:
        advance_transfer(s)


def _wrong_follower(s: RaftState, follower: NodeId) -> NodeId:
    """Attribute responses to followers in arrival order (the injected bug `credit_acks_to_wrong_follower`)."""
    s.acks_received += 1
    return s.peers[s.acks_received % len(s.peers)] if s.peers else follower


def next_probe_index(s: RaftState, message: AppendEntriesResponse) -> int:
    """Return the next index to probe after a rejection, skipping the whole conflicting term (§5.3)."""
    last_of_term = s.log.last_of_term(message.hint_term) if message.hint_term else 0
    return last_of_term + 1 if last_of_term else message.hint_index


def advance_commit(s: RaftState, now: Micros) -> None:
    """Commit up to the highest index that a quorum has stored, if that entry is from the current term."""
    index = s.quorum_index()
    if index <= s.commit:
        return
    # §5.4.2: an entry from an earlier term can be overwritten even when a majority has stored it (figure 8).
    if s.log.term_at(index) == s.term or s.policy.commit_old_terms_by_counting:
        commit_to(s, index)
        if s.reads.wants_broadcast() and index >= s.noop_index:
            broadcast(s, now)


def commit_to(s: RaftState, index: int) -> None:
    """Advance the commit index to `index`. On a leader, report the commit and any configuration that it commits."""
    if not s.commit <= index <= s.log.last_index:
        raise InvariantViolation(
            "commit stays in the log",
            f"commit index would move from {s.commit} to {index}, but the log ends at {s.log.last_index}",
        )
    changed = s.commit < s.history.newest_index <= index
    s.commit = index
    if s.role is Role.LEADER:
        s.ready.leader_commit = index
        if changed:
            s.ready.events.append(MembershipChanged(s.history.newest_index, s.term, s.config, committed=True))


def confirm_reads(s: RaftState, now: Micros) -> None:
    """Release the reads whose broadcast a quorum has acknowledged, and start a round for those still waiting."""
    confirmed = s.reads.confirm(s.quorum_seq())
    s.ready.reads.extend(confirmed)
    if confirmed and s.reads.wants_broadcast():
        broadcast(s, now)


def advance_transfer(s: RaftState) -> None:
    """Send `TimeoutNow` to the leadership transfer target once its log is up to date (thesis §3.10)."""
    transfer = s.transfer
    if transfer is None or transfer.timeout_now_sent:
        return
    progress = s.progress.get(transfer.target)
    if progress is None:
        s.transfer = None  # the target was removed from the cluster
    if progress is None or progress.match_index < s.log.last_index:
        return
    transfer.timeout_now_sent = s.timeout_now_sent = True
    s.send(transfer.target, TimeoutNow(s.term))


# ---- follower -----------------------------------------------------------------------------------------------------


def on_append_entries(s: RaftState, leader: NodeId, message: AppendEntries, now: Micros) -> None:
    """Handle entries or a heartbeat from the leader of the current term."""
    record_leader_contact(s, leader, now)
    prev_index = message.prev_index
    entries = message.entries
    log = s.log
    if prev_index != log.last_index or message.prev_term != log.last_term:  # usually it continues at the end of the log
        compacted = log.first_index - 1 - prev_index
        if compacted > 0:  # skip entries that are covered by the snapshot, and therefore committed
            prev_index = prev_index + compacted
            entries = entries[compacted:]
        elif not log.matches(prev_index, message.prev_term):
            if not s.policy.append_without_prev_check:
                reject_append(s, leader, message)
                return
            prev_index = min(prev_index, log.last_index)
    if entries:
        append_missing(s, prev_index, entries)
    matched = message.prev_index + len(message.entries)
    if message.commit > s.commit:
        commit = min(message.commit, matched, log.last_index)
        if commit > s.commit:
            commit_to(s, commit)
    # Acknowledge new entries once they are durable. Respond to a heartbeat immediately, with the durable index.
    if message.entries:
        required_index = 0 if s.policy.ack_before_fsync else min(matched, log.last_index)
        s.send(leader, AppendEntriesResponse(s.term, True, matched, 0, 0, message.seq), required_index)
    else:
        durable = s.storage.durable_index
        s.send(
            leader, AppendEntriesResponse(s.term, True, matched if matched < durable else durable, 0, 0, message.seq)
        )


def reject_append(s: RaftState, leader: NodeId, message: AppendEntries) -> None:
    """Reject a message that failed the consistency check, with a hint for the leader's next probe."""
    if message.prev_index <= s.commit:
        raise InvariantViolation(
            "leader completeness",
            f"committed entry {message.prev_index} has term {s.log.term_at(message.prev_index)} on this node, "
            f"but term {message.prev_term} in the log of leader {leader}",
        )
    hint_index, hint_term = s.log.conflict_hint(message.prev_index)
    s.send(leader, AppendEntriesResponse(s.term, False, message.prev_index, hint_index, hint_term, message.seq))


def append_missing(s: RaftState, prev_index: int, entries: tuple[Entry, ...]) -> None:
    """Append those of `entries` that the log lacks, truncating it first only if it conflicts with them."""
    skip = s.log.first_conflict(prev_index, entries)
    if skip == len(entries):
        return
    first_new = prev_index + 1 + skip
    if first_new <= s.log.last_index:
        truncate(s, first_new)
    s.append(entries[skip:] if skip else entries)


def truncate(s: RaftState, from_index: int) -> None:
    """Delete the uncommitted entries from `from_index` on, and revert any configuration among them."""
    if from_index <= s.commit:
        raise InvariantViolation(
            "committed entries stay", f"cannot truncate at {from_index}: the commit index is {s.commit}"
        )
    s.ready.events.append(Truncated(from_index, s.log.last_index, s.term))
    s.log.truncate(from_index)
    s.storage.record_truncation(from_index)
    s.truncated_from = s.unsaved_from = from_index
    if s.history.newest_index >= from_index:
        s.history.truncate(from_index)
        s.use_configuration(s.history.newest)
