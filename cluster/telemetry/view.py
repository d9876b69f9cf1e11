"""`ClusterView`, the immutable state of a lab at one moment. Every screen is drawn from it.

A view is built from events, and only by `fold(view, event)`. It stores each node's actual state separately from its
reported state. For example, after n1 is killed, its process is "down", while its last report may still say that it is
the leader. Every collection in a view is bounded and keeps its newest items.

Timestamps are read from the host's monotonic clock. Fields named `lab_us` are in lab time.

Where a field has `name=`, that name is its key in serialized form. Python code uses the attribute name.
"""

from enum import StrEnum
from functools import lru_cache

import msgspec

from cluster.commands.dialect import USER_NODE_LAB, Dialect, zoned_dialect
from cluster.commands.places import NO_PLACES, Places
from cluster.commands.tuning import Tuning
from cluster.commands.zones import Zones
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.servers import ServerInfo, build_server_dialect
from cluster.telemetry.event_types.traffic import KIND_USER_NODES
from cluster.telemetry.events import (
    AckedWritesVerified,
    CheckStatusChanged,
    CommandDone,
    FaultBegan,
    LabOpened,
    MembershipReported,
    NodeState,
    Opinion,
    OpsCounted,
    PeerState,
    PlacesChanged,
    RumourLearned,
    TermRun,
    TuningChanged,
    UnexpectedExit,
    VoteReported,
)
from cluster.telemetry.impact.model import Impact, SuspicionHistory
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.reducers.traffic_view import TrafficView
from cluster.telemetry.run_story.model import Story

SAMPLES_MAX = 240  # two minutes of samples
SAMPLE_INTERVAL_US: Micros = 500_000
LEADER_TERMS_MAX = 64
VOTES_MAX = 200
SUSPICIONS_MAX = 200
RUMOURS_MAX = 8
EXITS_MAX = 100
# Higher than a real lab can reach. These limits protect against damaged recordings.
FAULTS_MAX = 300
PAST_FAULTS_MAX = 100
CHECKS_MAX = 100
CLIENTS_MAX = 100
SPEEDS_MAX = 2_000  # two per freeze; a duration includes any freeze that is no longer listed
TUNINGS_MAX = 64
UNDOABLE_TUNINGS_MAX = 200
PROCESS_CHANGES_MAX = 600
PARTITIONS_MAX = 64
CLOCK_CHANGES_MAX = 400


class Overwrite(msgspec.Struct, frozen=True, array_like=True):
    """The entries `first_index` to `last_index` that a node discarded. `runs` and `names` describe its log before."""

    at_us: Micros
    first_index: int
    last_index: int
    runs: tuple[TermRun, ...]
    names: dict[int, str]


class NodeView(msgspec.Struct, frozen=True):
    """One node: the actual state of its process, and its last reported state."""

    node: NodeId
    # From the supervisor.
    process: str = "starting"  # "starting" | "up" | "paused" | "down"
    pid: int = 0
    epoch: int = 0  # incremented for each process started for this node
    since_us: Micros = 0  # when the process entered its current state
    reason: str = msgspec.field(default="", name="why")  # the reason for the process state, for display
    side: int = 0  # the index of the node's side in `ClusterView.sides`; 0 without a partition
    # From the node. `state` is None until the first report, and goes stale after a pause or crash.
    state: NodeState | None = None
    cpu_percent: float = 0.0  # of one core, over the last interval
    # The node measures the length of a pause from the jump in its clock.
    last_pause_us: Micros = msgspec.field(default=0, name="frozen_us")
    warning_count: int = msgspec.field(default=0, name="complaints")  # the number of warnings that it reported
    last_warning: str = msgspec.field(default="", name="last_complaint")
    # The node's counts of dropped messages, by peer, when the current partition started.
    dropped_before: tuple[tuple[NodeId, int], ...] = ()
    # The peers that a user-supplied node suspects, with their real state when it began to. None if it has not said.
    suspects: dict[NodeId, SuspicionCause | None] | None = None
    # A running server's latest opinions of its peers. Its opinion of any other peer is unknown.
    opinions: dict[NodeId, Opinion] = {}
    overwrite: Overwrite | None = None  # the latest one of this process
    entry_names: dict[int, str] = {}  # of a user-supplied node's newest log entries, by index


class FaultView(msgspec.Struct, frozen=True):
    """An active fault."""

    fault: FaultBegan


class PastFault(msgspec.Struct, frozen=True):
    """A fault that has ended. `residue` describes any effects that outlast it, such as lost data."""

    fault: FaultBegan
    ended_us: Micros
    reason: str = msgspec.field(name="why")
    residue: str
    no_effect: str = ""  # as in `FaultEnded`


class LeaderTerm(msgspec.Struct, frozen=True):
    """One node's leadership in one term. `ended_us` is 0 while it lasts.

    The leadership ends when the node steps down or exits, or when a successor is elected. A partitioned leader may
    notice its successor late, so `resigned_us` can be later than `ended_us`.
    """

    node: NodeId
    term: int
    began_us: Micros
    ended_us: Micros = 0
    resigned_us: Micros = 0  # when the node stepped down or exited
    reason: str = msgspec.field(default="", name="why")
    stalled_us: Micros = 0  # the lab time before `resigned_us` in which it could not commit, if that was long


class SuspicionOutcome(StrEnum):
    """How a failure detector's decision compares with the real state of the peer. The values appear in JSON reports."""

    CORRECT = "true"  # the peer was down, paused or unreachable
    FALSE_POSITIVE = "false"  # the peer was healthy
    CLEARED = "cleared"  # the suspicion ended


class SuspicionCause(StrEnum):
    """The real state of a suspected peer. The values appear in JSON reports."""

    CRASHED = "crashed"
    PARTITIONED = "partitioned"
    PAUSED = "paused"
    DISK = "disk"  # only for servers, which may stop responding while they wait for a disk
    FALSE = "false"  # the peer was running and reachable


class ClassifiedSuspicion(msgspec.Struct, frozen=True):
    """The failure detector of the node `observer` started or stopped suspecting the peer `subject`.

    Attributes:
        phi_tenths: The detector's suspicion level φ, in tenths, or -1 if the detector has none.
        detection_us: The detection latency of a correct suspicion.
        cause: None if the suspicion ended.
        silence_us: The time for which the observer had received no heartbeat of the subject.
        state, previous_probe_us: As in `SuspicionChanged`.
    """

    at_us: Micros
    observer: NodeId
    subject: NodeId
    is_suspected: bool = msgspec.field(name="convicted")
    phi_tenths: int
    detector: str
    outcome: SuspicionOutcome = msgspec.field(name="truth")
    detection_us: Micros = msgspec.field(name="late_us")
    cause: SuspicionCause | None = None
    silence_us: Micros = 0
    state: PeerState | None = None
    previous_probe_us: Micros = 0


class Rumour(msgspec.Struct, frozen=True):
    """The spread of a test value by gossip. The module `rumours` says which nodes count.

    Attributes:
        learned: The nodes that count and have received it, in that order.
        waiting: The nodes that count and have yet to receive it. Once this is empty, `learned` never changes.
        learned_late: The receipts of the processes that do not count.
        crashes: The times of each node's latest crashes.
    """

    key: str
    origin: NodeId
    version: int
    text: str
    began_us: Micros
    learned: tuple[RumourLearned, ...] = ()
    waiting: tuple[NodeId, ...] = ()
    learned_late: tuple[RumourLearned, ...] = ()
    crashes: dict[NodeId, tuple[Micros, ...]] = {}

    def __hash__(self) -> int:
        return self.began_us + len(self.learned) + len(self.learned_late)  # `crashes` is not hashable

    def find_crash_us(self, node: NodeId, since_us: Micros) -> Micros | None:
        """Return the time of the node's first crash since `since_us`, or None."""
        return next((at_us for at_us in self.crashes.get(node, ()) if at_us >= since_us), None)


class Sample(msgspec.Struct, frozen=True, array_like=True):
    """The values of all sparkline metrics at one time."""

    at_us: Micros
    ops_per_s: float
    commit_per_s: float
    phi_max_tenths: int
    gossip_per_s: float
    dropped_per_s: float
    has_leader: bool
    interval_us: Micros = SAMPLE_INTERVAL_US  # that the rates cover; it is longer if no node has reported meanwhile


class Totals(msgspec.Struct, frozen=True, array_like=True):
    """Counters at the last sample, from which the next sample's rates are taken."""

    ops: int = 0
    commit: int = 0
    gossip: int = 0
    dropped: int = 0


class Speed(msgspec.Struct, frozen=True, array_like=True):
    """A change in the speed of lab time.

    Attributes:
        since_us: The time of the change on the host's clock.
        lab_us: The lab time of the change.
        pace: The new speed as a factor: 1 is real time, 0.5 is half speed, and 0 is frozen.
    """

    since_us: Micros
    lab_us: Micros
    pace: float


class TuningPeriod(msgspec.Struct, frozen=True, array_like=True):
    """The gossip and failure detector settings in force from `since_us` until the next period.

    `cause` is "start" for the initial settings, or the command that changed them: "tune", "undo" or "reset".
    """

    since_us: Micros
    tuning: Tuning
    cause: str


class HeartbeatReport(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One node's encoded failure detector statistics at one time. The module `heartbeat_reports` decodes `body`."""

    lab_us: Micros
    epoch: int  # the `NodeView.epoch` of the reporting process
    body: bytes


class ProcessChange(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A node's process entered `state`, which is as in `NodeView.process`."""

    at_us: Micros
    node: NodeId
    state: str


class ClockChange(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A node's clock jumped ahead by `jump_us`, and has run at the rate `drift` since."""

    lab_us: Micros
    node: NodeId
    jump_us: Micros
    drift: float


class Connectivity(msgspec.Struct, frozen=True, array_like=True):
    """Which nodes cannot reach each other, from `since_us` until that changes.

    `separated` groups the nodes that miss the same peers, as (nodes, peers), with the largest group first.
    """

    since_us: Micros
    separated: tuple[tuple[tuple[NodeId, ...], frozenset[NodeId]], ...]

    def separates(self, observer: NodeId, peer: NodeId) -> bool:
        return any(peer in peers and observer in nodes for nodes, peers in self.separated)


class SchedulingDelay(msgspec.Struct, frozen=True, array_like=True):
    """The supervisor woke up `delay_us` late."""

    at_us: Micros
    delay_us: Micros


class UnexplainedElection(msgspec.Struct, frozen=True, array_like=True):
    """An election that no fault or command caused."""

    at_us: Micros
    term: int


class CommitProgress(msgspec.Struct, frozen=True, array_like=True):
    """Detects stalled commits on the leader of `term`.

    `since_us` is the time since which writes have been pending without `commit` advancing, or 0 if none are pending.
    `advanced_us` is the time of the latest report in which it had advanced, or 0.
    """

    term: int = 0
    commit: int = 0
    since_us: Micros = 0
    advanced_us: Micros = 0

    def updated_from(self, leader: NodeState) -> CommitProgress:
        """Return the progress updated from a node's state. Non-leaders and stale leaders are ignored."""
        if leader.role != "leader" or leader.term < self.term:
            return self
        advanced_us = 0
        if leader.term == self.term:
            advanced_us = leader.at_us if leader.commit > self.commit else self.advanced_us
        if leader.last_index <= leader.commit and not leader.proposals_waiting:
            return CommitProgress(leader.term, leader.commit, 0, advanced_us)
        has_advanced = leader.commit > self.commit or not self.since_us
        return CommitProgress(leader.term, leader.commit, leader.at_us if has_advanced else self.since_us, advanced_us)


class ClusterView(msgspec.Struct, frozen=True):
    """The state behind every screen. Sequences are oldest first.

    Attributes:
        now_us: The displayed time. It follows the newest event, but stops while the lab is frozen.
        clients: The names of the attached processes, such as dashboards and scripts.
        operators: The `clients` that may send commands.
        kept: Whether the lab keeps running after the last operator detaches.
        closed: The reason why the lab stopped, or "" while it runs.
        clean: False if the lab stopped without an orderly shutdown.
    """

    lab: LabOpened | None = None  # the lab's configuration; None before the first event
    now_us: Micros = 0
    nodes: dict[NodeId, NodeView] = {}
    group: MembershipReported | None = None  # the newest cluster membership that a leader reported
    committed_group: MembershipReported | None = None  # the newest of those that is committed
    plan: FaultPlan = FaultPlan()  # the combined effect of the active link, clock and disk faults
    sides: tuple[tuple[NodeId, ...], ...] = ()  # the nodes on each side of a partition; one side if there is none
    faults: dict[int, FaultView] = {}  # the active faults, by ID
    past_faults: tuple[PastFault, ...] = ()
    exits: tuple[UnexpectedExit, ...] = ()
    leader_terms: tuple[LeaderTerm, ...] = msgspec.field(default=(), name="reigns")
    votes: tuple[VoteReported, ...] = ()
    verdicts: tuple[ClassifiedSuspicion, ...] = ()  # the decisions of the nodes' failure detectors
    rumours: tuple[Rumour, ...] = ()
    ops: OpsCounted | None = None  # the workload's latest operation totals and latency
    acked: AckedWritesVerified | None = None  # the latest check that no acknowledged write was lost
    # The latest status of each check, by name.
    checks: dict[str, CheckStatusChanged] = msgspec.field(default_factory=dict, name="lights")
    log: tuple[LogLine, ...] = ()  # the lines of the event pane
    log_total: int = 0  # the number of lines ever logged, including those that `log` no longer holds
    series: tuple[Sample, ...] = ()  # the samples for the sparklines
    frozen: bool = False
    clients: tuple[str, ...] = msgspec.field(default=(), name="seats")
    last_command: str = ""
    last_answer: str = ""  # the response to `last_command`
    last_ok: bool = True  # whether `last_command` succeeded
    lost: int = 0  # the number of events that the nodes dropped instead of reporting them
    closed: str = ""
    clean: bool = True
    totals: Totals = Totals()  # the counters at the newest sample in `series`
    speeds: tuple[Speed, ...] = ()  # changes in the speed of lab time
    # `events.ON_NEW_LEADER` if the lab will freeze when the next leader is elected, and otherwise "".
    freeze_condition: str = msgspec.field(default="", name="until")
    commit_progress: CommitProgress = msgspec.field(default=CommitProgress(), name="waiting")
    freeze_duration_us: Micros = msgspec.field(default=0, name="stood_us")  # duration of the current freeze
    operators: tuple[str, ...] = ()
    kept: bool = False
    faults_total: int = 0  # the number of faults, including those that `past_faults` no longer holds
    leader_terms_total: int = 0  # the number of terms, including those that `leader_terms` no longer holds
    tunings: tuple[TuningPeriod, ...] = ()  # the history of the gossip and failure detector settings
    undoable_tunings: tuple[TuningChanged, ...] = ()  # the `tune` commands that have not been reverted
    heartbeat_reports: dict[NodeId, tuple[HeartbeatReport, ...]] = {}  # by reporting node
    process_changes: tuple[ProcessChange, ...] = ()
    connectivity: tuple[Connectivity, ...] = ()  # the history, including healthy periods
    traffic: TrafficView = TrafficView()  # empty unless `has_user_nodes`
    forgotten: tuple[NodeId, ...] = ()  # the nodes that `forget` removed from `nodes`
    # The (version, text) of the rumours that `rumours` no longer holds, by "ORIGIN KEY".
    evicted_rumours: dict[str, tuple[int, str]] = {}
    scheduling_delays: tuple[SchedulingDelay, ...] = ()  # only those that are long enough to disturb the nodes
    unexplained_elections: tuple[UnexplainedElection, ...] = ()
    write_failures: dict[CommandOutcome, CommandDone] = {}  # why the recording or the history file stopped early
    story: Story = Story()
    reset_us: Micros = 0  # when the latest `reset` started the nodes with empty disks
    heartbeat_archive: dict[NodeId, tuple[HeartbeatReport, ...]] = {}  # a few of `heartbeat_reports`, kept for longer
    alarm_counts: dict[str, dict[SuspicionCause, int]] = {}  # all suspicions by detector, including shadow detectors
    impact: Impact = Impact()
    older_faults: tuple[PastFault, ...] = ()  # those before `past_faults`, which only the Faults screen needs
    suspicion_history: SuspicionHistory = SuspicionHistory()
    clock_changes: tuple[ClockChange, ...] = ()
    places: Places = NO_PLACES
    undoable_places: tuple[PlacesChanged, ...] = ()  # the commands that changed `places`, and are not reverted

    @property
    def zones(self) -> Zones:
        return self.places.zones

    @property
    def has_user_nodes(self) -> bool:
        """Whether the lab runs user-supplied nodes instead of the built-in ones."""
        return self.lab is not None and self.lab.kind == KIND_USER_NODES

    @property
    def servers(self) -> tuple[ServerInfo, ...]:
        """The real servers, such as etcd, that the lab runs as its nodes. They count as user-supplied nodes."""
        return () if self.lab is None else self.lab.servers

    @property
    def is_application(self) -> bool:
        """Whether the lab's server file has drivers or checks."""
        return bool(self.lab and self.lab.checks) or any(server.is_driver for server in self.servers)

    @property
    def has_members_probe(self) -> bool:
        return any(server.has_members for server in self.servers)

    def name_of(self, node: NodeId) -> str:
        """Return a server's name, such as "etcd2". Any other node ID is returned unchanged."""
        return next((server.name for server in self.servers if server.node == node), node)

    @property
    def dialect(self) -> Dialect:
        """The commands and targets that this kind of lab accepts, for the command parser."""
        if self.servers:
            return _build_server_dialect(self.servers)
        return USER_NODE_LAB if self.has_user_nodes else zoned_dialect(self.zones)

    @property
    def tuning(self) -> Tuning | None:
        """The gossip and failure detector settings in force, or None if the lab has not reported them."""
        return self.tunings[-1].tuning if self.tunings else None

    def undoable_tuning(self, client: str) -> TuningChanged | None:
        """Return the newest unreverted `tune` command that the attached process `client` sent, or None."""
        return next((event for event in reversed(self.undoable_tunings) if event.by == client), None)

    def tuning_at(self, at_us: Micros) -> Tuning | None:
        """Return the settings that were in force at `at_us`, or the oldest known ones for an earlier time."""
        started = [period for period in self.tunings if period.since_us <= at_us] or self.tunings[:1]
        return started[-1].tuning if started else None

    @property
    def latest_event_us(self) -> Micros:
        """The time of the newest event. It is ahead of `now_us` during a freeze."""
        return self.now_us + self.freeze_duration_us


EMPTY = ClusterView()


@lru_cache(maxsize=1)
def _build_server_dialect(servers: tuple[ServerInfo, ...]) -> Dialect:
    return build_server_dialect(servers)
