"""The control messages between the supervisor and the router.

The *supervisor* is the process that controls a lab. The *router* is the process that carries the traffic of the user's
programs.

Control messages are never recorded, so their format can change. A `request` field is a sequence number that the
matching `Response` repeats.

A lab runs either *message nodes*, which exchange JSON messages on stdin and stdout, or *servers*: real programs, such
as etcd, that a *server file* describes. An *adapter* is a program that translates workload requests for one server.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.servers.model import Server
from cluster.telemetry.control import HistoryLine, OwnSpec, SetPlan, SetRate
from cluster.telemetry.events import Event


class RouterSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of the router.

    Attributes:
        own: The user's program and the options of `faultline own`.
        clients: The number of concurrent workload clients.
        control_path: The supervisor's socket for the router.
        pipes_path: The router's socket, to which each node process sends its pipes before it runs the program.
        records_stdin: Whether to report the input that is written to each node, as `StdinWritten` events.
        servers: The servers of a server file, with placeholders such as `{data}` replaced by their values.
        proxies: One (server, proxy's port, server's port) tuple for each proxied port.
    """

    own: OwnSpec
    nodes: tuple[NodeId, ...]
    clients: int
    seed: int
    control_path: str = ""
    pipes_path: str = ""
    clock_path: str = ""
    log_dir: str = ""
    records_stdin: bool = False
    servers: tuple[Server, ...] = ()
    proxies: tuple[tuple[NodeId, int, int], ...] = ()


class ServerSetup(msgspec.Struct, frozen=True):
    """A server's environment variables, and the files to create in its data directory."""

    env: dict[str, str]
    files: dict[str, str]


class LaunchSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of one node process. `epoch` increases each time the node is started.

    Attributes:
        process: The process's name if it differs from `node`, as an adapter's does. Otherwise "".
        server: Set if the program is a server, which exchanges no messages on stdin and stdout.
    """

    node: NodeId
    epoch: int
    command: tuple[bytes, ...]
    python_path: bytes
    data_dir: str
    pipes_path: str
    process: str = ""
    server: ServerSetup | None = None


def adapter_process_name(server: str) -> str:
    """Return the name of the process that translates the workload's requests for a server."""
    return f"{server}-adapter"


# ---- supervisor -> router -------------------------------------------------------------------------------------------


class SetFrozen(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to freeze or resume the router's network and clients."""

    is_frozen: bool


class SetPaused(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The nodes that `pause` faults have stopped."""

    nodes: tuple[NodeId, ...]


class SetServerPlan(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to replace the faults between servers.

    `plan` merges all faults on a link into one. `partitions` lists the links of each partition separately, so that
    blocked traffic can be attributed to every partition that covers a link.
    """

    plan: FaultPlan
    partitions: tuple[LinkFault, ...]


class RunCommand(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to run a command, such as `put`. Targets such as "leader" have been replaced by node names."""

    request: int
    text: str


class DrainOutput(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request to read the remaining output of a process that has exited, so that its log is complete."""

    request: int
    node: NodeId


class AwaitQuiescence(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request that gets its response once a node has processed all of its input."""

    request: int
    node: NodeId


class AwaitCluster(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A request that gets its response once the workload can start.

    The router waits for the workload's clients to be ready, and for a limited time also for a leader.
    """

    request: int


ToRouter = (
    AwaitCluster
    | SetPlan
    | SetServerPlan
    | SetRate
    | SetFrozen
    | SetPaused
    | RunCommand
    | DrainOutput
    | AwaitQuiescence
)

# ---- router -> supervisor -------------------------------------------------------------------------------------------


class Response(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The response to a request.

    For the `get` command, `value` is the value that was read. For the `step` command, it is the node that received the
    delivered message.
    """

    request: int
    is_ok: bool = True
    text: str = ""
    value: str | None = None


class Severity(StrEnum):
    WARNING = "warning"
    VIOLATION = "violation"  # fails the `protocol` check
    UNSUPPORTED = "unsupported"  # the program does not implement the workload
    TWO_LEADERS = "two-leaders"  # fails the `election safety` check
    FATAL = "fatal"  # the run cannot start
    ADAPTER_FATAL = "adapter-fatal"  # the run cannot start, because a server's adapter failed
    MISCONFIGURED = "misconfigured"  # ends the run with a usage error
    CRASH = "crash"  # fails the `no crashes` check of servers
    BYPASS = "bypass"  # servers connect directly and so evade a partition; the run proves nothing


class Problem(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """A node's misbehavior. `suppressed` counts the similar problems since the previous report."""

    node: str
    severity: Severity
    text: str
    suppressed: int = 0


class BreakpointHit(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """The network has stopped before a delivery. The supervisor must freeze the rest of the lab."""


class Telemetry(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """An event for the supervisor to emit."""

    event: Event


class Operations(msgspec.Struct, frozen=True, array_like=True, tag=True):
    """New lines of the client history, in the order in which they occurred, and the completed operations' latencies."""

    lines: list[HistoryLine]
    latencies_us: list[Micros]


FromRouter = Response | Problem | BreakpointHit | Telemetry | Operations
