"""The control messages between a lab's supervisor process and its router process.

For example, the supervisor sends `RunCommand` to write a key, and the router returns a `Response` with the same
`request_id`.

Control messages are never recorded, so their format can change.
"""

from enum import StrEnum

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.server_file.model import Check, Server
from cluster.telemetry.applications.work import Work
from cluster.telemetry.control import SetRate
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import Event, FaultBegan, FaultEnded
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import UserNodeOptions


class RouterSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of the router.

    Attributes:
        options: The user's program and the options of the `faultline own` command.
        clients: The number of concurrent test clients.
        control_path: The socket on which the supervisor accepts the router's connection.
        pipes_path: The socket over which each new node process passes its pipes to the router.
        records_stdin: Whether to report the input that is written to each node, as `StdinWritten` events.
        names: The name of each process in messages and log files, by process name.
        servers, checks: Those of the server file, with placeholders such as `{data}` replaced by values.
        secrets: The values to mask in all output, as bytes because the environment need not be UTF-8.
        volumes_dir: The directory with the servers' volumes, each of which is named after its node.
        proxies: The fields of a proxy `Route` for each proxied port.
    """

    options: UserNodeOptions
    nodes: tuple[NodeId, ...]
    clients: int
    seed: int
    control_path: str = ""
    pipes_path: str = ""
    clock_path: str = ""
    log_dir: str = ""
    records_stdin: bool = False
    names: dict[str, str] = {}
    servers: tuple[Server, ...] = ()
    checks: tuple[Check, ...] = ()
    secrets: tuple[bytes, ...] = ()
    volumes_dir: str = ""
    proxies: tuple[tuple[NodeId, str, int, int, str, bool, str], ...] = ()


class ServerSetup(msgspec.Struct, frozen=True):
    """How to prepare the process of a server or a setup step. The fields are those of `Server`."""

    env: dict[str, str]
    files: dict[str, str]
    init: tuple[bytes, ...] = ()
    user: str = ""  # "" if the process keeps faultline's user
    enters_namespaces: bool = False
    intercepts_syncs: bool = False
    cwd: str = ""


class LaunchSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of one node process. `epoch` increases each time the node is started.

    Attributes:
        process: The process's name, which differs from `node` for an adapter.
        server: Set if the program is a server, which exchanges no messages on stdin and stdout.
    """

    node: NodeId
    epoch: int
    command: tuple[bytes, ...]
    python_path: bytes
    data_dir: str
    pipes_path: str
    process: str
    server: ServerSetup | None = None


def adapter_process_name(server: str) -> str:
    return f"{server}-adapter"


# ---- supervisor -> router -------------------------------------------------------------------------------------------


class SetFrozen(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to freeze or resume the router's network and clients."""

    is_frozen: bool


class SetPaused(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The nodes that `pause` faults have stopped."""

    nodes: tuple[NodeId, ...]


class DisksWiped(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A `wipe` has emptied the data directories of its targets."""

    fault: FaultBegan


class FaultChanged(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A fault of an application has begun or ended."""

    event: FaultBegan | FaultEnded


class SetPlan(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to replace the active network faults.

    Attributes:
        plan: The combined fault on each link.
        links: The links of each fault separately, so that traffic can be attributed to every fault on a link.
    """

    plan: FaultPlan
    links: tuple[LinkFault, ...]


class SetDiskFaults(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to replace the servers' disk faults. `plans` has the plan of each fault, by ID."""

    plans: dict[int, FaultPlan]


class RunCommand(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to run a command, such as `put`. Targets such as "leader" have been replaced by node names."""

    request_id: int
    text: str


class DrainOutput(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to read the remaining output of a process that has exited, so that its log is complete."""

    request_id: int
    node: NodeId


class AwaitQuiescence(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request that gets its response once a node has processed all of its input."""

    request_id: int
    node: NodeId


class AwaitCluster(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request that gets its response once the test clients are ready, there is a leader, and the checks have run.

    The wait for a leader has a timeout.
    """

    request_id: int


class ArmFault(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to watch for a write that matches `pattern`. `FaultTriggered` or `FaultMissed` follows the response."""

    request_id: int
    targets: tuple[NodeId, ...]
    pattern: str
    verb: str  # of a `model.Aimable`


class DisarmFaults(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to cancel every `ArmFault`."""


class ReleaseResponses(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The pause or crash of a `FaultTriggered` is in effect, or its delay is over, so its connection may continue."""

    request_id: int


class FailRequests(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to answer the HTTP requests to `node` that match `pattern` with 500. An empty pattern ends that."""

    node: NodeId
    pattern: str


ToRouter = (
    AwaitCluster
    | SetPlan
    | SetRate
    | SetFrozen
    | SetPaused
    | RunCommand
    | DrainOutput
    | AwaitQuiescence
    | DisksWiped
    | FaultChanged
    | SetDiskFaults
    | ArmFault
    | DisarmFaults
    | ReleaseResponses
    | FailRequests
)

# ---- router -> supervisor -------------------------------------------------------------------------------------------


class Response(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The response to a request.

    `value` depends on the command:
    - `get`: The value that was read.
    - `step`, which delivers one message: The node that received the message.
    """

    request_id: int
    is_ok: bool = True
    text: str = ""
    value: str | None = None


class ProblemKind(StrEnum):
    """The kind of a `Problem`, which determines how the supervisor reacts to it."""

    WARNING = "warning"  # fails the `strict` check, if there is one
    NOTICE = "notice"  # may turn out to be harmless; fails no check
    INCOMPLETE_FILE = "incomplete-file"  # a log has lost output; fails no check
    VIOLATION = "violation"  # fails the `protocol` check
    UNSUPPORTED = "unsupported"  # the program does not implement the workload's setup; the run proves nothing
    TWO_LEADERS = "two-leaders"  # fails the `election safety` check
    FATAL = "fatal"  # the run cannot start
    ADAPTER_FATAL = "adapter-fatal"  # the run cannot start, because a server's adapter failed
    MISCONFIGURED = "misconfigured"  # ends the run with a usage error
    CRASH = "crash"  # fails the `no crashes` check of servers
    DEAD = "dead"  # fails the `recovery` check
    UNRECOVERED = "unrecovered"  # recovery was not seen, but nothing proves an outage; the `recovery` check is unknown
    UNCHECKED_STATE = "unchecked-state"  # the checks of reported state have a gap; `state coverage` is unknown
    BYPASS = "bypass"  # servers connect directly and so evade a partition; the run proves nothing
    UNUSED = "unused"  # the table of servers that its `code` names got no traffic during an application's work


class Problem(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A node's misbehavior. `suppressed` counts the similar problems (with this `code`) since the last report."""

    node: str
    kind: ProblemKind
    text: str
    suppressed: int = 0
    code: str = ""
    detail: ViolationDetail = ViolationDetail()


class BreakpointHit(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The network has stopped before a delivery. The supervisor must freeze the rest of the lab."""


class DiskErrorBeforeExit(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A server has exited just after a disk error.

    Attributes:
        is_injected: Whether a fault caused the error. Otherwise the server's volume filled up by itself.
        full_fault_ids: The active `full` faults, unless a failed sync can explain the exit too.
        has_healed: Whether the only explanation is a `full` fault that has just ended.
    """

    node: NodeId
    is_injected: bool
    full_fault_ids: frozenset[int]
    has_healed: bool = False


class FaultTriggered(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """`node` has sent the write that an `ArmFault` waited for. `point` and `request` are those of `CrashObserved`."""

    request_id: int
    node: NodeId
    point: str
    request: int


class FaultMissed(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """An `ArmFault` was cancelled before any write matched."""

    request_id: int
    reason: str


class CallerLeft(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The caller has closed the connection whose response a `FaultTriggered` delays."""

    request_id: int


class WorkCounted(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The results of an application's requests so far."""

    work: Work


class Telemetry(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """An event for the supervisor to emit."""

    event: Event


class Operations(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """New lines of the client history, in the order in which they occurred, and the completed operations' latencies."""

    lines: list[HistoryLine]
    latencies_us: list[Micros]


FromRouter = (
    Response
    | Problem
    | BreakpointHit
    | DiskErrorBeforeExit
    | FaultTriggered
    | FaultMissed
    | CallerLeft
    | WorkCounted
    | Telemetry
    | Operations
)
