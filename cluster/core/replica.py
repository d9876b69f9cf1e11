"""A complete node: Raft, the key-value store, gossip and failure detection behind `Replica.handle`. Performs no I/O.

Internally, Raft returns the output for each input as a `Ready`, as in etcd. Gossip likewise returns a `GossipReady`.

A *token* is the number that identifies a client request and routes its reply.

Invariants:
- A write gets "ok" only after it is committed and applied locally, and "fail" only if it definitely had no effect.
- A write gets "unknown" if its leader steps down before committing it, even if the entry is later discarded.
- The component state machines never call each other. Only this module passes data between them.
"""

from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

from msgspec.structs import replace

from cluster.core.detect.detector import FailureDetector
from cluster.core.effects import (
    FORGET,
    MEMBERSHIP_VERBS,
    START_TIMER,
    TIMEOUT,
    AppliedDigest,
    ClientBatch,
    Effect,
    EmitEvent,
    FromClient,
    FromGossip,
    FromPeer,
    LeaderCommitted,
    NodesDiscovered,
    OperatorCommand,
    ReplicaInput,
    Retune,
    SendGossip,
    SendPeer,
    SendReply,
    VerdictChanged,
    parse_membership_change,
)
from cluster.core.errors import TemporarilyUnavailable, UsageError
from cluster.core.gossip.machine import RUMOUR, Gossip
from cluster.core.gossip.ready import GossipReady, GossipReceived, RemoveNode, SetKey
from cluster.core.gossip.ready import Tick as GossipTick
from cluster.core.gossip.status import GossipStatus
from cluster.core.kv.lease_clock import LeaseClock
from cluster.core.kv.ops import (
    LEASE,
    READS,
    SERIALIZABLE,
    UNTIMED_COMMANDS,
    WATCH_REQUESTS,
    Acknowledge,
    Put,
    Reply,
    TimeToLive,
    Watch,
    WatchRequest,
    encode_command,
)
from cluster.core.kv.store import Store
from cluster.core.kv.validation import is_small_put, validation_error
from cluster.core.kv.watch import Watches, WatchReply
from cluster.core.policy import Policy, RaftPolicy
from cluster.core.proposals import PendingProposals, WaitingRead
from cluster.core.raft.compaction import SnapshotTrigger
from cluster.core.raft.election import check_can_time_out
from cluster.core.raft.machine import Raft
from cluster.core.raft.messages import Entry, HardState, Snapshot
from cluster.core.raft.ready import (
    ChangeMembership,
    Compact,
    ExpireElectionTimer,
    Persisted,
    ProcessResumed,
    Propose,
    RaftInput,
    ReadIndex,
    ReadReady,
    Ready,
    Tick,
    TransferLeadership,
)
from cluster.core.types import PENDING_PROPOSALS_MAX, RUMOURS_MAX, Micros, NodeId, Rng, Role, sorted_by_number

RUMOUR_CHARS_MAX = 200
# The gossip key under which a leader publishes its term, so that non-voters can redirect clients to it.
LEADER_KEY = "raft/leader"


class Replica:
    """The state machine of one node.

    Args:
        members: All nodes. Each takes part in gossip, but not necessarily in Raft.
        voters: The initial Raft voters.
        dice: The random number generator.
        generation: A number that must increase on every restart, so that gossip peers notice the restart.
        hard, entries, snapshot: The Raft hard state, log entries and snapshot that were recovered from disk.
        base: The index and term of the entry before `entries`.

    Attributes:
        raft: The Raft state machine. On a node outside the Raft group, it is None until the first Raft message arrives.
        due_us: The value of `deadline()`, for hot paths that avoid the call.
        advanced_heartbeats: The nodes for which the latest gossip message carried a newer generation or heartbeat.
    """

    def __init__(
        self,
        node: NodeId,
        members: Sequence[NodeId],
        voters: Sequence[NodeId],
        policy: Policy,
        dice: Rng,
        generation: int,
        hard: HardState = HardState(),
        entries: Sequence[Entry] = (),
        snapshot: Snapshot | None = None,
        base: tuple[int, int] = (0, 0),
    ) -> None:
        self.node = node
        self.members = tuple(sorted_by_number(members))
        self.store = Store() if snapshot is None else Store.load(snapshot.data)
        self.raft: Raft | None = None
        self._policy = policy.raft
        self._create_raft: Callable[[], Raft] = lambda: Raft(node, voters, self._policy, dice)
        if node in voters or hard.term or snapshot is not None:
            self.raft = Raft(node, voters, policy.raft, dice, hard=hard, entries=entries, snapshot=snapshot, base=base)
        self.gossip = Gossip(node, self.members, generation, policy.gossip, dice, is_closed=True)
        self.detector = FailureDetector(policy.detect, [member for member in self.members if member != node])
        self._proposals = PendingProposals()
        self._reads: dict[int, WaitingRead] = {}  # reads that await ReadIndex confirmation, by context
        self._confirmed: deque[tuple[int, WaitingRead]] = deque()  # (read index, read), in index order
        self._last_read_context = 0
        self._rumours_started = 0
        self._lease_clock = LeaseClock()
        self._watches = Watches()
        self._compaction = SnapshotTrigger(policy.raft.snapshot_every, snapshot)
        self._gossip_or_detector_due_us: Micros = 0  # the earlier of the gossip and failure detector deadlines
        self.due_us: Micros = 0
        self.advanced_heartbeats: list[NodeId] = []

    def set_raft_policy(self, policy: RaftPolicy) -> None:
        """Replace the Raft policy. A change of `snapshot_every` has no effect on a running replica."""
        self._policy = policy
        if self.raft is not None:
            self.raft.retune(policy)

    def handle(self, input: ReplicaInput, now: Micros) -> list[Effect]:
        """Process one input and return its effects, which the caller must perform in order."""
        effects: list[Effect] = []
        INPUT_HANDLERS[type(input)](self, input, now, effects)
        self.due_us = self._gossip_or_detector_due_us
        if self.raft is not None and self.raft.due_us < self.due_us:
            self.due_us = self.raft.due_us
        return effects

    def deadline(self) -> Micros:
        """Return the time at which the next `Tick` is due, or 0 before the first input."""
        return self.due_us

    def update_deadline(self) -> None:
        """Recompute `deadline()` after a simulator has moved a timer of `raft` or `gossip`."""
        self._refresh_deadline()
        self.due_us = self._gossip_or_detector_due_us
        if self.raft is not None:
            self.due_us = min(self.due_us, self.raft.due_us)

    # ---- for telemetry ---------------------------------------------------------------------------------------

    @property
    def role(self) -> Role:
        if self.raft is None:
            return Role.OBSERVER
        role = self.raft.role
        config = self.raft.config
        if role is not Role.FOLLOWER or config.is_voter(self.node):
            return role
        return Role.LEARNER if self.node in config.learners else Role.OBSERVER

    @property
    def proposals_waiting(self) -> int:
        return len(self._proposals)

    @property
    def reads_waiting(self) -> int:
        return len(self._reads) + len(self._confirmed)

    @property
    def leader_hint(self) -> NodeId | None:
        """The node to redirect clients to: the known Raft leader or, on a non-voter, the newest leader in gossip."""
        if self.raft is not None and (self.raft.leader is not None or self.raft.config.is_voter(self.node)):
            return self.raft.leader
        claims = ((self.gossip.keys_of(member).get(LEADER_KEY, ""), member) for member in self.members)
        terms = [(int(term), member) for term, member in claims if term.isdecimal()]
        return max(terms)[1] if terms else None

    def gossip_status(self) -> GossipStatus:
        """Return the periodic report for the gossip and failure detector monitors."""
        return self.gossip.status(self.detector.policy)

    # ---- inputs ----------------------------------------------------------------------------------------------

    def _on_tick(self, input: Tick, now: Micros, effects: list[Effect]) -> None:
        if self.raft is not None and now >= self.raft.due_us:
            self._step_raft(input, now, effects)
        # Check on every tick: a stream of reads keeps postponing Raft's heartbeat timer, and must not delay expiry.
        self._propose_expiry(now, effects)
        if now >= self.gossip.deadline():
            self._process_gossip_ready(self.gossip.step(GossipTick(), now), now, effects)
        if self._watches:
            # A watcher that is far behind catches up by a limited amount per tick.
            _add_watch_replies(self._watches.advance(self.store), effects)
        self._check_detector(now, effects)

    def _on_gossip(self, input: FromGossip, now: Micros, effects: list[Effect]) -> None:
        ready = self.gossip.step(GossipReceived(input.sender, input.message), now)
        self.advanced_heartbeats = ready.evidence
        self._process_gossip_ready(ready, now, effects)

    def _on_operator_command(self, input: OperatorCommand, now: Micros, effects: list[Effect]) -> None:
        """Execute one of the verbs that `OperatorCommand` lists."""
        if input.verb == "transfer":
            self._submit_to_raft(TransferLeadership(input.argument), now, effects)
        elif input.verb in MEMBERSHIP_VERBS:
            self._submit_to_raft(parse_membership_change(input), now, effects)
        elif input.verb == TIMEOUT:
            self._expire_election_timer(now, effects)
        elif input.verb == START_TIMER:
            self.set_raft_policy(replace(self._policy, election_timers=True))
            if self.raft is not None:
                self.raft.state.reset_election_timer(now)
                self._step_raft(Tick(), now, effects)  # updates Raft's deadline
        elif input.verb == FORGET:
            self._forget(input.argument, now)
        elif input.verb == "rumour":
            key = f"{RUMOUR}/{self._rumours_started % RUMOURS_MAX}"
            self._rumours_started += 1
            self._process_gossip_ready(
                self.gossip.step(SetKey(key, input.argument[:RUMOUR_CHARS_MAX]), now), now, effects
            )

    def _expire_election_timer(self, now: Micros, effects: list[Effect]) -> None:
        if self.raft is None:
            raise UsageError(f"{self.node} is not a voter, so it has no election timer")
        check_can_time_out(self.raft.state, now)
        self._step_raft(ExpireElectionTimer(), now, effects)

    def _forget(self, node: NodeId, now: Micros) -> None:
        self.members = tuple([member for member in self.members if member != node])
        self.gossip.step(RemoveNode(node), now)
        self.detector.unwatch(node)
        self._update_unreachable_peers()

    def _submit_to_raft(
        self, request: ChangeMembership | TransferLeadership, now: Micros, effects: list[Effect]
    ) -> None:
        """Submit an operator request to Raft. Raise `UsageError` or `TemporarilyUnavailable` if it is rejected."""
        if self.raft is None:
            raise TemporarilyUnavailable("not leader")
        self.raft.validate(request)
        self._step_raft(request, now, effects)

    def _on_nodes_discovered(self, input: NodesDiscovered, now: Micros, effects: list[Effect]) -> None:
        new = [node for node in input.nodes if node not in self.members]
        self.members = tuple(sorted_by_number({*self.members, *new}))
        self.gossip.add_peers(new)
        self.detector.watch(new, now)
        self._refresh_deadline()

    def _on_process_resumed(self, input: ProcessResumed, now: Micros, effects: list[Effect]) -> None:
        """Notify the failure detector and Raft that this node's own process was paused."""
        self.detector.record_local_pause(input.gap_us, now)
        self._refresh_deadline()
        self._step_raft(input, now, effects)

    def _on_policy_change(self, input: Retune, now: Micros, effects: list[Effect]) -> None:
        self.gossip.retune_and_reschedule(input.gossip, now)
        self.detector.retune(input.detect, now)
        self._check_detector(now, effects)

    # ---- clients ---------------------------------------------------------------------------------------------

    def _serve_clients(self, requests: Sequence[FromClient], now: Micros, effects: list[Effect]) -> None:
        """Submit all writes in `requests` to Raft as one proposal, then start the reads."""
        if self.raft is None:
            effects.extend(SendReply(request.token, self._fail("not a voter")) for request in requests)
            return
        writes: list[tuple[int, bytes]] = []
        reads: list[WaitingRead] = []
        for request in requests:
            operation = request.operation
            if type(operation) is Put and is_small_put(operation):
                writes.append((request.token, encode_command(operation)))
            elif reason := validation_error(operation):
                effects.append(SendReply(request.token, Reply("fail", error=reason)))
            elif isinstance(operation, UNTIMED_COMMANDS):
                writes.append((request.token, encode_command(operation)))
            elif isinstance(operation, READS):
                reads.append((request.token, operation))
            elif isinstance(operation, WATCH_REQUESTS):
                self._handle_watch_request(request.token, operation, effects)
            else:
                writes.append((request.token, self._lease_clock.encode_with_timestamp(operation, now, self.store)))
        if writes:
            self._propose(writes, now, effects)
        for read in reads:
            self._read(read, now, effects)

    def _propose(self, writes: list[tuple[int, bytes]], now: Micros, effects: list[Effect]) -> None:
        room = PENDING_PROPOSALS_MAX - len(self._proposals)
        for token, _ in writes[room:]:
            effects.append(SendReply(token, self._fail("overloaded")))
        if room > 0:
            tokens, batch = zip(*writes[:room], strict=True)
            self._step_raft(Propose(batch), now, effects, tokens)

    def _read(self, read: WaitingRead, now: Micros, effects: list[Effect]) -> None:
        token, operation = read
        if not isinstance(operation, TimeToLive) and operation.mode == SERIALIZABLE:
            effects.append(SendReply(token, self.store.read(operation)))
        elif self.reads_waiting >= PENDING_PROPOSALS_MAX:
            effects.append(SendReply(token, self._fail("overloaded")))
        else:
            self._last_read_context += 1
            self._reads[self._last_read_context] = read
            self._step_raft(ReadIndex(self._last_read_context, getattr(operation, "mode", "") == LEASE), now, effects)

    def _fail(self, error: str) -> Reply:
        """Build a "fail" reply that includes the node to redirect the client to."""
        return Reply("fail", error=error, leader=self.leader_hint)

    # ---- Raft ------------------------------------------------------------------------------------------------

    def _step_raft(self, input: RaftInput, now: Micros, effects: list[Effect], tokens: Sequence[int] = ()) -> None:
        """Pass `input` to Raft and process its `Ready`. For a proposal, `tokens` has the token of each write."""
        raft = self.raft
        if raft is None:
            if type(input) is not FromPeer:
                return
            raft = self.raft = self._create_raft()  # a leader has added this observer to the cluster
        was_leader = raft.state.role is Role.LEADER
        ready = raft.step(input, now)
        is_leader = raft.state.role is Role.LEADER
        _add_raft_effects(ready, effects)
        if was_leader and not is_leader:
            # This must come first: entries applied in this step may have replaced the proposals in the log.
            self._abandon_proposals(effects)
        if tokens:
            self._track_proposals(ready, tokens, effects)
        if ready.snapshot_to_restore is not None:
            self.store = Store.load(ready.snapshot_to_restore.data)
            self._compaction.reset_after_snapshot(ready.snapshot_to_restore.index, len(ready.snapshot_to_restore.data))
        if ready.committed:
            self._apply(ready, effects)
        if ready.reads or self._confirmed:
            self._serve_confirmed_reads(ready, now, effects)
        if is_leader and ready.leader_commit:
            effects.append(EmitEvent(LeaderCommitted(ready.leader_commit, raft.term)))
        if was_leader is not is_leader:
            self._lease_clock.restart()
            self._gossip_leader_term(raft.term if is_leader else None, now, effects)
        if self._compaction.due and raft.may_compact(self.store.applied):
            self._compact(now, effects)

    def _gossip_leader_term(self, term: int | None, now: Micros, effects: list[Effect]) -> None:
        """Publish the term in which this node leads under `LEADER_KEY`. None means that it has stepped down."""
        value = "" if term is None else str(term)
        self._process_gossip_ready(self.gossip.step(SetKey(LEADER_KEY, value), now), now, effects)

    def _compact(self, now: Micros, effects: list[Effect]) -> None:
        """Snapshot the store and let Raft compact its log."""
        data = self.store.dump()
        self._compaction.reset_after_snapshot(self.store.applied, len(data))
        self._step_raft(Compact(self.store.applied, data), now, effects)

    def _track_proposals(self, ready: Ready, tokens: Sequence[int], effects: list[Effect]) -> None:
        """Remember the tokens of the writes if Raft accepted the proposal, or fail the writes if it rejected it."""
        if ready.accepted is not None:
            self._proposals.add(ready.accepted[0], tokens)
        elif ready.rejection:
            effects.extend(SendReply(token, self._fail(ready.rejection)) for token in tokens)

    def _apply(self, ready: Ready, effects: list[Effect]) -> None:
        """Apply committed entries in order, and reply to the clients that wait for them."""
        digests: list[tuple[int, int, int]] = []
        replies = self.store.apply_all(ready.committed_first, ready.committed, digests)
        if self._proposals:
            effects += [
                SendReply(token, reply) for token, reply in self._proposals.resolve(ready.committed_first, replies)
            ]
        if digests:
            effects += [EmitEvent(AppliedDigest(*mark)) for mark in digests]
        self._compaction.record_applied(ready.committed, self.store.applied)
        if self._watches:
            _add_watch_replies(self._watches.advance(self.store), effects)

    def _abandon_proposals(self, effects: list[Effect]) -> None:
        """Reply "unknown" to pending writes after losing leadership, because the next leader may still commit them."""
        reply = Reply("unknown", error="leadership lost before commit", leader=self.leader_hint)
        effects.extend(SendReply(token, reply) for token in self._proposals.abandon_all())

    def _serve_confirmed_reads(self, ready: Ready, now: Micros, effects: list[Effect]) -> None:
        for outcome in ready.reads:
            read = self._reads.pop(outcome.context)
            if isinstance(outcome, ReadReady):
                self._confirmed.append((outcome.index, read))
            else:
                effects.append(SendReply(read[0], self._fail(outcome.reason)))
        while self._confirmed and self._confirmed[0][0] <= self.store.applied:
            _, (token, operation) = self._confirmed.popleft()
            effects.append(SendReply(token, self.store.read(operation, self._lease_clock.read(now, self.store))))

    def _propose_expiry(self, now: Micros, effects: list[Effect]) -> None:
        """On the leader, propose a log entry that expires the key-value leases and sessions that are due."""
        if self.role is Role.LEADER and (entry := self._lease_clock.next_expiry_entry(now, self.store)) is not None:
            self._step_raft(Propose((entry,)), now, effects)

    # ---- watches ---------------------------------------------------------------------------------------------

    def _handle_watch_request(self, token: int, request: WatchRequest, effects: list[Effect]) -> None:
        if isinstance(request, Watch):
            _add_watch_replies([self._watches.open(token, request, self.store)], effects)
        elif isinstance(request, Acknowledge):
            self._watches.acknowledge(token, request.batches)
        else:
            _add_watch_replies(self._watches.close(token, self.store), effects)
        _add_watch_replies(self._watches.advance(self.store), effects)

    # ---- gossip and detection --------------------------------------------------------------------------------

    def _process_gossip_ready(self, ready: GossipReady, now: Micros, effects: list[Effect]) -> None:
        effects += [SendGossip(to, message) for to, message in ready.sends]
        for subject in ready.evidence:
            self.detector.record_heartbeat(subject, now)
        effects += [EmitEvent(rumour) for rumour in ready.learned]
        self._check_detector(now, effects)

    def _check_detector(self, now: Micros, effects: list[Effect]) -> None:
        """Run the failure detector if it is due, and pass the nodes that it has marked down to gossip."""
        if now >= self.detector.deadline():
            verdicts = self.detector.check(now)
            effects += [EmitEvent(verdict) for verdict in verdicts]
            if any(isinstance(verdict, VerdictChanged) for verdict in verdicts):
                self._update_unreachable_peers()
        self._refresh_deadline()

    def _update_unreachable_peers(self) -> None:
        self.gossip.set_unreachable([member for member in self.members if not self.detector.alive(member)])

    def _refresh_deadline(self) -> None:
        """Refresh the cached deadline. Call this after every change to gossip or the failure detector."""
        due_us = self.gossip.deadline()
        detector_due_us = self.detector.deadline()
        self._gossip_or_detector_due_us = due_us if due_us < detector_due_us else detector_due_us


def _add_raft_effects(ready: Ready, effects: list[Effect]) -> None:
    """Append the disk write, messages and events of `ready` to `effects`."""
    if ready.persist is not None:
        effects.append(ready.persist)
    for to, message in ready.sends:
        effects.append(SendPeer(to, message))  # usually one message, so a comprehension would be slower
    # Report Raft events before apply events, so that a truncation is reported before the entries that follow it.
    if ready.events:
        effects += [EmitEvent(event) for event in ready.events]


def _add_watch_replies(replies: list[WatchReply], effects: list[Effect]) -> None:
    effects.extend(SendReply(watch_reply.token, watch_reply.reply, watch_reply.more) for watch_reply in replies)


INPUT_HANDLERS: dict[type, Callable[[Replica, Any, Micros, list[Effect]], None]] = {
    Tick: Replica._on_tick,
    FromPeer: Replica._step_raft,
    FromGossip: Replica._on_gossip,
    FromClient: lambda replica, request, now, effects: replica._serve_clients((request,), now, effects),
    ClientBatch: lambda replica, batch, now, effects: replica._serve_clients(batch.requests, now, effects),
    Persisted: Replica._step_raft,
    OperatorCommand: Replica._on_operator_command,
    NodesDiscovered: Replica._on_nodes_discovered,
    ProcessResumed: Replica._on_process_resumed,
    Retune: Replica._on_policy_change,
}
