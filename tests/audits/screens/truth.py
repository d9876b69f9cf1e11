"""Runs a generated run again, and keeps the simulator's own state beside the dashboard's view at sampled times.

Nothing here reads the view or the code that builds it.
"""

import random
from bisect import bisect_right
from collections import defaultdict
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from itertools import accumulate, groupby, pairwise, takewhile
from typing import NamedTuple

from cluster.commands import parse
from cluster.commands.places import Places
from cluster.core.detect.events import VerdictChanged
from cluster.core.detect.phi import DETECTORS
from cluster.core.gossip.ready import RumourReceived
from cluster.core.raft.ready import Persisted
from cluster.core.types import MS
from cluster.sim.branches.lab_reporter import LabReporter
from cluster.sim.faults.commands import execute_command
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.sim.workload.clients import find_client_number
from cluster.telemetry.events import FaultBegan, FaultEnded, NodeState, SupervisorTick
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import NOT_SWAPPED
from cluster.telemetry.tracing.field_changes import read_fields
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate, GossipUpdate
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import FIELDS, ExternalEvent, Turn
from cluster.telemetry.view import EMPTY
from tests.tui.simulated_clients import OperationCounter

NEVER_US = 1 << 62
EVEN_SAMPLES = 12
# Screens are most often wrong just after a fault has begun or ended, so each change gets one more sample this soon.
AFTER_CHANGE_US = 400 * MS
COUNT_INTERVAL_US = 500 * MS  # between two counts of the clients' operations, as in a live lab
_WATCHED_FIELDS = {"role", "term", "leader", "commit", "last_index", "durable_index", "vote", "applied"}
_TERM_RUNS_MAX = 100  # more than any run has


class Node(NamedTuple):
    process: str  # "up", "paused" or "down"
    role: str = ""
    term: int = 0
    commit: int = 0
    last_index: int = 0
    durable_index: int = 0
    leader: str | None = None
    suspects: frozenset = frozenset()
    has_rumor: bool = False
    vote: str | None = None
    applied: int = 0
    term_runs: tuple = ()  # the first index of each term in the log, and that term

    def term_at(self, index):
        """Return the term of an entry, or 0 if the log is shorter."""
        terms = [term for first, term in self.term_runs if first <= index <= self.last_index]
        return terms[-1] if terms else 0


class Timers(NamedTuple):
    """What a node's timers show when it reports. `left_us` has the time to each limit, by (peer, detector)."""

    at_us: int
    election_us: int
    left_us: dict


@dataclass
class Silence:
    """The time between two heartbeats of a peer.

    `counted_us` is its length as the observer counts it. `convictions` has the time and the counted silence at which
    each detector suspected the peer, or would have.
    """

    began_us: int
    own_start_us: int  # on the observer's clock, and later by its pauses
    ended_us: int = NEVER_US
    counted_us: int = 0
    convictions: dict = field(default_factory=dict)


@dataclass
class Fault:
    number: int
    kind: str
    text: str
    targets: tuple
    began_us: int
    until_us: int  # as planned; a crash ends a pause early
    ended_us: int = NEVER_US


@dataclass(frozen=True)
class Moment:
    """The cluster from `at_us` until the next moment.

    `cut` has the partitioned links, and `dead_links` also those that lose every message. `disks` has the faulty ones.
    `delays_us` has the least time that distance and faults add on each link. `link_faults` and `node_faults` have
    the conditions that the simulator applies.
    """

    at_us: int
    nodes: dict
    cut: frozenset
    dead_links: frozenset
    disks: dict
    drifts: dict
    places: Places
    delays_us: dict
    link_faults: dict
    node_faults: dict

    @property
    def majority(self):
        return len(self.nodes) // 2 + 1

    @cached_property
    def running(self):
        return frozenset(name for name, node in self.nodes.items() if node.process == "up")

    @cached_property
    def writable(self):
        return {name for name in self.running if self.disks.get(name) not in ("hang", "fail")}

    @cached_property
    def leader(self):
        """The node, running or paused, that leads the highest term, unless a majority has left that term."""
        leaders = [name for name, node in self.nodes.items() if node.role == "leader"]
        leader = max(leaders, key=lambda name: self.nodes[name].term, default="")
        ahead = [node for node in self.nodes.values() if leader and node.term > self.nodes[leader].term]
        return leader if len(ahead) < self.majority else ""

    def reached_by(self, name, among=None):
        """Return the running nodes that can exchange messages with a node, including itself."""
        nodes = self.running if among is None else among
        return {peer for peer in nodes if not {(name, peer), (peer, name)} & self.dead_links}

    def largest_group(self, among):
        return max((len(self.reached_by(name, among)) for name in among), default=0)

    @cached_property
    def has_writable_majority(self):
        return self.largest_group(self.writable) >= self.majority

    def can_commit(self, name):
        """Return whether the node leads, and reaches a majority that can write to disk."""
        is_leading = name == self.leader and name in self.running
        return is_leading and len(self.reached_by(name, self.writable)) >= self.majority

    def is_unreachable(self, observer, peer):
        """Return whether no path is left for heartbeats. Gossip needs both directions, and running relays."""
        return peer not in _find_reached(observer, tuple(self.nodes), self.running, self.dead_links)

    def outages(self, observer, peer):
        """Return what stops the peer's heartbeats: any of "down", "paused" and "unreachable"."""
        found = {self.nodes[peer].process} - {"up"}
        return found | {"unreachable"} if self.dead_links and self.is_unreachable(observer, peer) else found


@lru_cache(maxsize=1_000)
def _find_reached(observer, nodes, running, dead_links):
    reached = {observer}
    relays = [observer]
    while relays:
        relay = relays.pop()
        for other in set(nodes) - reached:
            if not {(relay, other), (other, relay)} & dead_links:
                reached.add(other)
                relays += [other] if other in running else []
    return reached


@dataclass
class Write:
    token: int
    began_us: int
    ended_us: int = NEVER_US


class Verdict(NamedTuple):
    at_us: int
    observer: str
    peer: str
    is_suspected: bool


class Success(NamedTuple):
    at_us: int
    latency_us: int
    is_read: bool


class Receipt(NamedTuple):
    at_us: int
    node: str
    sender: str


class History:
    """Everything that happened in a run, and in `views` the dashboard's view at each sampled time.

    A run with zones gets the clients of a live lab, once it has a leader. `commands` has further commands, by time.
    """

    def __init__(self, setup, end_us, sample_times_us=(), commands=()):
        self.setup = setup
        self.end_us = end_us
        self.moments = []
        self.faults = {}
        self.verdicts = []
        self.receipts = []  # of the rumor, the origin's first
        self.heartbeats_us = defaultdict(list)  # by (observer, peer)
        self.limits_us = defaultdict(list)  # by (observer, peer): each time, and the silence that φ allowed from then
        self.silences = defaultdict(list)  # by (observer, peer)
        self.timers = defaultdict(list)  # by node
        self.writes = defaultdict(list)  # to disk, by node
        self.successes = defaultdict(list)  # of those clients, by zone
        self.clients_began_us = None
        self.views = {}
        self._view = EMPTY
        self._has_changed = True
        self._world = None
        self._reruns = {}
        self._simulate(set(sample_times_us), dict(commands))
        self._times_us = [moment.at_us for moment in self.moments]

    def rerun(self, command, at_us, end_us):
        """Return the history of the same run with one more command. It has no views."""
        key = (command, at_us, end_us)
        if key not in self._reruns:
            self._reruns[key] = History(self.setup, end_us, commands={at_us: command})
        return self._reruns[key]

    def at(self, at_us):
        return self.moments[max(0, bisect_right(self._times_us, at_us) - 1)]

    def between(self, start_us, end_us):
        """Return the moments that were current at some time in the period."""
        first = max(0, bisect_right(self._times_us, start_us) - 1)
        return self.moments[first : bisect_right(self._times_us, end_us)]

    def last_heartbeat_us(self, observer, peer, at_us):
        arrivals_us = self.heartbeats_us[observer, peer]
        index = bisect_right(arrivals_us, at_us)
        return arrivals_us[index - 1] if index else 0

    def highest_commit(self, at_us):
        """Return the highest commit index that any node has had by then."""
        return self._highest_commits[max(0, bisect_right(self._times_us, at_us) - 1)]

    @cached_property
    def _highest_commits(self):
        return list(accumulate((max(node.commit for node in each.nodes.values()) for each in self.moments), max))

    @cached_property
    def commit_times_us(self):
        """Each time at which the highest commit index rose."""
        commits = pairwise([0, *self._highest_commits])
        return [at_us for at_us, (before, after) in zip(self._times_us, commits, strict=True) if after > before]

    def measure_us(self, start_us, end_us, holds):
        """Return for how much of the period a condition on the moment held."""
        moments = self.between(start_us, end_us)
        ends_us = [*(moment.at_us for moment in moments[1:]), end_us]
        periods = zip(moments, ends_us, strict=True)
        return sum(until_us - max(start_us, moment.at_us) for moment, until_us in periods if holds(moment))

    @cached_property
    def fault_changes_us(self):
        return sorted({at_us for fault in self.faults.values() for at_us in (fault.began_us, fault.ended_us)})

    @cached_property
    def places_changes_us(self):
        return [after.at_us for before, after in pairwise(self.moments) if before.places is not after.places]

    @cached_property
    def suspicion_moments(self):
        """The moments at which a suspicion, a process or a blocked link changed."""

        def summarize(moment):
            return moment.dead_links, [(node.process, node.suspects) for node in moment.nodes.values()]

        return [next(alike) for _, alike in groupby(self.moments, summarize)]

    @cached_property
    def role_changes(self):
        """Each change of a node's role or term, as (time, name, node before, node after)."""
        changes = []
        for before, after in pairwise(self.moments):
            for name, node in after.nodes.items():
                old = before.nodes[name]
                if (old.role, old.term) != (node.role, node.term):
                    changes.append((after.at_us, name, old, node))
        return changes

    def _simulate(self, sample_times_us, commands):
        setup = self.setup
        counter = OperationCounter()
        reporter = LabReporter(self._fold) if sample_times_us else None
        stepped = SteppedRun(setup, counter.listen, TurnRecorder(self._record, reporter))
        world = self._world = stepped.world
        self.policy = world.policy
        count_times_us = range(COUNT_INTERVAL_US, self.end_us + 1, COUNT_INTERVAL_US) if setup.zones else ()
        for now_us in sorted({*sample_times_us, *count_times_us, *commands, self.end_us}):
            while world.callback_queue[0][0] <= now_us:
                if self._has_changed:
                    self._add_moment(world)
                stepped.advance(1)
            self._add_moment(world)
            if now_us in commands:
                execute_command(world, parse(commands[now_us]))
            if now_us in count_times_us:
                if self.clients_began_us is None and self.moments[-1].leader:
                    self.clients_began_us = now_us
                    counter.start_clients(stepped)
                self._fold(counter.count(now_us))
            if now_us in sample_times_us:
                self._fold(SupervisorTick(now_us, cpu_us=0))  # it moves the clock even if every node is down
                self.views[now_us] = self._view
        self._record_successes(counter.lines, setup.zones)
        self._world = None

    def _record_successes(self, lines, zones):
        invoked_us = {}
        for line in lines:
            if line.kind == "invoke":
                invoked_us[line.process] = line.at_us
            elif line.kind == "ok" or line.error == NOT_SWAPPED:
                success = Success(line.at_us, line.at_us - invoked_us[line.process], line.f == "read")
                self.successes[zones.zone_of_client(find_client_number(line.process))].append(success)

    def _fold(self, event):
        self._view = fold(self._view, event)
        if isinstance(event, NodeState) and self._world:
            self.timers[event.node].append(_read_timers(self._world, event.node))

    def _record(self, record):
        if isinstance(record, ExternalEvent):
            self._has_changed = True
            event = record.event
            if isinstance(event, FaultBegan):
                fault = Fault(event.id, event.kind, event.text, event.targets, event.at_us, event.until_us)
                self.faults.setdefault(event.id, fault)
            elif isinstance(event, FaultEnded):
                self.faults[event.id].ended_us = event.at_us
        elif isinstance(record, Turn):
            self._has_changed |= any(change.field in _WATCHED_FIELDS for change in record.changed)
            self._record_writes(record)
            for report in record.reports:
                self._record_report(record, report)

    def _record_writes(self, turn):
        writes = self.writes[turn.node]
        if turn.input_kind == START or isinstance(turn.input, Persisted):
            for write in takewhile(lambda write: write.ended_us == NEVER_US, reversed(writes)):
                if turn.input_kind == START or write.token <= turn.input.token:
                    write.ended_us = turn.at_us
        writes += [Write(token, turn.at_us) for token in turn.writes]

    def _record_report(self, turn, report):
        if isinstance(report, DetectorUpdate):
            for peer in report.arrivals:
                self.heartbeats_us[turn.node, peer].append(turn.at_us)
            for each in report.subjects:
                limit_us = each.silence_limits_us[DETECTORS.index(each.decider)]
                self.limits_us[turn.node, each.subject].append((turn.at_us, limit_us))
                self._record_silence(turn, report, each)
        elif isinstance(report, VerdictChanged):
            self.verdicts.append(Verdict(turn.at_us, turn.node, report.subject, report.convicted))
            self._has_changed = True
        elif isinstance(report, RumourReceived):
            self.receipts.append(Receipt(turn.at_us, turn.node, report.sender))
            self._has_changed = True
        elif isinstance(report, GossipUpdate) and report.endpoints:
            self._has_changed = True

    def _record_silence(self, turn, update, subject):
        silences = self.silences[turn.node, subject.subject]
        own_start_us = update.now_us - subject.silence_us + subject.grace_us
        if subject.subject in update.arrivals or turn.input_kind == START or not silences:
            if silences and turn.input_kind != START:
                silences[-1].ended_us = turn.at_us
                silences[-1].counted_us = update.now_us - silences[-1].own_start_us
            silences.append(Silence(turn.at_us, own_start_us))
        silences[-1].own_start_us = own_start_us
        for detector, is_convicted in zip(DETECTORS, subject.convicted, strict=True):
            if is_convicted:
                silences[-1].convictions.setdefault(detector, (turn.at_us, subject.silence_us))

    def _add_moment(self, world):
        self._has_changed = False
        faults = {(link.source.node, link.target.node): link.fault for link in world.links if link.fault}
        plan = world.active_faults.plan()
        moment = Moment(
            at_us=world.now,
            nodes={name: self._read_node(world, host) for name, host in world.hosts.items()},
            cut=frozenset(link for link, fault in faults.items() if fault.cut),
            dead_links=frozenset(link for link, fault in faults.items() if fault.cut or fault.loss >= 1),
            disks={fault.node: fault.disk for fault in plan.nodes if fault.disk != "ok"},
            drifts={fault.node: fault.drift for fault in plan.nodes if fault.drift != 1},
            places=world.places,
            delays_us=_read_delays_us(world) if world.zones else {},
            link_faults=faults,
            node_faults={fault.node: fault for fault in plan.nodes},
        )
        self.moments.append(moment)

    def _read_node(self, world, host):
        replica = host.replica
        if replica is None:
            last = self.moments[-1].nodes[host.node]
            return last._replace(process="down", role="", suspects=frozenset(), has_rumor=False)
        raft = replica.raft
        return Node(
            process="paused" if host.paused else "up",
            role=replica.role.value,
            term=raft.term,
            commit=raft.commit,
            last_index=raft.last_index,
            durable_index=dict(zip(FIELDS, read_fields(replica), strict=True))["durable_index"],
            leader=raft.leader,
            suspects=frozenset(peer for peer in world.hosts if not replica.detector.alive(peer)),
            has_rumor=bool(self.receipts) and "deploy" in replica.gossip.keys_of(self.receipts[0].node).values(),
            vote=raft.vote,
            applied=replica.store.applied,
            term_runs=raft.state.log.runs(_TERM_RUNS_MAX),
        )


def record_history(run):
    return History(run.branch.setup, run.end_us, [*_choose_sample_times(run), run.end_us])


def _read_timers(world, node):
    host = world.hosts[node]
    now_us = host.node_time_us()
    left_us = {}
    for each in host.replica.detector.inspect_all(now_us):
        for detector, limit_us in zip(DETECTORS, each.silence_limits_us, strict=True):
            left_us[each.subject, detector] = limit_us - each.silence_us + each.grace_us
    return Timers(world.now, (host.replica.raft.state.election_due_us or 0) - now_us, left_us)


def _read_delays_us(world):
    delays_us = {}
    for link in world.links:
        ends = (link.source.node, link.target.node)
        delays_us[ends] = world.zones.one_way_us(*ends)
        if link.fault:
            delays_us[ends] += max(0, link.fault.delay_us - link.fault.jitter_us)
    return delays_us


def _choose_sample_times(run):
    rng = random.Random(run.branch.setup.seed)
    faults = [record.event for record in run.faults.values()]
    first_us = faults[0].at_us
    step_us = (run.end_us - first_us) // EVEN_SAMPLES
    times_us = [first_us + index * step_us + rng.randrange(step_us) for index in range(EVEN_SAMPLES)]
    for fault in faults:
        times_us += [at_us + rng.randrange(AFTER_CHANGE_US) for at_us in (fault.at_us, fault.until_us)]
    return sorted(times_us)
