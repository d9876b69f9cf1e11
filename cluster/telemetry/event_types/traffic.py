"""The events of a lab of user-supplied nodes, such as "n1 has logged a line" or "the final checks have begun".

The events come from the router, and `TrafficEvent` is their union. This module has the counters, logs, crashes and
phases. The others are in `messages`, `requests`, `reported_state` and `run_results`.

Text from a node is untrusted, and must be escaped for display. Recordings decode these events by position, so append
new fields and give them defaults.
"""

from typing import Final, Literal

import msgspec

from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.event_types.messages import InterceptionChanged, MessagesLogged, MessagesManipulated
from cluster.telemetry.event_types.reported_state import StateReported, StateViolated
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.run_results import RunChecked

# The values of `LabOpened.kind`.
KIND_BUILT_IN: Final = "built-in"
KIND_USER_NODES: Final = "own"

ALL_CLIENTS: Final = "clients"  # all clients together, as one end of a link

# The phases of a run, in order. A run that cannot start or continue is `PHASE_FAILED`.
PHASE_STARTING: Final = "starting"  # waiting for every node to initialize
PHASE_RUNNING: Final = "running"
PHASE_FINISHING: Final = "finishing"  # faults are healed; final reads and checks are in progress
PHASE_FINISHED: Final = "finished"
PHASE_FAILED: Final = "failed"

# Starts the lines that the simulator adds to a node's stderr for its file operations.
DISK_TAG: Final = "[disk]"

# Limits on the size of an event, and on the number of items that are kept for display.
STDERR_LINES_MAX: Final = 1_000  # per node
STDERR_CHARS_MAX: Final = 400
LINKS_MAX: Final = 2_500
TYPES_MAX: Final = 64
LOST_CHANGES_MAX: Final = 64


class StderrLine(msgspec.Struct, frozen=True, array_like=True, gc=False):
    at_us: Micros
    node: NodeId
    text: str


class NodeTraffic(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One node's resource usage and message counters. CPU and memory include its child processes.

    Attributes:
        unread: The number of messages that were delivered to the node, but that it has not read from stdin yet.
        pending: The number of client requests to the node that have no response yet.
        round_trip_us: The smoothed time from a request to this node until its response, or 0 if not measured.
        unsolicited: The number of the node's responses to clients that matched no request.
        is_throttled: Whether the router has stopped reading the node's stdout because a receiver's queue is full.
        role: The role that a server reported when it was last polled. Several servers can claim to be the leader.
        term: The term that the server reported with its role, or 0.
        shard: The shard that the server reported when it was last a leader, or "".
        written_us: When the workload sent the write that the server acknowledged last, or 0.
        unwritten_since_us: When it sent the first write after that, or the first request that timed out, or 0.
    """

    node: NodeId
    sent: int = 0
    received: int = 0
    unread: int = 0
    unread_age_us: Micros = 0
    pending: int = 0
    round_trip_us: Micros = 0
    unsolicited: int = 0
    cpu_percent: float = 0.0
    memory_bytes: int = 0
    is_throttled: bool = False
    role: str = ""
    term: int = 0
    shard: str = ""
    written_us: Micros = 0
    unwritten_since_us: Micros = 0


class LinkTraffic(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The totals and current rates of the traffic in one direction between two nodes, services or `ALL_CLIENTS`.

    Attributes:
        sent: The number of messages, including dropped ones. For servers, each TCP read counts as one message.
        dropped: The number of dropped messages. For servers, each blocked byte or connection counts as one.
        fault: The ID of the last fault that dropped traffic, or 0.
        bytes_per_s: Measured only for servers.
        effects: The number of messages that faults with a probability have affected, by verb, such as "dup".
    """

    source: str
    target: str
    sent: int
    sent_bytes: int
    dropped: int
    in_flight: int
    held: int
    sent_per_s: float
    dropped_per_s: float
    fault: int
    bytes_per_s: float = 0.0
    effects: dict[str, int] = {}


class TypeTraffic(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The totals and current rate of one message type."""

    type: str
    sent: int
    sent_bytes: int
    dropped: int
    sent_per_s: float


class TrafficCounted(msgspec.Struct, frozen=True, array_like=True, tag="traffic"):
    """The router's counters, twice per second.

    Attributes:
        links: The links that have carried a message, or the busiest `LINKS_MAX` of them.
        non_client_messages: The number of messages that are neither from nor to a client.
        node_messages: The number of messages between two different nodes.
        late: The number of responses that arrived after the client's timeout.
        stale_leaders: The nodes that still act as leader although another has succeeded them, with their terms.
        drops_by_fault: The number of messages that each fault has dropped, by fault ID.
        cpu_us: The router's own CPU time.
        effective_faults: For servers, the faults other than partitions that affected data since the previous event.
        state_checks: How many cases each check of the nodes' reported state has examined.
        state_notes: Advice on how the state is reported.
        state_gaps: What each of the other checks of that state has lacked so far, and the unsupported operations.
        answered: How many requests of an application's drivers have succeeded.
    """

    at_us: Micros
    nodes: tuple[NodeTraffic, ...] = ()
    links: tuple[LinkTraffic, ...] = ()
    types: tuple[TypeTraffic, ...] = ()
    messages: int = 0
    non_client_messages: int = msgspec.field(default=0, name="server_messages")
    node_messages: int = 0
    dropped: int = 0
    late: int = 0
    timeouts: int = 0
    stale_leaders: dict[NodeId, int] = {}
    drops_by_fault: dict[int, int] = {}
    cpu_us: Micros = 0
    memory_bytes: int = 0
    effective_faults: tuple[int, ...] = ()
    state_checks: dict[str, int] = {}
    state_notes: tuple[str, ...] = ()
    state_gaps: dict[str, str] = {}
    answered: int = 0

    def count_effects(self, verb: str) -> int:
        """Return the number of messages that faults with this verb have affected (see `LinkTraffic.effects`)."""
        return sum(link.effects.get(verb, 0) for link in self.links)


class StderrLogged(msgspec.Struct, frozen=True, array_like=True, tag="stderr"):
    """New stderr lines. `skipped` counts the lines above the rate limit, which are only in the log files."""

    at_us: Micros
    lines: tuple[StderrLine, ...]
    skipped: int = 0


class StdinWritten(msgspec.Struct, frozen=True, array_like=True, tag="stdin"):
    """Bytes written to a node's stdin. Only recordings contain this event.

    `epoch` is incremented for each process started for this node.
    """

    at_us: Micros
    node: NodeId
    epoch: int
    data: bytes


# With its default options, ext4 saves a file's data before a rename that replaces another file (auto_da_alloc). Its
# journal also saves a directory change before any later change of a file's size. POSIX promises neither.
Ext4Rule = Literal["", "replace", "journal"]


class LostChange(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A file operation, such as "write log", that a node made at `at_us` and never synced.

    Attributes:
        emptied: The path of the file, if the loss has left it empty.
        ext4_rule: What would have prevented the loss on ext4, if anything.
    """

    at_us: Micros
    text: str
    emptied: str = ""
    ext4_rule: Ext4Rule = ""


class CrashObserved(msgspec.Struct, frozen=True, array_like=True, tag="own-crash"):
    """Where a crash, power loss, pause or lost response strikes `node`. `at_us` is that of its `FaultBegan`.

    One fault can have two events.

    Attributes:
        point: Where the process stopped, such as "between writing `log` and syncing it", or "".
        lost: The newest `LOST_CHANGES_MAX` changes that were discarded, oldest first.
        request: The ID of the request at which the fault was aimed, or 0.
    """

    at_us: Micros
    node: NodeId
    point: str = ""
    lost: tuple[LostChange, ...] = ()
    lost_count: int = 0
    request: int = 0


class DriverStopped(msgspec.Struct, frozen=True, array_like=True, tag="driver-stop"):
    """The work has ended, so a driver that was still running was sent `signal`, such as "SIGTERM"."""

    at_us: Micros
    node: NodeId
    signal: str


class MilestoneReached(msgspec.Struct, frozen=True, array_like=True, tag="milestone"):
    """In an explored run, `node` has logged a line that matches the server file's milestone `name`.

    If that triggers a fault, the event is repeated after the `FaultBegan`, `delay_us` later and with the fault's ID.
    """

    at_us: Micros
    node: NodeId
    name: str
    fault: int = 0
    delay_us: Micros = 0

    def describe_moment(self, targets: tuple[NodeId, ...]) -> str:
        """Return when the fault struck its `targets`."""
        delay = f"{self.delay_us // MS} ms" if self.delay_us >= MS else "right"
        return f"{delay} after '{self.name}'" + ("" if targets == (self.node,) else f" on {self.node}")


class PhaseChanged(msgspec.Struct, frozen=True, array_like=True, tag="phase"):
    """The run entered a new phase. For `PHASE_FAILED`, `detail` is the error message.

    `PHASE_FINISHING` is repeated when an unusual wait begins, with its reason as `detail`, and when that wait ends.

    `is_usage_error` is set if the cause of a failure is the user's configuration rather than the environment.
    """

    at_us: Micros
    phase: str
    detail: str = ""
    is_usage_error: bool = False


TrafficEvent = (
    TrafficCounted
    | MessagesLogged
    | RequestsLogged
    | StderrLogged
    | StdinWritten
    | CrashObserved
    | MilestoneReached
    | DriverStopped
    | PhaseChanged
    | MessagesManipulated
    | InterceptionChanged
    | RunChecked
    | StateReported
    | StateViolated
)
