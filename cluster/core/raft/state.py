"""Everything one voter knows: the only mutable value of the machine.

Law 1: only the functions of this package write it, and only while `Raft.step` runs.
Law 2: `term` never falls, and `vote` changes within a term only from nobody to somebody.
Law 3: `commit` never falls and never passes the end of the log.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter

from cluster.core.policy import RaftPolicy
from cluster.core.raft.descriptions import describe_role_change
from cluster.core.raft.in_flight import DeferredMessage, Handover, IncomingSnapshot
from cluster.core.raft.log import Log
from cluster.core.raft.mailbox import Mailbox
from cluster.core.raft.membership import History, Membership, decode_membership
from cluster.core.raft.messages import Entry, EntryKind, HardState, RaftMessage, Snapshot
from cluster.core.raft.progress import Progress
from cluster.core.raft.quorum import Halves, committed_index, held_by_majority
from cluster.core.raft.reads import Reads
from cluster.core.raft.ready import Ready, RoleChanged
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent, role_after
from cluster.core.types import MS, Dice, Micros, NodeId, Role, sorted_by_number

_kind = attrgetter("kind")
_match_index = attrgetter("match_index")
_acked_seq = attrgetter("acked_seq")
_acked_us = attrgetter("acked_us")
# Broadcasts whose time is remembered: more than a leader sends within a lease, however many reads ask for rounds of their own.
BEATS_MAX = 4_096
_CONFIG = int(EntryKind.CONFIG)


class RaftState:
    """One node's knowledge. Times are microseconds of the node's own clock."""

    __slots__ = (
        "acks_heard",
        "beat_index",
        "beats",
        "change_pending",
        "commit",
        "config",
        "confirm_seq",
        "deferred",
        "dice",
        "election_due_us",
        "electors",
        "halves",
        "handed",
        "handover",
        "has_vote",
        "heartbeat_due_us",
        "history",
        "incoming",
        "leader",
        "leader_heard_us",
        "log",
        "mailbox",
        "messages",
        "node",
        "noop_index",
        "now",
        "offered",
        "peers",
        "policy",
        "progress",
        "reads",
        "ready",
        "restarted",
        "role",
        "seq",
        "snapshot",
        "snapshot_token",
        "term",
        "truncated_from",
        "unsaved_from",
        "unsaved_snapshot",
        "vote",
        "voters_followed",
        "votes",
    )

    def __init__(
        self,
        node: NodeId,
        voters: Sequence[NodeId],
        policy: RaftPolicy,
        dice: Dice,
        hard: HardState,
        entries: Sequence[Entry],
        snapshot: Snapshot | None = None,
        base: tuple[int, int] = (0, 0),
    ) -> None:
        self.node = node
        self.policy = policy
        self.dice = dice
        self.term = hard.term
        self.vote = None if policy.forget_vote_on_restart else hard.vote
        self.log = Log(entries, base[0] + 1, base[1])
        self.snapshot, self.snapshot_token = snapshot, 0  # and the write that makes it durable
        self.mailbox = Mailbox(HardState(self.term, self.vote), self.log.last_index)
        self.role = Role.FOLLOWER
        self.leader: NodeId | None = None
        self.commit = 0 if snapshot is None else snapshot.index
        self.handed = self.commit  # entries handed out to be applied
        # Who counts: the newest configuration in the log, and what follows from it.
        founders = Membership(tuple(sorted_by_number(voters)))
        self.history = History(0, founders) if snapshot is None else History(snapshot.index, snapshot.membership)
        self.config: Membership
        self.halves: Halves
        self.peers: tuple[NodeId, ...]  # whom a leader replicates to
        self.electors: tuple[NodeId, ...]  # whom a candidate asks
        self.has_vote: bool  # this node is one of its voters
        self.change_pending: bool  # the configuration asks for a next step (`changes`)
        self.election_due_us: Micros | None = None  # None: not yet armed, the machine has never heard the time
        # When a leader was last heard, of whatever term: nobody else gets this node's vote for an election timeout from then on.
        # Whoever restarts may have made that promise just before.
        self.leader_heard_us: Micros | None = None
        self.restarted = hard.term > 0
        self.votes: dict[NodeId, bool] = {}
        self.incoming: IncomingSnapshot | None = None
        # What only a leader has.
        self.progress: dict[NodeId, Progress] = {}
        self.voters_followed: tuple[Progress, ...] = ()  # the same, of `electors`
        self.reads = Reads()
        self.handover: Handover | None = None
        self.seq = 0  # the newest broadcast of this term
        self.confirm_seq = 0  # leadership counts as confirmed from this broadcast on
        self.noop_index = 0
        self.beat_index = 0  # the log's end at the newest heartbeat
        self.beats: deque[tuple[int, Micros]] = deque(maxlen=BEATS_MAX)  # (seq, sent at): what a lease counts from
        self.offered = False  # leadership was offered to another node in this reign
        self.heartbeat_due_us: Micros = 0
        self.acks_heard = 0
        # This step: its time, and what it has produced so far.
        self.now: Micros = 0
        self.ready = Ready()
        self.messages: list[tuple[NodeId, RaftMessage]] = []
        self.deferred: list[DeferredMessage] = []
        self.truncated_from: int | None = None
        self.unsaved_from: int | None = None
        self.unsaved_snapshot: Snapshot | None = None
        self._record_configurations(entries, base[0] + 1)
        self.use_configuration(self.history.newest)

    # ---- writing -------------------------------------------------------------------------------------------------

    def send(self, to: NodeId, message: RaftMessage, promises: int = 0) -> None:
        """Write a message; it leaves at the end of the step, or when term and vote, and the log that it promises, are durable."""
        if promises:
            self.deferred.append(DeferredMessage(to, message, promises))
        else:
            self.messages.append((to, message))

    def turn(self, reason: RoleReason, leader: NodeId | None = None) -> None:
        """Change role by the table, and report it when anything that others see has changed."""
        role = role_after(self.role, reason.code)
        changed = role is not self.role or leader != self.leader or reason.code is RoleEvent.HIGHER_TERM
        self.role = role
        self.leader = leader
        if changed:
            self.ready.events.append(RoleChanged(role, self.term, leader, describe_role_change(reason), reason))

    def append(self, entries: Sequence[Entry], *, plain: bool = False) -> None:
        """Add to the log; the end of the step hands it to storage. `plain`: there is surely no configuration among them."""
        first = self.log.last_index + 1
        if self.unsaved_from is None:
            self.unsaved_from = first
        self.log.append(entries)
        if not plain and _CONFIG in map(_kind, entries):
            self._record_configurations(entries, first)
            self.use_configuration(self.history.newest)

    def _record_configurations(self, entries: Sequence[Entry], first: int) -> None:
        """Take up the configurations in `entries`. What a snapshot holds is older than it and counts no more."""
        for index, entry in enumerate(entries, first):
            if entry.kind == _CONFIG and index > self.history.newest_index:
                self.history.add(index, decode_membership(entry.data))

    def use_configuration(self, config: Membership) -> None:
        """From now on these count."""
        self.config = config
        self.halves = config.halves
        self.has_vote = config.votes(self.node)
        self.peers = tuple(node for node in config.everyone if node != self.node)
        self.electors = tuple(node for node in self.peers if config.votes(node))
        self.change_pending = not config.settled or self.node not in config.voters
        if self.role is Role.LEADER:
            # Whoever left stays until it can be told that this is committed.
            self.change_pending |= any(peer not in self.peers for peer in self.progress)
            fresh = [peer for peer in self.peers if peer not in self.progress]
            self.replicate_to(fresh)

    def replicate_to(self, peers: Iterable[NodeId]) -> None:
        """A leader brings these its log from now on, too."""
        self.progress |= {peer: Progress(self.log.last_index + 1, self.policy.inflight_max, self.now) for peer in peers}
        self.voters_followed = tuple([self.progress[peer] for peer in self.electors])

    def replicate_to_outsider(self, node: NodeId) -> None:
        """A leader hears of a node outside its group that does not know it is: bring it the log that says so."""
        if node not in self.progress:
            self.replicate_to([node])
            self.change_pending = True

    def reset_election_timer(self, now: Micros) -> None:
        """Start the election timer anew, uniform in [min, max): the width keeps candidates apart (§5.2)."""
        policy = self.policy
        least_us = policy.election_min_us
        self.election_due_us = now + least_us + int(self.dice.random() * (policy.election_max_us - least_us))

    # ---- reading -------------------------------------------------------------------------------------------------

    def quorum_heard_us(self, now: Micros) -> Micros:
        """A leader's newest moment at which a majority (itself included) had answered since."""
        return self._by_majority(_acked_us, now)

    def quorum_seq(self) -> int:
        """The newest broadcast that a majority (itself included) has answered."""
        return self._by_majority(_acked_seq, self.seq)

    def quorum_index(self) -> int:
        """The newest index that a majority holds durably; the leader's own disk counts like any other."""
        return self._by_majority(
            _match_index, self.log.last_index if self.policy.ack_before_fsync else self.mailbox.durable_index
        )

    def _by_majority(self, reached: Callable[[Progress], int], own: int) -> int:
        """What a majority reached, this node itself `own`."""
        if (
            len(self.halves) == 1 and self.voters_followed
        ):  # by far the most frequent: once per acknowledgement that is news
            values = list(map(reached, self.voters_followed))
            if self.has_vote:
                values.append(own)
            return held_by_majority(values)
        held = {peer: reached(progress) for peer, progress in self.progress.items()}
        held[self.node] = own
        return committed_index(self.halves, held)

    @property
    def may_lead(self) -> bool:
        """Whether to ask for votes. Who leaves must, until that is committed: nobody else may hold the entry that says so

        (dissertation §4.2.2).
        """
        return self.has_vote or (
            self.commit < self.history.newest_index and self.history.may_have_vote(self.node, self.commit)
        )

    def lease_reason(self, now: Micros) -> VoteReason | None:
        """Return the lease that makes this node assume a live leader, or None if it holds none (§4.2.3, §9.6)."""
        limit = self.policy.election_min_us
        if self.role is Role.LEADER:
            age = now - self.quorum_heard_us(now)
            return (
                VoteReason(VoteRule.OWN_LEASE, age_ms=age // MS)
                if self._is_leadership_confirmed() and age < limit
                else None
            )
        if self.leader_heard_us is None or now - self.leader_heard_us >= limit:
            return None
        age_ms = (now - self.leader_heard_us) // MS
        if self.restarted:
            return VoteReason(VoteRule.RESTART_LEASE, age_ms=age_ms)
        return VoteReason(VoteRule.LEADER_LEASE, node=self.leader, age_ms=age_ms)

    def _is_leadership_confirmed(self) -> bool:
        return self.quorum_seq() >= self.confirm_seq
