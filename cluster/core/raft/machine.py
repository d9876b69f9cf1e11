"""The entry point of Raft: `Raft.step` takes one input and returns one `Ready`.

A step checks a message's term once, then dispatches to the handler for its type.

Invariants:
- All changes that a step makes to the term, vote and log go into one disk write (`Persist`). A message that depends on
  those changes is not sent until the write is durable.
- A leader steps down when its disk stalls or, with CheckQuorum, when a quorum stops responding.
"""

from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from cluster.core.policy import RaftPolicy
from cluster.core.raft import lease
from cluster.core.raft.election import on_election_timeout, on_request_vote, on_timeout_now, on_vote_response
from cluster.core.raft.in_flight import HeldMessage, LeadershipTransfer
from cluster.core.raft.log import Log
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    Entry,
    HardState,
    InstallSnapshot,
    InstallSnapshotResponse,
    RequestVote,
    RequestVoteResponse,
    Snapshot,
    TimeoutNow,
)
from cluster.core.raft.progress import FollowerProgress
from cluster.core.raft.ready import (
    ChangeMembership,
    Compact,
    ExpireElectionTimer,
    Persist,
    Persisted,
    ProcessResumed,
    Propose,
    RaftInput,
    ReadIndex,
    ReadReady,
    ReadRejected,
    Ready,
    Received,
    StorageStalled,
    Tick,
    TransferLeadership,
)
from cluster.core.raft.reasons import RoleReason
from cluster.core.raft.reconfiguration import advance_change, check_request, on_change
from cluster.core.raft.replication import (
    advance_commit,
    advance_transfer,
    broadcast,
    on_append_entries,
    on_append_entries_response,
    on_install_snapshot_response,
    propose,
    replicate,
)
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.snapshots import on_compact, on_install_snapshot
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import apply_term_rules, become_follower
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import MS, Micros, NodeId, Rng, Role

# The deadline of a non-voter, which has no election timeout.
NEVER: Micros = 1 << 62
# Maximum committed entries returned per step, so that a node stays responsive while it replays a long log.
APPLY_ENTRIES_MAX = 4_096

MESSAGE_HANDLERS: dict[type, Callable[[RaftState, NodeId, Any, Micros], None]] = {
    RequestVote: on_request_vote,
    RequestVoteResponse: on_vote_response,
    AppendEntries: on_append_entries,
    AppendEntriesResponse: on_append_entries_response,
    InstallSnapshot: on_install_snapshot,
    InstallSnapshotResponse: on_install_snapshot_response,
    TimeoutNow: on_timeout_now,
}


class Raft:
    """A Raft voter or learner. The first step starts the election timer.

    `voters` is the initial configuration, which must be the same on every node. The keyword arguments are the state
    recovered from disk. `base` is the (index, term) of the entry before `entries`; its index must not exceed the
    snapshot's. `dice` is the random number generator for election timeouts.
    """

    def __init__(
        self,
        node: NodeId,
        voters: Sequence[NodeId],
        policy: RaftPolicy,
        dice: Rng,
        *,
        hard: HardState = HardState(),
        entries: Sequence[Entry] = (),
        snapshot: Snapshot | None = None,
        base: tuple[int, int] = (0, 0),
    ) -> None:
        covered = 0 if snapshot is None else snapshot.index
        if not base[0] <= covered <= base[0] + len(entries):
            raise ValueError(
                f"the log {base[0] + 1}..{base[0] + len(entries)} is not contiguous with the snapshot at {covered}"
            )
        self.state = RaftState(node, voters, policy, dice, hard, entries, snapshot, base)
        self.due_us: Micros = 0  # 0: the first `Tick` is due immediately, to start the election timer

    def retune(self, policy: RaftPolicy) -> None:
        """Replace the policy at runtime. Timers that are already running keep their deadlines.

        A leader lease relies on the followers' election timeouts, so shorter timeouts can make lease reads stale.
        """
        self.state.policy = policy

    @property
    def step_down_us(self) -> Micros:
        """The longest that a leader can be without a quorum. It checks at each heartbeat."""
        return self.state.policy.election_max_us + self.state.policy.heartbeat_us

    def set_election_timer(self, since_us: Micros, timeout_us: Micros) -> None:
        """Replace the random value of the running election timer, so that a simulator can repeat a known run."""
        self.state.election_timeout_us = timeout_us
        self.state.election_due_us = since_us + timeout_us
        self.due_us = _compute_deadline(self.state)

    def step(self, input: RaftInput, now: Micros) -> Ready:
        """Process one input and return the resulting work. `now` must never decrease."""
        state = self.state
        state.ready = ready = Ready()
        state.now = now
        if state.election_due_us is None:
            state.reset_election_timer(now)
            if state.restarted:
                state.leader_contact_us = now
            elif state.policy.first_election_us:
                _start_first_election_timer(state, now)
        if type(input) is Received:  # the most frequent input
            # Accept messages from any sender: a node may hear from a leader or candidate before it has the
            # configuration that lists it (thesis §4.1). Quorums count only configured voters.
            sender = input.sender
            message = input.message
            if sender != state.node and (message.term == state.term or apply_term_rules(state, sender, message, now)):
                MESSAGE_HANDLERS[type(message)](state, sender, message, now)
        else:
            INPUT_HANDLERS[type(input)](state, input, now)
        _finish_step(state, ready, now)
        self.due_us = _compute_deadline(state)
        return ready

    def deadline(self) -> Micros:
        """Return the time at which the next `Tick` is due."""
        return self.due_us

    def validate(self, request: ChangeMembership | TransferLeadership) -> None:
        """Validate a request without executing it.

        Raise `UsageError` if it is invalid, or `TemporarilyUnavailable` if a retry may succeed.
        """
        check_request(self.state, request)

    # ---- read-only accessors -------------------------------------------------------------------------------------

    @property
    def role(self) -> Role:
        return self.state.role

    @property
    def term(self) -> int:
        return self.state.term

    @property
    def vote(self) -> NodeId | None:
        return self.state.vote

    @property
    def leader(self) -> NodeId | None:
        """The current leader as known to this node, which may be the node itself."""
        return self.state.leader

    @property
    def commit(self) -> int:
        return self.state.commit

    @property
    def applied_index(self) -> int:
        """The last index that was returned to the caller to be applied."""
        return self.state.applied

    @property
    def last_index(self) -> int:
        return self.state.log.last_index

    @property
    def durable_index(self) -> int:
        """The last index that is durable on this node's disk."""
        return self.state.storage.durable_index

    @property
    def log(self) -> Log:
        """The log, for checkers and tests. Do not modify it."""
        return self.state.log

    @property
    def config(self) -> Membership:
        """The latest configuration in the log, committed or not."""
        return self.state.config

    def config_at(self, index: int) -> Membership:
        """Return the configuration in effect at log index `index`."""
        return self.state.history.at(index)

    @property
    def snapshot_index(self) -> int:
        """The last index that the latest snapshot covers, or 0 if there is no snapshot."""
        return self.state.snapshot.index if self.state.snapshot else 0

    def may_compact(self, index: int) -> bool:
        """Return whether `index` is committed and above `snapshot_index`, and no snapshot is being written."""
        state = self.state
        return self.snapshot_index < index <= state.commit and not state.storage.is_write_pending(state.snapshot_token)

    @property
    def reads_waiting(self) -> int:
        return len(self.state.reads)

    def term_runs(self, limit: int) -> tuple[tuple[int, int], ...]:
        """Return (first index, term) for each of the last `limit` terms in the log, oldest first."""
        return self.state.log.runs(limit)

    def progress(self, now: Micros) -> tuple[FollowerProgress, ...]:
        """Return the replication progress of each follower, or () if this node is not the leader."""
        return tuple(
            FollowerProgress(peer, p.next_index, p.match_index, p.state, now - p.acked_us)
            for peer, p in self.state.progress.items()
        )

    def quorum_age_us(self, now: Micros) -> Micros:
        """Return the time since a quorum last responded, or -1 if this node is not the leader."""
        return now - self.state.quorum_contact_us(now) if self.state.role is Role.LEADER else -1

    def time_until_election_us(self, now: Micros) -> Micros:
        """Return the time until the election timeout, or -1 if the timer is not running."""
        due = self.state.election_due_us if self.state.policy.election_timers else None
        return -1 if self.state.role is Role.LEADER or due is None else max(0, due - now)

    def disk_busy_us(self, now: Micros) -> Micros:
        """Return the age of the oldest write in flight, or 0 if there is none."""
        oldest = self.state.storage.oldest_submission_us()
        return 0 if oldest is None else now - oldest


# ---- one function per input -------------------------------------------------------------------------------------


def _on_tick(state: RaftState, input: Tick, now: Micros) -> None:
    if state.role is Role.LEADER:
        _tick_as_leader(state, now)
    elif state.election_due_us is not None and now >= state.election_due_us:
        on_election_timeout(state, now)


def _tick_as_leader(state: RaftState, now: Micros) -> None:
    """Step down if the disk has stalled or the quorum is lost. Otherwise send a heartbeat if one is due."""
    if state.storage.is_stalled(now, state.policy.storage_stall_us):
        stalled_us = now - (state.storage.oldest_submission_us() or now)
        state.ready.events.append(StorageStalled(stalled_us))
        become_follower(state, RoleReason(RoleEvent.STORAGE_STALLED, duration_ms=stalled_us // MS), now)
        return
    silence_us = now - state.quorum_contact_us(now)
    if state.policy.check_quorum and silence_us >= state.policy.election_max_us:
        become_follower(state, RoleReason(RoleEvent.QUORUM_LOST, duration_ms=silence_us // MS), now)
        return
    if state.transfer is not None and now >= state.transfer.deadline_us:
        state.transfer = None  # the transfer timed out: accept proposals again
    if now >= state.heartbeat_due_us:
        broadcast(state, now)


def _on_persisted(state: RaftState, input: Persisted, now: Micros) -> None:
    for held in state.storage.complete(input.token):
        _send_held_message(state, held, now)
    if state.role is Role.LEADER and state.storage.durable_index > state.commit:
        advance_commit(state, now)


def _send_held_message(state: RaftState, held: HeldMessage, now: Micros) -> None:
    if held.to != state.node:
        state.ready.sends.append((held.to, held.message))
    elif isinstance(held.message, RequestVoteResponse):
        on_vote_response(state, state.node, held.message, now)  # the candidate's own vote has become durable


def _on_propose(state: RaftState, input: Propose, now: Micros) -> None:
    propose(state, input.batch, now)


def _on_read_index(state: RaftState, input: ReadIndex, now: Micros) -> None:
    if state.role is not Role.LEADER:
        state.ready.reads.append(ReadRejected(input.context, NOT_LEADER))
    elif state.policy.serve_reads_locally or (input.lease and lease.is_valid(state, now)):
        state.ready.reads.append(ReadReady(input.context, state.commit))
    else:
        state.reads.add(input.context)
        if state.commit >= state.noop_index and state.reads.wants_broadcast():
            broadcast(state, now)


def _on_transfer(state: RaftState, input: TransferLeadership, now: Micros) -> None:
    if state.role is Role.LEADER and input.target in state.other_voters:
        state.transfer = LeadershipTransfer(input.target, now + state.policy.transfer_timeout_us)
        replicate(state, now)
        advance_transfer(state)


def _start_first_election_timer(state: RaftState, now: Micros) -> None:
    state.election_timeout_us = state.policy.first_election_us
    state.election_due_us = now + state.election_timeout_us


def _on_pause(state: RaftState, input: ProcessResumed, now: Micros) -> None:
    """Restart the timers after this process was paused, because the pause is no evidence that peers have failed.

    A leader must confirm its leadership with a new heartbeat before it serves reads. On a follower, the period during
    which it rejects candidates (the leader lease) is not extended.
    """
    if state.term == 0 and state.election_timeout_us == state.policy.first_election_us:
        # On a busy machine, a node can stall while it starts. A full timeout would delay the lab's first leader.
        _start_first_election_timer(state, now)
    else:
        state.reset_election_timer(now)
    if state.role is Role.LEADER:
        for progress in state.progress.values():
            progress.acked_us = now
        state.confirm_seq = state.seq + 1
        state.reads.requeue()
        broadcast(state, now)


INPUT_HANDLERS: dict[type, Callable[[RaftState, Any, Micros], None]] = {
    Tick: _on_tick,
    Persisted: _on_persisted,
    Propose: _on_propose,
    ReadIndex: _on_read_index,
    TransferLeadership: _on_transfer,
    ExpireElectionTimer: lambda state, input, now: on_election_timeout(state, now, is_forced=True),
    ChangeMembership: on_change,
    ProcessResumed: _on_pause,
    Compact: on_compact,
}


# ---- the end of every step ----------------------------------------------------------------------------------------


def _finish_step(state: RaftState, ready: Ready, now: Micros) -> None:
    """Fill `ready` with the step's disk write, the messages that can be sent, and newly committed entries."""
    if state.change_pending and state.role is Role.LEADER:
        advance_change(state, now)
    storage = state.storage
    submitted = storage.submitted_hard_state
    changed = state.term != submitted.term or state.vote != submitted.vote
    if changed or state.unsaved_from is not None or state.unsaved_snapshot is not None:
        _persist(state, HardState(state.term, state.vote) if changed else None, now)
    if state.messages:
        if storage.hard_state_durable:
            ready.sends += state.messages
        else:
            storage.hold_all(state.messages)
        state.messages = []
    if state.deferred:
        _send_or_defer(state, ready)
    if state.applied < state.commit or state.policy.apply_before_commit:
        _collect_committed(state, ready)


def _compute_deadline(state: RaftState) -> Micros:
    """Return the earliest time at which a timer expires, or 0 if work is waiting."""
    if state.election_due_us is None or state.applied < state.commit:
        return 0
    if state.role is not Role.LEADER:
        return state.election_due_us if state.is_voter or state.may_campaign else NEVER
    due_us = state.heartbeat_due_us
    writes = state.storage.writes
    if writes and writes[0].submitted_at_us + state.policy.storage_stall_us < due_us:
        due_us = writes[0].submitted_at_us + state.policy.storage_stall_us
    return due_us if state.transfer is None else min(due_us, state.transfer.deadline_us)


def _persist(state: RaftState, hard_state: HardState | None, now: Micros) -> None:
    """Put the step's changes to the term, vote, log and snapshot into one `Persist`."""
    last = state.log.last_index
    assert state.log.first_index - 1 <= state.commit <= last, "the commit index stays in the log"
    assert state.storage.durable_index <= last, "a deleted entry does not count as durable"
    first = state.unsaved_from if state.unsaved_from is not None else last + 1
    token = state.storage.submit(hard_state, last, now)
    entries = tuple(state.log.slice(first, last))
    persist = Persist(token, hard_state, state.truncated_from, first, entries, commit=state.commit)
    state.ready.persist = persist if state.unsaved_snapshot is None else _with_snapshot(state, persist)
    state.truncated_from = state.unsaved_from = state.unsaved_snapshot = None


def _with_snapshot(state: RaftState, persist: Persist) -> Persist:
    state.snapshot_token = persist.token
    installed = state.ready.snapshot_to_restore is not None
    return msgspec.structs.replace(
        persist, snapshot=state.unsaved_snapshot, is_leader_snapshot=installed, keep_from=state.log.first_index
    )


def _send_or_defer(state: RaftState, ready: Ready) -> None:
    """Send each queued message whose log entries are durable, and hold the others until their write completes."""
    storage = state.storage
    for deferred in state.deferred:
        token = storage.blocking_write_token(deferred.required_index)
        if token:
            storage.hold(token, deferred.to, deferred.message)
        else:
            ready.sends.append((deferred.to, deferred.message))
    state.deferred = []


def _collect_committed(state: RaftState, ready: Ready) -> None:
    """Add the next committed entries to `ready`, for the caller to apply."""
    eager = state.policy.apply_before_commit and state.role is Role.LEADER
    last = min(state.log.last_index if eager else state.commit, state.applied + APPLY_ENTRIES_MAX)
    if last > state.applied:
        assert state.applied >= state.log.first_index - 1, "only applied entries are compacted"
        ready.committed_first = state.applied + 1
        ready.committed = state.log.slice(state.applied + 1, last)
        state.applied = last
