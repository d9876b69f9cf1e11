"""The real state of a simulated run at every step, for checking explanations.

The run is repeated without a trace recorder. Its Raft, gossip and detector objects, logs, disk bytes, network queue and
fault table are observed directly, so nothing here passes through the records that the explanations read.
"""

from bisect import bisect_right
from collections import defaultdict
from dataclasses import dataclass, field
from functools import cached_property
from operator import itemgetter

import pytest

from cluster.commands.places import Places
from cluster.core.detect.detector import FailureDetector
from cluster.core.detect.phi import DETECTORS
from cluster.core.effects import FromGossip, FromPeer
from cluster.core.raft import machine, replication
from cluster.core.raft.machine import Raft
from cluster.core.raft.membership import Membership
from cluster.core.raft.state import RaftState
from cluster.core.types import Role
from cluster.sim.machines.disk import Disk
from cluster.sim.machines.host import Host
from cluster.sim.machines.network import Link
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.world import World
from cluster.storage import wal_replay


@dataclass(frozen=True)
class RealState:
    """A node's Raft state. `terms` has the term of every entry, including those that a snapshot replaced."""

    role: str = "follower"
    term: int = 0
    vote: str | None = None
    leader: str | None = None
    commit: int = 0
    terms: tuple[int, ...] = ()
    first_index: int = 1
    durable_index: int = 0
    config: Membership = field(default_factory=Membership)
    votes: dict = field(default_factory=dict)
    acknowledged_index: int = 0  # a leader's view of what a quorum holds
    election_due_us: int | None = None
    leader_heard_us: int | None = None
    restarted: bool = False

    @property
    def last_index(self):
        return len(self.terms)

    @property
    def last_term(self):
        return self.terms[-1] if self.terms else 0

    def term_at(self, index):
        return self.terms[index - 1] if 1 <= index <= len(self.terms) else None

    def has_synced(self, index, term):
        return self.term_at(index) == term and self.durable_index >= index


@dataclass(frozen=True)
class RealEndpoint:
    """One node's copy of a gossip state. `keys` maps each key to its `KeyValue`."""

    generation: int
    heartbeat: int
    version: int
    keys: dict


@dataclass(frozen=True)
class RealMonitor:
    """A failure detector's raw data about one node."""

    arrival_us: int
    has_heartbeat: bool
    is_suspected: bool
    intervals: tuple


@dataclass(frozen=True)
class RealGossip:
    """A node's gossip and failure detector state."""

    endpoints: dict = field(default_factory=dict)
    monitors: dict = field(default_factory=dict)
    detect_policy: object = None
    gossip_policy: object = None
    suspended_until_us: int = 0

    def suspects(self, subject):
        return subject in self.monitors and self.monitors[subject].is_suspected

    def heartbeat(self, subject):
        endpoint = self.endpoints.get(subject)
        return None if endpoint is None else (endpoint.generation, endpoint.heartbeat)

    def has_rumour(self, text, origin=None):
        return any(
            key.startswith("rumour/") and entry.value == text and origin in (None, node)
            for node, endpoint in self.endpoints.items()
            for key, entry in endpoint.keys.items()
        )


def read_gossip(replica, previous):
    """Copy a replica's state. Unchanged parts are shared with the `previous` copy, to save memory."""
    detector = replica.detector
    decider = DETECTORS.index(detector._policy.decider)
    endpoints = {
        node: RealEndpoint(state.generation, state.heartbeat, state.max_version, dict(state.keys))
        for node, state in replica.gossip._endpoints.items()
    }
    monitors = {
        node: RealMonitor(peer.arrival_us, peer.has_heartbeat, peer.convicted[decider], tuple(peer.window._intervals))
        for node, peer in detector._subjects.items()
    }
    endpoints = previous.endpoints if endpoints == previous.endpoints else endpoints
    monitors = previous.monitors if monitors == previous.monitors else monitors
    return RealGossip(endpoints, monitors, detector._policy, replica.gossip._policy, detector._suspended_until_us)


@dataclass
class RealTurn:
    """One call of `Host.handle_input`."""

    step: int
    at_us: int
    local_us: int
    node: str
    epoch: int
    is_start: bool
    input: object
    message: int
    before: RealState
    after: RealState = None
    gossip_before: RealGossip = None  # empty in a new process
    gossip: RealGossip = None
    counted_heartbeats: list = field(default_factory=list)  # the nodes that were reported to the detector
    timer_expired: bool = False
    installed_snapshot: bool = False
    commit_config: Membership | None = None  # the configuration in force when the node, as leader, decided to commit
    replies: list = field(default_factory=list)  # the messages that Raft produced, even if they wait for the disk
    writes: list = field(default_factory=list)


@dataclass
class RealMessage:
    id: int
    sender: str
    receiver: str
    payload: object
    turn: RealTurn
    received: RealTurn | None = None
    lost_step: int | None = None
    lost_cause: str = ""
    culprits: frozenset = frozenset()  # the faults that can have caused the loss

    def is_pending_after(self, step):
        end = self.lost_step if self.received is None else self.received.step
        return self.turn.step <= step and (end is None or end > step)


@dataclass
class DiskImage:
    """The durable bytes of one node."""

    segments: list[bytes]
    snapshot: object

    @cached_property
    def log(self):
        replay = wal_replay.Replay()
        for position, segment in enumerate(self.segments, 1):
            replay.apply_segment(segment, "wal", last=position == len(self.segments))
        replay.reconcile(self.snapshot, "wal")
        return replay


def _value_at(timeline, step, default):
    position = bisect_right(timeline, step, key=itemgetter(0))
    return timeline[position - 1][1] if position else default


class GroundTruth:
    """Runs `setup` to its end and keeps what really happened."""

    def __init__(self, setup):
        self.setup = setup
        self.turns = defaultdict(list)  # by node
        self.messages = {}
        self.times = [0]
        self.process_changes = defaultdict(list)  # node -> (step, state)
        self.fault_starts = []  # (step, id, command)
        self.fault_ends = {}  # id -> step
        self.places = {0: Places(setup.zones)}  # after each step
        self.cut_off_clients = {}  # after each step, the (zone, node) pairs that a partition separates
        self._fault_targets = [(0, {})]  # (step, the targets of each active fault)
        self._disks = defaultdict(list)  # node -> (step, image)
        self._snapshot_terms = {}  # id of a snapshot's (index, term) -> the terms of the entries that it replaced
        self._terms = {}
        self._epochs = {}
        self._disk_versions = {}
        self._leases = {}
        self._turn = None
        self._step = 0
        self._arriving = None
        self._message_of_input = {}
        with pytest.MonkeyPatch.context() as patch:
            self._install(patch)
            run = SteppedRun(setup)
            self._observe_world(run.world)
            self._step = 1
            while not run.is_finished:
                run.advance(10_000)
            if self._turn.step > run.world.steps:  # the violation occurred while the faults were healed
                self._observe_world(run.world)
                self.times.append(run.world.now)
        self.steps = max(run.world.steps, self._turn.step)
        self.violation = run.violation
        self.policy = run.world.policy

    # ---- queries ------------------------------------------------------------------------------------------------

    def turns_until(self, node, step):
        turns = self.turns[node]
        return turns[: bisect_right(turns, step, key=lambda turn: turn.step)]

    def turns_at(self, node, step):
        return self.turns_until(node, step)[len(self.turns_until(node, step - 1)) :]

    def state(self, node, step):
        turns = self.turns_until(node, step)
        return turns[-1].after if turns else RealState()

    def gossip(self, node, step):
        turns = self.turns_until(node, step)
        return turns[-1].gossip if turns else RealGossip()

    def process(self, node, step):
        return _value_at(self.process_changes[node], step, "down")

    def fault_targets(self, fault, step):
        return _value_at(self._fault_targets, step, {}).get(fault, ())

    def is_on_disk(self, node, index, term, step):
        """Check whether a restart after `step` would recover this entry from the node's files."""
        image = _value_at(self._disks[node], step, None)
        if image.snapshot is not None and index <= image.snapshot.index:
            return self._snapshot_terms[image.snapshot.index, image.snapshot.term][index - 1] == term
        log = image.log
        return log.first_index <= index <= log.last_index and log.entries[index - log.first_index].term == term

    # ---- observation --------------------------------------------------------------------------------------------

    def _install(self, patch):
        def wrap(owner, name, wrapper):
            original = getattr(owner, name)
            patch.setattr(owner, name, lambda *arguments: wrapper(original, *arguments))

        wrap(World, "run", self._run)
        wrap(Host, "handle_input", self._take)
        wrap(Host, "deliver", self._post)
        wrap(Link, "send", self._send)
        wrap(Link, "send_gossip", self._send)
        wrap(Disk, "submit", self._submit)
        wrap(FailureDetector, "record_heartbeat", self._count_heartbeat)
        wrap(Raft, "step", self._raft_step)
        wrap(RaftState, "send", self._reply)
        wrap(machine, "on_election_timeout", self._timer_expired)
        wrap(replication, "commit_to", self._commit)
        for name, state in (("start", "up"), ("resume", "up"), ("pause", "paused"), ("crash", "down")):
            wrap(Host, name, lambda original, host, state=state: self._change_process(original, host, state))

    def _run(self, original, world, steps):
        for _ in range(steps):
            at_us, number, action, _ = world.callback_queue[0]
            self.times.append(at_us)
            self._observe_world(world)  # faults are healed between two steps, and that counts as the later one
            link = getattr(action, "__self__", None)
            self._arriving = self.messages[number] if isinstance(link, Link) else None
            try:
                original(world, 1)
            finally:
                if self._arriving is not None:  # no process was offered the message
                    self._lose(world, self._arriving, "cut" if link.cut else "dropped")
                self._observe_world(world)
            self._step += 1

    def _observe_world(self, world):
        leases = {lease.id: lease for lease in world.active_faults.active()}
        self.fault_starts += [
            (self._step, lease.id, lease.text) for lease in leases.values() if lease is not self._leases.get(lease.id)
        ]
        self.fault_ends |= dict.fromkeys(self._leases.keys() - leases.keys(), self._step)
        if leases != self._leases:
            self._fault_targets.append((self._step, {number: lease.targets for number, lease in leases.items()}))
        self._leases = leases
        self.places[self._step] = world.places
        routes = {
            (zone, node): world.find_client_route(zone, node) for zone in world.zones.names for node in world.nodes
        }
        cut = [pair for pair, route in routes.items() if any(link.fault and link.fault.cut for link in route)]
        self.cut_off_clients[self._step] = set(cut)
        for node, host in world.hosts.items():
            files = host.disk._files
            version = (
                tuple(files._segments),
                len(files._segments[files._newest_segment]),
                id(files.snapshot),
                host.epoch,
            )
            if version != self._disk_versions.get(node):
                self._disk_versions[node] = version
                self._disks[node].append(
                    (self._step, DiskImage([bytes(data) for data in files._segments.values()], files.snapshot))
                )

    def _change_process(self, original, host, state):
        self.process_changes[host.node].append((self._step, state))
        if state == "down":
            for input in host._backlog:
                if isinstance(input, FromPeer | FromGossip):
                    self._lose(host._world, self._message_of_input.pop(id(input)), "down")
        original(host)

    def _send(self, original, link, payload):
        world = link._world
        first = world.last_callback_id + 1
        original(link, payload)
        queued = {event[1] for event in world.callback_queue}
        for number in range(first, world.last_callback_id + 1):
            message = self.messages[number] = RealMessage(
                number, link.source.node, link.target.node, payload, self._turn
            )
            if number in queued:
                continue
            # A link loses a message as a whole, but a throttle rejects single copies of it.
            overflowed = link.fault.bytes_per_s and link._throttle._busy_until_us - world.now > 4_000_000
            self._lose(world, message, "cut" if link.cut else "throttle" if overflowed else "loss")

    def _lose(self, world, message, cause):
        causes = {"cut": "cut", "loss": "loss", "throttle": "bytes_per_s"}
        message.lost_step = self._step
        message.lost_cause = cause
        message.culprits = frozenset(
            lease.id
            for lease in world.active_faults.active()
            for link in lease.plan.links
            if (link.source, link.target) == (message.sender, message.receiver)
            and cause in causes
            and getattr(link, causes[cause])
        )

    def _post(self, original, host, input):
        if not isinstance(input, FromPeer | FromGossip):
            return original(host, input)
        message = self._arriving
        self._arriving = None
        self._message_of_input[id(input)] = message
        was_running = host.replica is not None
        accepted = original(host, input)
        if not accepted:
            self._lose(host._world, self._message_of_input.pop(id(input)), "full" if was_running else "down")
        return accepted

    def _take(self, original, host, input):
        node = host.node
        is_start = self._epochs.get(node) != host.epoch
        self._epochs[node] = host.epoch
        message = self._message_of_input.pop(id(input)) if isinstance(input, FromPeer | FromGossip) else None
        before = self.turns[node][-1].after if self.turns[node] else RealState()
        number = 0 if message is None else message.id
        turn = self._turn = RealTurn(
            self._step, host._world.now, host.node_time_us(), node, host.epoch, is_start, input, number, before
        )
        turn.gossip_before = RealGossip() if is_start else self.turns[node][-1].gossip
        self.turns[node].append(turn)
        if message is not None:
            message.received = turn
        if is_start and host.replica.raft is not None:
            self._read_log(host.replica.raft.state)
        try:
            original(host, input)
        finally:
            turn.after = self._read_state(host.replica)
            turn.gossip = read_gossip(host.replica, turn.gossip_before)

    def _read_state(self, replica):
        if replica.raft is None:
            return RealState(role=replica.role.value)
        state = replica.raft.state
        return RealState(
            role=replica.role.value,
            term=state.term,
            vote=state.vote,
            leader=state.leader,
            commit=state.commit,
            terms=self._terms[state.node],
            first_index=state.log.first_index,
            durable_index=state.storage.durable_index,
            config=state.config,
            votes=dict(state.votes),
            acknowledged_index=state.quorum_index() if state.role is Role.LEADER else 0,
            election_due_us=state.election_due_us,
            leader_heard_us=state.leader_contact_us,
            restarted=state.restarted,
        )

    def _read_log(self, state):
        log = state.log
        compacted = ()
        if state.snapshot is not None:
            key = (state.snapshot.index, state.snapshot.term)
            if key not in self._snapshot_terms:  # this node has just taken it
                self._snapshot_terms[key] = self._terms[state.node][: state.snapshot.index]
            compacted = self._snapshot_terms[key][: log.first_index - 1]
        self._terms[state.node] = (*compacted, *[entry.term for entry in log.slice(log.first_index, log.last_index)])

    def _raft_step(self, original, raft, input, now):
        ready = original(raft, input, now)
        self._turn.installed_snapshot |= ready.snapshot_to_restore is not None
        if ready.persist is not None or raft.state.node not in self._terms:
            self._read_log(raft.state)
        return ready

    def _count_heartbeat(self, original, detector, subject, now):
        self._turn.counted_heartbeats.append(subject)
        original(detector, subject, now)

    def _submit(self, original, disk, persist):
        self._turn.writes.append(persist.token)
        original(disk, persist)

    def _reply(self, original, state, receiver, message, *promises):
        self._turn.replies.append(message)
        original(state, receiver, message, *promises)

    def _timer_expired(self, original, state, now):
        self._turn.timer_expired = True
        original(state, now)

    def _commit(self, original, state, index):
        if state.role is Role.LEADER:
            self._turn.commit_config = state.config
        original(state, index)
