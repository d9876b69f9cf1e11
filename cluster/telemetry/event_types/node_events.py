"""The events that a node reports about itself and its peers. Each is that node's local view, which may be wrong.

A field's `name=` is its former name, which `faultline export` still writes. `cluster.telemetry.events` has the rules
that apply to all events.
"""

from enum import StrEnum

import msgspec

from cluster.core.gossip.status import GossipStatus
from cluster.core.raft.membership import Membership
from cluster.core.raft.reasons import RoleReason, VoteReason
from cluster.core.types import MS, Micros, NodeId


class NodeReady(msgspec.Struct, frozen=True, array_like=True, tag="ready"):
    """A node process has started and is serving. The fields after `pid` were recovered from its disk.

    Attributes:
        epoch: Incremented for each process started for this node.
        last_index, last_term: Identify the last log entry.
        commit_index, commit_term: Identify the newest entry known to be committed, or are 0.
        membership: The cluster membership in effect at `commit_index`.
    """

    node: NodeId
    at_us: Micros
    epoch: int
    pid: int
    term: int
    last_index: int = msgspec.field(name="recovered")
    last_term: int = 0
    commit_index: int = msgspec.field(default=0, name="committed")
    commit_term: int = msgspec.field(default=0, name="committed_term")
    membership: Membership | None = msgspec.field(default=None, name="group")


class PeerProgress(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A leader's replication progress for one follower. `state` is "probe", "replicate" or "snapshot"."""

    node: NodeId
    next_index: int
    match_index: int
    state: str
    ack_age_us: Micros  # since the follower's last response


class PeerStatus(msgspec.Struct, frozen=True, array_like=True, gc=False):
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
    peer_statuses: tuple[PeerStatus, ...] = msgspec.field(name="beliefs")  # one per peer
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
    gossip: GossipStatus | None = None  # for checking the gossip invariants; None in older recordings
    gossip_bytes_sent: int = 0  # the encoded size of all gossip datagrams, including those that a fault dropped
    last_entries: tuple[str, ...] = ()  # the names of the entries up to `last_index`; empty in older recordings
    step_down_us: Micros = 0  # the longest that a leader's settings let it go without a quorum; 0 unless it leads


class RoleReported(msgspec.Struct, frozen=True, array_like=True, tag="role"):
    """A node's new role, term or leader. `cause` says why it changed, and `reason` says the same as display text."""

    node: NodeId
    at_us: Micros
    role: str
    term: int
    leader: NodeId | None
    reason: str = msgspec.field(name="why")
    cause: RoleReason | None = None


class VoteReported(msgspec.Struct, frozen=True, array_like=True, tag="vote"):
    """The response of `node` to a vote request. `pre` is true if the request was for a pre-vote.

    `cause` says why the vote was granted or denied, and `reason` says the same as display text.
    """

    node: NodeId
    at_us: Micros
    candidate: NodeId
    term: int
    pre: bool
    granted: bool
    reason: str
    cause: VoteReason | None = None


class MembershipReported(msgspec.Struct, frozen=True, array_like=True, tag="group"):
    """A leader's report of the cluster membership at log entry `index`, and whether that entry is committed."""

    node: NodeId
    at_us: Micros
    index: int
    term: int
    membership: Membership
    is_committed: bool = msgspec.field(name="committed")


class SnapshotSaved(msgspec.Struct, frozen=True, array_like=True, tag="snap"):
    """A node saved a snapshot of its state at the log index `index`. Its log now starts at `first_index`.

    `leader` is the node that sent the snapshot, or "" if the node took the snapshot itself.
    """

    node: NodeId
    at_us: Micros
    index: int
    term: int
    size_bytes: int
    first_index: int
    leader: NodeId


class LogTruncated(msgspec.Struct, frozen=True, array_like=True, tag="trunc"):
    """`node` discarded conflicting entries from the end of its log."""

    node: NodeId
    at_us: Micros
    from_index: int
    to_index: int
    term: int


class DiskStalled(msgspec.Struct, frozen=True, array_like=True, tag="stall"):
    """A leader stepped down because its disk stalled."""

    node: NodeId
    at_us: Micros
    duration_us: Micros = msgspec.field(name="since_us")


class DigestReported(msgspec.Struct, frozen=True, array_like=True, tag="mark"):
    """A chained digest of the entries that the node applied up to `index`, to check that all nodes agree."""

    node: NodeId
    at_us: Micros
    index: int
    term: int
    digest: int


class LeaderCommit(msgspec.Struct, frozen=True, array_like=True, tag="lcommit"):
    """A leader advanced its commit index. The supervisor uses this to check Raft's invariants."""

    node: NodeId
    at_us: Micros
    index: int
    term: int


class PeerState(StrEnum):
    """The state that a server gives a peer. The values appear in server files and JSON reports."""

    ALIVE = "alive"
    SUSPECT = "suspect"
    FAILED = "failed"


class Opinion(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """What a server reports about one peer. `level_tenths` is its suspicion level, such as φ, or -1 if it has none."""

    state: PeerState
    level_tenths: int = -1


class OpinionsReported(msgspec.Struct, frozen=True, array_like=True, tag="opinions"):
    """The result of one members probe of a server. Its opinion of any peer that is not in `opinions` is unknown."""

    node: NodeId
    at_us: Micros
    opinions: dict[NodeId, Opinion]


class SuspicionChanged(msgspec.Struct, frozen=True, array_like=True, tag="verdict"):
    """The failure detector of `node` started or stopped suspecting that the peer `subject` is down.

    Attributes:
        state: Only for servers, which report the event again when a suspect becomes failed.
        previous_probe_us: When the previous answered members probe was sent, or 0. The change occurred since then.
    """

    node: NodeId
    at_us: Micros
    subject: NodeId
    is_suspected: bool = msgspec.field(name="convicted")
    phi_tenths: int
    detector: str
    silence_us: Micros
    state: PeerState | None = None
    previous_probe_us: Micros = 0


class ShadowSuspicion(msgspec.Struct, frozen=True, array_like=True, tag="shadow"):
    """A shadow failure detector, which runs only for comparison, would have suspected `subject`."""

    node: NodeId
    at_us: Micros
    subject: NodeId
    detector: str
    silence_us: Micros


class RumourLearned(msgspec.Struct, frozen=True, array_like=True, tag="rumour"):
    """`node` received a rumour from the peer `sender`. The node `origin` started it."""

    node: NodeId
    at_us: Micros
    key: str
    origin: NodeId
    version: int
    sender: NodeId = msgspec.field(name="teller")
    text: str


class ClockGap(msgspec.Struct, frozen=True, array_like=True, tag="gap"):
    """The node detected from a jump in its clock that it had been paused."""

    node: NodeId
    at_us: Micros
    gap_us: Micros


STALL_MIN_US: Micros = 100 * MS  # the shortest scheduling delay that counts as a stall


class ProcessDelayed(msgspec.Struct, frozen=True, array_like=True, tag="delayed"):
    """A process woke up `delay_us` late, in lab time. The cause may be an injected pause."""

    node: str  # a node, a workload client or the router
    at_us: Micros
    delay_us: Micros

    @property
    def began_us(self) -> Micros:
        return self.at_us - self.delay_us


class FaultPlanApplied(msgspec.Struct, frozen=True, array_like=True, tag="fault-ack"):
    """The node has applied `version` of the fault plan, which lists the active link, clock and disk faults."""

    node: NodeId
    at_us: Micros
    version: int


class TelemetryLost(msgspec.Struct, frozen=True, array_like=True, tag="lost"):
    """The node dropped `count` events that the invariant checks need, so those checks must report "unknown"."""

    node: NodeId
    at_us: Micros
    count: int


class NodeWarning(msgspec.Struct, frozen=True, array_like=True, tag="complaint"):
    """A warning from a node, such as invalid input on a port, failed authentication or a disk error."""

    node: NodeId
    at_us: Micros
    message: str = msgspec.field(name="what")


NodeEvent = (
    NodeState
    | NodeReady
    | RoleReported
    | VoteReported
    | SuspicionChanged
    | OpinionsReported
    | ShadowSuspicion
    | RumourLearned
    | LogTruncated
    | SnapshotSaved
    | MembershipReported
    | DigestReported
    | LeaderCommit
    | ClockGap
    | ProcessDelayed
    | DiskStalled
    | FaultPlanApplied
    | TelemetryLost
    | NodeWarning
)
