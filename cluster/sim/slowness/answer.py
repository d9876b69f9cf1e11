"""`SlowWrite`: the answer to `why slow`, as the screen draws it and as `--json` prints it."""

from enum import StrEnum

import msgspec

from cluster.core.types import Micros, NodeId


class PartKind(StrEnum):
    REDIRECT = "redirect"  # a whole attempt at a node that was not the leader
    RETRY = "retry"  # a whole attempt that failed otherwise
    REQUEST = "request"
    QUEUEING = "queueing"  # at the leader, before it appends the entry
    RESEND = "resend"  # until the message that gets through is sent
    REPLICATION = "replication"
    DISK = "disk"
    ACKNOWLEDGEMENT = "acknowledgement"
    COMMIT = "commit"  # the whole wait for a quorum, if no single voter completed it
    REPLY = "reply"


class Part(msgspec.Struct, frozen=True, kw_only=True):
    """One stretch of the critical path.

    Attributes:
        source, target: Nodes, or "" for the client. They are equal if the part is spent at one node.
        step, message_id: Where the debugger shows this part. `message_id` is 0 if it has no message between nodes.
        distance_us: The time that is due to the distance between its ends.
        fault_delays_us: The time that is due to each fault, by its number.
    """

    kind: PartKind
    source: NodeId
    target: NodeId
    start_us: Micros
    duration_us: Micros
    step: int
    message_id: int = 0
    distance_us: Micros = 0
    fault_delays_us: dict[int, Micros] = {}


class Voter(msgspec.Struct, frozen=True, kw_only=True):
    """How one voter stored the write's entry.

    Attributes:
        confirmed_after_us: The time from the leader's append until it knew that this voter had the entry on disk, or
            None if it did not learn that soon after the commit.
        parts: They add up to that time.
        blocking_faults: If it never confirmed the entry, the faults on it or on its links to the leader.
    """

    node: NodeId
    zone: str
    confirmed_after_us: Micros | None
    parts: tuple[Part, ...] = ()
    blocking_faults: tuple[int, ...] = ()

    def total_us(self, *kinds: PartKind) -> Micros:
        return sum(part.duration_us for part in self.parts if part.kind in kinds)


class Shares(msgspec.Struct, frozen=True, kw_only=True):
    """The causes of a write's latency, which add up to it.

    Attributes:
        distance_us: What distance costs with this leader while all voters are healthy.
        faults_us: What the write would save without `faults`. It includes a detour to a farther voter.
        retries_us: The attempts before the one that succeeded.
        other_us: The local network, the disks, the queues, and any wait that no fault accounts for.
    """

    distance_us: Micros
    faults_us: Micros
    retries_us: Micros
    other_us: Micros
    faults: tuple[int, ...]


class ZoneLatency(msgspec.Struct, frozen=True):
    """The writes that a zone's clients began in the period. `median_us` is None if none was acknowledged.

    `live_us` is the median that the live lab measured, if the run is its re-enactment.
    """

    zone: str
    acknowledged: int
    failed: int
    median_us: Micros | None
    slowest_us: Micros | None
    live_us: Micros | None


class Suggestion(msgspec.Struct, frozen=True):
    """A `what if` command, with each zone's write latency as far as it can be predicted without reruns."""

    command: str
    predicted_us: dict[str, Micros]


class SlowWrite(msgspec.Struct, frozen=True, kw_only=True):
    """The explanation of the median write of `zone`, which is "" in a run without zones.

    Attributes:
        branch: The branch that has the write, and so the steps of its parts.
        start_us, end_us: The period.
        completed_by: The voter that completed the quorum, or "" if no single one did.
        fault_texts: The command of each fault that the answer mentions.
    """

    sentence: str = ""
    notes: tuple[str, ...] = ()
    branch: str
    zone: str
    start_us: Micros
    end_us: Micros
    client: int
    operation: str
    index: int
    leader: NodeId
    total_us: Micros
    parts: tuple[Part, ...]
    shares: Shares
    quorum: int
    completed_by: NodeId
    voters: tuple[Voter, ...]
    zones: tuple[ZoneLatency, ...]
    fault_texts: dict[int, str]
    suggestions: tuple[Suggestion, ...]

    @property
    def latency(self) -> ZoneLatency:
        return next(each for each in self.zones if each.zone == self.zone)
