"""The telemetry events that a lab's nodes and supervisor report. Screens, monitors and recordings consume them.

A *lab* is a local cluster, and its *supervisor* is the process that starts the nodes and injects faults. A *client*,
such as the dashboard, attaches to the supervisor to receive events and send commands. A node *suspects*, or *convicts*,
a peer when its failure detector marks that peer down. *Safety evidence* is input for the checks of Raft's invariants.

Recordings store each event's msgspec tag and field order, and `faultline export` writes its name and field names, so
none of these may change. If a class is renamed, the module `exported_names` keeps its old name. A renamed field keeps
its old name through `msgspec.field(name=...)`.

Invariants:
- `at_us` is the machine's monotonic clock, which all processes share, read where the event occurred.
- A `NodeEvent` is one node's local view. A `TruthEvent` is a fact that the supervisor knows, such as a fault.
- Periodic events may be dropped, and the drops are counted. Events that the safety checks depend on are never dropped
  silently: their loss is reported as `TelemetryLost`.
"""

from __future__ import annotations

import msgspec

from cluster.commands.tuning import Tuning, TuningChange
from cluster.core.gossip.status import GossipStatus
from cluster.core.raft.reasons import RoleReason, VoteReason
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.exits import UnexpectedExit as UnexpectedExit
from cluster.telemetry.membership_events import MembershipReported as MembershipReported
from cluster.telemetry.membership_events import NodeAdded as NodeAdded
from cluster.telemetry.membership_events import NodeReady as NodeReady
from cluster.telemetry.membership_events import SnapshotSaved as SnapshotSaved
from cluster.telemetry.servers import ServerInfo
from cluster.telemetry.traffic import BUILT_IN, TrafficEvent
from cluster.telemetry.violations import ViolationDetail

# ---- events from nodes ----------------------------------------------------------------------------------------------


class PeerProgress(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A leader's replication progress for one follower. `state` is "probe", "replicate" or "snapshot"."""

    node: NodeId
    next_index: int
    match_index: int
    state: str
    ack_age_us: Micros  # since the follower's last response


class Belief(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One node's failure detector and gossip state for a peer.

    Attributes:
        phi_tenths: The suspicion level φ in tenths, capped at 999; -1 without samples.
        generation: Identifies the peer's process in gossip. It increases when the peer restarts.
        heartbeat: The newest known value of the peer's heartbeat counter.
        version: The newest known version of the peer's gossip keys.
        countdown_us: The time until the peer is suspected if no heartbeat arrives; 0 if it is already
            suspected, and -1 if unknown.
    """

    node: NodeId
    phi_tenths: int
    alive: bool
    generation: int
    heartbeat: int
    version: int
    countdown_us: Micros


class TermRun(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Consecutive log entries with the same term. They extend from `first_index` to the next `TermRun`."""

    first_index: int
    term: int


class NodeState(msgspec.Struct, frozen=True, array_like=True, tag="state"):
    """A node's periodic status, up to ten per second. `role` is a `Role` value. Counters restart with the process."""

    node: NodeId
    at_us: Micros
    epoch: int  # incremented for each process started for this node
    role: str
    term: int
    vote: NodeId | None
    leader: NodeId | None
    commit: int
    applied: int
    last_index: int
    log: tuple[TermRun, ...]  # the end of the log, as runs of entries with the same term, oldest first
    progress: tuple[PeerProgress, ...]  # empty unless leader
    quorum_age_us: Micros  # the time since a quorum last responded; -1 unless the node is a leader
    election_in_us: Micros  # the time until the election timer fires; -1 unless the node is a follower
    reads_waiting: int
    proposals_waiting: int
    disk_busy_us: Micros  # age of the oldest write not yet durable; 0 when idle
    fsync_us: Micros  # the median of recent fsync durations
    beliefs: tuple[Belief, ...]  # one per peer
    gossip_rounds: int
    membership_digest: int  # a checksum of the set of nodes that this node considers alive
    sent: int
    received: int
    dropped: tuple[tuple[NodeId, int], ...]  # (peer, messages that injected faults have dropped)
    rtt: tuple[tuple[NodeId, int], ...]  # (connected peer, smoothed round-trip time in microseconds)
    cpu_us: Micros  # CPU time used by this process so far
    telemetry_lost: int
    skew_us: Micros
    heartbeats: bytes = b""  # heartbeat arrivals since the previous state, from `heartbeat_reports.encode_report`
    gossip: GossipStatus | None = None  # for the gossip monitors; None in older recordings
    gossip_bytes_sent: int = 0  # the encoded size of all gossip datagrams, including those that a fault dropped


class RoleReported(msgspec.Struct, frozen=True, array_like=True, tag="role"):
    """A node's new role, term or leader. `reason` describes `cause` for display."""

    node: NodeId
    at_us: Micros
    role: str
    term: int
    leader: NodeId | None
    reason: str = msgspec.field(name="why")
    cause: RoleReason | None = None


class VoteReported(msgspec.Struct, frozen=True, array_like=True, tag="vote"):
    """The response of `node` to a vote request, or to a pre-vote if `pre`. `reason` describes `cause` for display."""

    node: NodeId
    at_us: Micros
    candidate: NodeId
    term: int
    pre: bool
    granted: bool
    reason: str
    cause: VoteReason | None = None


class SuspicionChanged(msgspec.Struct, frozen=True, array_like=True, tag="verdict"):
    """The failure detector of `node` started suspecting the peer `subject` (if `convicted`), or stopped doing so."""

    node: NodeId
    at_us: Micros
    subject: NodeId
    convicted: bool
    phi_tenths: int
    detector: str
    silence_us: Micros


class ShadowSuspicion(msgspec.Struct, frozen=True, array_like=True, tag="shadow"):
    """A shadow failure detector, which runs only for comparison, would have suspected `subject`."""

    node: NodeId
    at_us: Micros
    subject: NodeId
    detector: str
    silence_us: Micros


class RumourLearned(msgspec.Struct, frozen=True, array_like=True, tag="rumour"):
    """`node` received a rumour from the peer `sender`. A rumour is a test value that the node `origin` gossips."""

    node: NodeId
    at_us: Micros
    key: str
    origin: NodeId
    version: int
    sender: NodeId = msgspec.field(name="teller")
    text: str


class LogTruncated(msgspec.Struct, frozen=True, array_like=True, tag="trunc"):
    """`node` discarded conflicting entries from the end of its log."""

    node: NodeId
    at_us: Micros
    from_index: int
    to_index: int
    term: int


class DigestReported(msgspec.Struct, frozen=True, array_like=True, tag="mark"):
    """Safety evidence: a chained digest of the entries that the node applied up to `index`."""

    node: NodeId
    at_us: Micros
    index: int
    term: int
    digest: int


class LeaderCommit(msgspec.Struct, frozen=True, array_like=True, tag="lcommit"):
    """Safety evidence: a leader advanced its commit index."""

    node: NodeId
    at_us: Micros
    index: int
    term: int


class ClockGap(msgspec.Struct, frozen=True, array_like=True, tag="gap"):
    """The node detected from a jump in its clock that it had been paused."""

    node: NodeId
    at_us: Micros
    gap_us: Micros


class DiskStalled(msgspec.Struct, frozen=True, array_like=True, tag="stall"):
    """A leader stepped down because its disk stalled. `since_us` is the duration of the stall, not a timestamp."""

    node: NodeId
    at_us: Micros
    since_us: Micros


class FaultPlanApplied(msgspec.Struct, frozen=True, array_like=True, tag="fault-ack"):
    """The node has applied `version` of the fault plan, which lists the active link, clock and disk faults."""

    node: NodeId
    at_us: Micros
    version: int


class TelemetryLost(msgspec.Struct, frozen=True, array_like=True, tag="lost"):
    """Safety events were dropped, so the checks that depend on them must report unknown."""

    node: NodeId
    at_us: Micros
    count: int


class NodeWarning(msgspec.Struct, frozen=True, array_like=True, tag="complaint"):
    """A warning from a node, such as invalid input on a port, failed authentication or a disk error."""

    node: NodeId
    at_us: Micros
    message: str = msgspec.field(name="what")


# ---- events from the supervisor -------------------------------------------------------------------------------------


class LabOpened(msgspec.Struct, frozen=True, array_like=True, tag="lab"):
    """The first event of every recording. Displayed times are relative to its `at_us`."""

    at_us: Micros
    run: str
    seed: int
    nodes: tuple[NodeId, ...]
    voters: tuple[NodeId, ...]
    profile: str
    quorum: int
    threshold: float  # of the active failure detector, in φ
    detector: str
    heartbeat_us: Micros
    election_min_us: Micros
    gossip_interval_us: Micros
    fanout: int
    started_wall_s: float  # Unix time, for display
    version: str
    injected_bugs: tuple[str, ...] = msgspec.field(name="mistakes")  # each is the policy field that enables the bug
    committed: int = 0  # the commit index of the previous lab that used this data directory
    committed_term: int = 0
    tuning: Tuning | None = None  # the starting values; None in a recording from an earlier release
    kind: str = BUILT_IN  # or `traffic.OWN` for user-supplied nodes, which use no Raft or gossip field
    workload: str = ""  # of user-supplied nodes, such as "lin-kv"
    program: str = ""  # the command line of user-supplied nodes, for display
    log_dir: str = ""  # where the stderr of user-supplied nodes is kept after the run
    consistency: tuple[str, ...] = ()  # the consistency models to check transactions against; empty for the default
    # One entry per node if the nodes are real servers, such as etcd. `program` is then the path of the file that
    # describes them, and `workload` may be "".
    servers: tuple[ServerInfo, ...] = ()


class TuningChanged(msgspec.Struct, frozen=True, array_like=True, tag="tuning"):
    """The gossip and failure detector settings of all nodes, after a command that can change them.

    `cause` is that command: "tune", "undo" or "reset". The values may be the same as before. For "tune", `changes`
    lists the requested changes. For "undo", it lists the changes that are being reverted.
    """

    at_us: Micros
    tuning: Tuning
    cause: str
    by: str  # the client that sent the command
    changes: tuple[TuningChange, ...] = ()


class ProcessChanged(msgspec.Struct, frozen=True, array_like=True, tag="proc"):
    """A node's process is now "starting", "up", "paused" or "down". `reason` is for display: "SIGKILL (crash #3)"."""

    at_us: Micros
    node: NodeId
    state: str
    pid: int
    epoch: int
    reason: str = msgspec.field(name="why")


class FaultBegan(msgspec.Struct, frozen=True, array_like=True, tag="fault+"):
    """A fault started, or an active fault changed its deadline or targets.

    Attributes:
        kind: The command verb.
        text: The command in normalized form, with node names in place of roles such as `leader`.
        requested_text: The command as typed.
        until_us: The deadline, or 0 for none.
        by: The name of the command's sender.
        changed_us: The time at which targets were removed from an active fault. `at_us` remains the fault's start time.
    """

    at_us: Micros
    id: int
    kind: str
    text: str
    requested_text: str = msgspec.field(name="asked")
    targets: tuple[NodeId, ...]
    until_us: Micros
    by: str
    changed_us: Micros = 0


# Values of `FaultEnded.reason` that readers act on. Recordings store them, so they must not be reworded.
ENDED_WITH_LAB = "the lab ended"
ENDED_BY_CRASH = "the process was killed"


class FaultEnded(msgspec.Struct, frozen=True, array_like=True, tag="fault-"):
    """A fault ended.

    Attributes:
        reason: "expired", "undone", "healed", "done", or one of the constants above.
        residue: A description of the effects that outlast the fault, such as "the data on disk is lost", or "".
    """

    at_us: Micros
    id: int
    reason: str = msgspec.field(name="why")
    residue: str


class PlanChanged(msgspec.Struct, frozen=True, array_like=True, tag="plan"):
    """The active link, clock and disk faults, and the sides of the partition (one side if there is none)."""

    at_us: Micros
    plan: FaultPlan
    sides: tuple[tuple[NodeId, ...], ...]


# The `client_name` of the `CommandDone` that reports that recording stopped before the lab did.
RECORDER = "recorder"


class CommandDone(msgspec.Struct, frozen=True, array_like=True, tag="cmd"):
    """The response to a command. `outcome`, `value` and `fault` are as in `CommandResult`.

    Attributes:
        client_name: The name of the client that submitted the command.
        request: The number by which that client identifies the command.
        text: The command.
        answer: A one-line response for display.
    """

    at_us: Micros
    client_name: str = msgspec.field(name="seat")
    request: int
    text: str
    ok: bool
    answer: str
    outcome: CommandOutcome | None = None  # None only from a supervisor of an earlier release
    value: str | None = None
    fault: int = 0

    @classmethod
    def from_result(
        cls, at_us: Micros, client_name: str, request: int, text: str, result: CommandResult
    ) -> CommandDone:
        ok = result.outcome.succeeded or result.outcome is CommandOutcome.CANCELLED
        return cls(at_us, client_name, request, text, ok, result.detail, result.outcome, result.value, result.fault)

    @property
    def result(self) -> CommandResult:
        outcome = self.outcome or (CommandOutcome.DONE if self.ok else CommandOutcome.REJECTED)
        return CommandResult(outcome, self.answer, self.value, self.fault)


class AttachmentChanged(msgspec.Struct, frozen=True, array_like=True, tag="seat"):
    """A client attached to the lab (if `joined`) or detached from it. An `observer` cannot send commands."""

    at_us: Micros
    client_name: str = msgspec.field(name="seat")
    joined: bool
    observer: bool


class LabKept(msgspec.Struct, frozen=True, array_like=True, tag="kept"):
    """From now on, the lab keeps running after its last operator (a client that may send commands) detaches."""

    at_us: Micros


class OpsCounted(msgspec.Struct, frozen=True, array_like=True, tag="ops"):
    """Workload totals and the latency of the last interval. `rate` is the target in operations per second, or 0."""

    at_us: Micros
    invoked: int
    ok: int
    failed: int
    unknown: int
    p50_us: Micros
    p99_us: Micros
    rate: int
    # The total time in which operations were requested and none succeeded (see `check.availability`).
    unavailable_us: Micros = 0
    longest_gap_us: Micros = 0  # the longest single such period


class CheckStatusChanged(msgspec.Struct, frozen=True, array_like=True, tag="light"):
    """The status of a check: "ok", "violated" or "unknown".

    `check_name` is "linearizable", "acked" (no acknowledged write is lost) or the name of an invariant. `evidence`
    explains the status in one line, and `checked` is the number of records (operations or events) that were checked.
    """

    at_us: Micros
    check_name: str = msgspec.field(name="light")
    state: str
    evidence: str
    checked: int
    detail: ViolationDetail | None = None  # set if the state is "violated"


class AckedCounted(msgspec.Struct, frozen=True, array_like=True, tag="acked"):
    """The result of checking, after the faults were healed, that no acknowledged write was lost."""

    at_us: Micros
    acked: int
    lost: int
    examples: tuple[str, ...]


class FreezeChanged(msgspec.Struct, frozen=True, array_like=True, tag="freeze"):
    """The whole lab was frozen or resumed.

    On a resume, `until` is "role leader" if the lab will freeze again when a leader is elected, and otherwise "".
    """

    at_us: Micros
    frozen: bool
    until: str = ""


class Heartbeat(msgspec.Struct, frozen=True, array_like=True, tag="tick"):
    """A periodic event from the supervisor that advances the displayed clock. `cpu_us` is its total CPU time."""

    at_us: Micros
    cpu_us: Micros


class LabClosed(msgspec.Struct, frozen=True, array_like=True, tag="closed"):
    """The lab stopped. `clean` is true for an orderly shutdown."""

    at_us: Micros
    clean: bool
    reason: str = msgspec.field(name="why")


NodeEvent = (
    NodeState
    | NodeReady
    | RoleReported
    | VoteReported
    | SuspicionChanged
    | ShadowSuspicion
    | RumourLearned
    | LogTruncated
    | SnapshotSaved
    | MembershipReported
    | DigestReported
    | LeaderCommit
    | ClockGap
    | DiskStalled
    | FaultPlanApplied
    | TelemetryLost
    | NodeWarning
)
TruthEvent = (
    LabOpened
    | NodeAdded
    | ProcessChanged
    | UnexpectedExit
    | FaultBegan
    | FaultEnded
    | PlanChanged
    | TuningChanged
    | CommandDone
    | AttachmentChanged
    | LabKept
    | OpsCounted
    | CheckStatusChanged
    | AckedCounted
    | FreezeChanged
    | Heartbeat
    | LabClosed
)
Event = NodeEvent | TruthEvent | TrafficEvent
