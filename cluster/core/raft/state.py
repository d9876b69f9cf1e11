"""Holds all mutable state of one Raft node, such as its term, vote and log, and the basic operations on that state.

The other modules of this package implement the protocol as functions that take a `RaftState`. They run only during a
*step*: one call of `Raft.step`, which processes one input, such as a message or a timer.

Invariants:
- `term` never decreases. Within a term, `vote` changes only from None to a node.
- `commit` never decreases and never exceeds the last log index.
"""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter

from cluster.core.policy import RaftPolicy
from cluster.core.raft.descriptions import describe_role_change
from cluster.core.raft.in_flight import DeferredMessage, IncomingSnapshot, LeadershipTransfer
from cluster.core.raft.log import Log
from cluster.core.raft.membership import ConfigurationHistory, Membership, decode_membership
from cluster.core.raft.messages import Entry, EntryKind, HardState, RaftMessage, Snapshot
from cluster.core.raft.progress import Progress
from cluster.core.raft.quorum import VoterSets, committed_index, held_by_majority
from cluster.core.raft.read_index import ReadIndexQueue
from cluster.core.raft.ready import Ready, RoleChanged
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent, role_after
from cluster.core.raft.write_tracker import WriteTracker
from cluster.core.types import MS, Micros, NodeId, Rng, Role, sorted_by_number

_get_kind = attrgetter("kind")
_get_match_index = attrgetter("match_index")
_get_acked_seq = attrgetter("acked_seq")
_get_acked_us = attrgetter("acked_us")
# The number of recent broadcasts whose send time a leader keeps. From these times it computes how long it may serve
# reads without asking a quorum. The limit is enough to cover that period, even if reads cause extra broadcasts.
BROADCAST_TIMES_MAX = 4_096
# With `election_timers` off, a timer is set this much later, which no lab or simulation reaches.
STOPPED_TIMER_US: Micros = 365 * 24 * 3_600_000 * MS
_CONFIG = int(EntryKind.CONFIG)


class RaftState:
    """The state of one Raft node. Times are in microseconds on the node's own clock.

    Args:
        voters: The initial voters, which apply unless the snapshot or the log has a configuration.
        hard: The term and vote that were restored from disk.
        entries: The log entries that were restored from disk.
        base: The index and term of the entry just before `entries`.
    """

    __slots__ = (
        "acks_received",
        "applied",
        "broadcast_index",
        "broadcast_times",
        "change_pending",
        "commit",
        "config",
        "confirm_seq",
        "deferred",
        "election_due_us",
        "election_timeout_us",
        "heartbeat_due_us",
        "history",
        "incoming",
        "is_voter",
        "leader",
        "leader_contact_us",
        "log",
        "messages",
        "node",
        "noop_index",
        "now",
        "other_voters",
        "peers",
        "policy",
        "progress",
        "reads",
        "ready",
        "restarted",
        "rng",
        "role",
        "seq",
        "snapshot",
        "snapshot_token",
        "storage",
        "term",
        "timeout_now_sent",
        "transfer",
        "truncated_from",
        "unsaved_from",
        "unsaved_snapshot",
        "vote",
        "voter_progress",
        "voter_sets",
        "votes",
    )

    def __init__(
        self,
        node: NodeId,
        voters: Sequence[NodeId],
        policy: RaftPolicy,
        rng: Rng,
        hard: HardState,
        entries: Sequence[Entry],
        snapshot: Snapshot | None = None,
        base: tuple[int, int] = (0, 0),
    ) -> None:
        self.node = node
        self.policy = policy
        self.rng = rng
        self.term = hard.term
        self.vote = None if policy.forget_vote_on_restart else hard.vote
        self.log = Log(entries, base[0] + 1, base[1])
        self.snapshot = snapshot
        self.snapshot_token = 0  # the write that makes the snapshot durable
        self.storage = WriteTracker(HardState(self.term, self.vote), self.log.last_index)
        self.role = Role.FOLLOWER
        self.leader: NodeId | None = None
        self.commit = 0 if snapshot is None else snapshot.index
        self.applied = self.commit  # the last index returned to the caller to be applied

        # Membership: the latest configuration in the log, and values derived from it.
        initial = Membership(tuple(sorted_by_number(voters)))
        self.history = (
            ConfigurationHistory(0, initial)
            if snapshot is None
            else ConfigurationHistory(snapshot.index, snapshot.membership)
        )
        self.config: Membership
        self.voter_sets: VoterSets  # the set of voters, or both sets during joint consensus
        self.peers: tuple[NodeId, ...]  # all other members, including learners
        self.other_voters: tuple[NodeId, ...]  # all other voters
        self.is_voter: bool  # whether this node is a voter
        self.change_pending: bool  # whether a membership change needs another step (see `reconfiguration`)

        # Follower and candidate state.
        self.election_due_us: Micros | None = None  # None until the first step supplies the time
        self.election_timeout_us: Micros = 0  # as sampled for the running timer
        # The time of the last message from a leader of any term. The node rejects other candidates for the minimum
        # election timeout after it. A restarted node assumes that it heard from a leader just before it started.
        self.leader_contact_us: Micros | None = None
        self.restarted = hard.term > 0
        self.votes: dict[NodeId, bool] = {}
        self.incoming: IncomingSnapshot | None = None

        # Leader state.
        self.progress: dict[NodeId, Progress] = {}
        self.voter_progress: tuple[Progress, ...] = ()  # the values of `progress` for voters only
        self.reads = ReadIndexQueue()
        self.transfer: LeadershipTransfer | None = None
        self.seq = 0  # the sequence number of the latest broadcast in this term
        self.confirm_seq = 0  # leadership is confirmed once a quorum has acknowledged this broadcast
        self.noop_index = 0  # the index of this leader's first entry
        self.broadcast_index = 0  # the last log index at the latest broadcast
        # (seq, send time) of recent broadcasts, for the leader lease.
        self.broadcast_times: deque[tuple[int, Micros]] = deque(maxlen=BROADCAST_TIMES_MAX)
        self.timeout_now_sent = False  # whether `TimeoutNow` was sent in this term
        self.heartbeat_due_us: Micros = 0
        self.acks_received = 0  # used only by the injected bug `credit_acks_to_wrong_follower`

        # The time of the current step, and its output so far.
        self.now: Micros = 0
        self.ready = Ready()
        self.messages: list[tuple[NodeId, RaftMessage]] = []
        self.deferred: list[DeferredMessage] = []
        self.truncated_from: int | None = None
        self.unsaved_from: int | None = None  # the first index that this step must persist
        self.unsaved_snapshot: Snapshot | None = None
        self._record_configurations(entries, base[0] + 1)
        self.use_configuration(self.history.newest)

    # ---- updates -------------------------------------------------------------------------------------------------

    def send(self, to: NodeId, message: RaftMessage, required_index: int = 0) -> None:
        """Queue a message, to be sent once the term, the vote and the log up to `required_index` are durable."""
        if required_index:
            self.deferred.append(DeferredMessage(to, message, required_index))
        else:
            self.messages.append((to, message))

    def transition(self, reason: RoleReason, leader: NodeId | None = None) -> None:
        """Change to the role that follows from `reason`. Emit `RoleChanged` if the role, term or leader changed."""
        role = role_after(self.role, reason.code)
        is_new_term = role is Role.CANDIDATE or reason.code is RoleEvent.HIGHER_TERM
        changed = is_new_term or role is not self.role or leader != self.leader
        self.role = role
        self.leader = leader
        if changed:
            self.ready.events.append(RoleChanged(role, self.term, leader, describe_role_change(reason), reason))

    def append(self, entries: Sequence[Entry], *, has_no_config: bool = False) -> None:
        """Append entries, to be persisted at the end of the step.

        Set `has_no_config` if none of the entries is a configuration, which saves scanning them.
        """
        first = self.log.last_index + 1
        if self.unsaved_from is None:
            self.unsaved_from = first
        self.log.append(entries)
        if not has_no_config and _CONFIG in map(_get_kind, entries):
            self._record_configurations(entries, first)
            self.use_configuration(self.history.newest)

    def _record_configurations(self, entries: Sequence[Entry], first: int) -> None:
        """Add the configurations in `entries` to the node's `ConfigurationHistory`, unless the snapshot covers them.

        `first` is the log index of `entries[0]`.
        """
        for index, entry in enumerate(entries, first):
            if entry.kind == _CONFIG and index > self.history.newest_index:
                self.history.add(index, decode_membership(entry.data))

    def use_configuration(self, config: Membership) -> None:
        """Make `config` the active configuration, and update the values derived from it."""
        self.config = config
        self.voter_sets = config.voter_sets
        self.is_voter = config.is_voter(self.node)
        self.peers = tuple(node for node in config.members if node != self.node)
        self.other_voters = tuple(node for node in self.peers if config.is_voter(node))
        self.change_pending = not config.is_settled or self.node not in config.voters
        if self.role is Role.LEADER:
            # Keep replicating to a removed node until it has been notified that its removal is committed.
            self.change_pending |= any(peer not in self.peers for peer in self.progress)
            new_peers = [peer for peer in self.peers if peer not in self.progress]
            self.replicate_to(new_peers)

    def replicate_to(self, peers: Iterable[NodeId]) -> None:
        """Start tracking replication progress for `peers`."""
        self.progress |= {peer: Progress(self.log.last_index + 1, self.policy.inflight_max, self.now) for peer in peers}
        self.voter_progress = tuple([self.progress[peer] for peer in self.other_voters])

    def replicate_to_removed_node(self, node: NodeId) -> None:
        """Replicate to a node that is unaware of its removal, so that it receives the entry that removed it."""
        if node not in self.progress:
            self.replicate_to([node])
            self.change_pending = True

    def reset_election_timer(self, now: Micros) -> None:
        """Restart the election timer with a timeout sampled uniformly from [min, max) to avoid split votes (§5.2)."""
        policy = self.policy
        min_us = policy.election_min_us
        self.election_timeout_us = min_us + int(self.rng.random() * (policy.election_max_us - min_us))
        self.election_due_us = now + self.election_timeout_us
        if not policy.election_timers:
            self.election_due_us += STOPPED_TIMER_US

    # ---- queries -------------------------------------------------------------------------------------------------

    def quorum_contact_us(self, now: Micros) -> Micros:
        """Return the time of this leader's last quorum contact: a majority has responded at or after that time."""
        # The leader itself counts as having responded at `now`.
        return self._quorum_value(_get_acked_us, now)

    def quorum_seq(self) -> int:
        """Return the latest broadcast that a quorum, including this leader, has acknowledged."""
        return self._quorum_value(_get_acked_seq, self.seq)

    def quorum_index(self) -> int:
        """Return the highest index that is durable on a quorum. The leader's own disk counts like any other."""
        return self._quorum_value(
            _get_match_index, self.log.last_index if self.policy.ack_before_fsync else self.storage.durable_index
        )

    def _quorum_value(self, value_of: Callable[[Progress], int], own: int) -> int:
        """Return the highest value of `value_of` that a quorum has attained. `own` is this node's value."""
        # Fast path for a non-joint configuration. This runs for every acknowledgement that advances a match index.
        if len(self.voter_sets) == 1 and self.voter_progress:
            values = list(map(value_of, self.voter_progress))
            if self.is_voter:
                values.append(own)
            return held_by_majority(values)
        values_by_voter = {peer: value_of(progress) for peer, progress in self.progress.items()}
        values_by_voter[self.node] = own
        return committed_index(self.voter_sets, values_by_voter)

    @property
    def may_campaign(self) -> bool:
        """Whether this node may start an election."""
        # A removed voter may do so until its removal is committed, because it may be the only node that has stored the
        # new configuration (thesis §4.2.2).
        return self.is_voter or (
            self.commit < self.history.newest_index and self.history.may_be_voter(self.node, self.commit)
        )

    def leader_lease_reason(self, now: Micros) -> VoteReason | None:
        """Return a reason to reject candidates if the current leader is presumed alive, or None (thesis §4.2.3).

        A follower presumes this for the minimum election timeout after it last heard from the leader or restarted. A
        leader presumes it for the same time after a quorum last responded.
        """
        limit = self.policy.election_min_us
        if self.role is Role.LEADER:
            age = now - self.quorum_contact_us(now)
            if self._is_leadership_confirmed() and age < limit:
                return VoteReason(VoteRule.OWN_LEASE, age_ms=age // MS)
            return None
        if self.leader_contact_us is None or now - self.leader_contact_us >= limit:
            return None
        age_ms = (now - self.leader_contact_us) // MS
        if self.restarted:
            return VoteReason(VoteRule.RESTART_LEASE, age_ms=age_ms)
        return VoteReason(VoteRule.LEADER_LEASE, node=self.leader, age_ms=age_ms)

    def _is_leadership_confirmed(self) -> bool:
        """Return whether a quorum has acknowledged a broadcast since this leader was elected or last unpaused."""
        return self.quorum_seq() >= self.confirm_seq
