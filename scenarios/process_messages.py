"""The control messages that the runner of an incident exchanges with the incident's processes over a Unix socket.

A typical exchange with one process is:
1. The process starts with a `ProcessConfig`, connects, and sends `Hello` and then `Ready`.
2. The runner sends `Arm` for each fault that the process must inject itself, and then `StartWorkload`.
3. The process reports its progress with messages such as `Traced` and `Done`.
4. The runner sends `Finish`.

Two fields are common to several messages. `name` is the name of the process that sends the message. `fault_index`
identifies one of the run's faults.

Invariant: a process that loses its connection to the runner writes no more records and exits.
"""

from typing import Any

import msgspec

from cluster.net.framing import Codec
from scenarios.spec.link_rules import LinkRule


class ProcessConfig(msgspec.Struct, frozen=True):
    """A process's startup configuration.

    Attributes:
        seed: The process's own seed, derived from the run's seed.
        control_socket: The absolute path of the runner's socket.
        records_dir: The absolute path of the run directory.
        work_dir: The absolute path of the temporary directory for databases and sockets.
        key_prefix: The prefix for this run's keys and topics, which separates runs that share a server.
    """

    name: str
    app: str  # "kit.payd": the module under `scenarios`, whose `main(process)` runs
    args: dict[str, Any]
    settings: dict[str, str]  # the settings at startup; `ChangeSetting` delivers later changes
    seed: int
    control_socket: str
    records_dir: str
    work_dir: str
    backends: dict[str, tuple[str, ...]]  # name -> URLs
    key_prefix: str
    clock: str = ""  # the path of the run's shared clock file; "" if the run cannot be paused as a whole
    routes: dict[str, str] = {}  # callee -> the socket of the proxy through which to call it
    scale: float = 1.0  # the time scale, a factor applied to the run's durations


class StartWorkload(msgspec.Struct, frozen=True, array_like=True, tag="go"):
    """Start the workload: all processes are up and all failpoints are armed."""


class Arm(msgspec.Struct, frozen=True, array_like=True, tag="arm"):
    """Make a process inject a fault at a failpoint, for example pause itself at the third hit.

    Attributes:
        action: The type of the fault, such as "pause" or "delay".
        delay_ms: The duration of a "delay" fault.

    To select a hit by its number:
        nth: The number of the hit that triggers the fault.
        block_earlier_hits: If true, the tasks that make the earlier hits wait at the failpoint until the fault is
            injected. A number, such as 3, makes only the last 3 of those tasks wait.

    To select hits by an argument of the failpoint instead:
        match_field: The argument, such as "order".
        hits_left_by_value: The number of hits that still trigger the fault, by value of that argument. For example,
            `{"o7": 2}` selects the next two hits for order o7.
    """

    failpoint: str
    action: str
    nth: int = 1
    block_earlier_hits: bool | int = False
    fault_index: int = 0
    delay_ms: float = 0.0
    match_field: str = ""
    hits_left_by_value: dict[str, int] = {}


class SetLinkRules(msgspec.Struct, frozen=True, array_like=True, tag="route"):
    """Replace a proxy's link rules. Each rule covers one direction; a direction without one is healthy."""

    version: int
    rules: tuple[LinkRule, ...]


class ChangeSetting(msgspec.Struct, frozen=True, array_like=True, tag="set"):
    """Change a setting during the run. Every process receives it, and ignores settings that it does not use."""

    setting: str
    value: str


class SetSkew(msgspec.Struct, frozen=True, array_like=True, tag="skew"):
    """Set the offset of the process's wall clock from true time."""

    skew_ms: float


class TypeText(msgspec.Struct, frozen=True, array_like=True, tag="type"):
    """Insert text that the user entered into a shared document. The editors of the ot-divergence incident handle it."""

    text: str


class Finish(msgspec.Struct, frozen=True, array_like=True, tag="finish"):
    """Write any pending records and exit."""


class Hello(msgspec.Struct, frozen=True, array_like=True, tag="hello"):
    """The first message of a process, which identifies its connection."""

    name: str


class Armed(msgspec.Struct, frozen=True, array_like=True, tag="armed"):
    """Acknowledges an `Arm` message."""

    name: str
    failpoint: str


class Ready(msgspec.Struct, frozen=True, array_like=True, tag="ready"):
    """Reports that the process has finished starting."""

    name: str


class Traced(msgspec.Struct, frozen=True, array_like=True, tag="traced"):
    """Reports an event that the process has just written to its trace."""

    name: str
    event: str


class FailpointFired(msgspec.Struct, frozen=True, array_like=True, tag="acting"):
    """Reports that a failpoint is injecting its fault.

    `operation_id` is the value of the argument that `Arm.match_field` names, such as "o7". Without one, it is "".
    """

    name: str
    fault_index: int
    operation_id: str = ""


class RulesApplied(msgspec.Struct, frozen=True, array_like=True, tag="routed"):
    """Acknowledges that a proxy has applied this version of its rules."""

    name: str
    version: int


class LinkUsed(msgspec.Struct, frozen=True, array_like=True, tag="used"):
    """Reports the first traffic on a faulty link under this version of a proxy's rules."""

    version: int
    source: str
    target: str


class SkewApplied(msgspec.Struct, frozen=True, array_like=True, tag="skewed"):
    """Acknowledges that the process has applied a clock offset."""

    name: str
    skew_ms: float


class ResponseIntercepted(msgspec.Struct, frozen=True, array_like=True, tag="caught"):
    """Reports that a proxy dropped or delayed an RPC response. `operation_id` is, for example, an order ID."""

    name: str
    fault_index: int
    operation_id: str


class Done(msgspec.Struct, frozen=True, array_like=True, tag="done"):
    """Reports that a client has finished its workload."""

    name: str


RunnerMessage = StartWorkload | Arm | SetLinkRules | ChangeSetting | SetSkew | TypeText | Finish  # runner to process


class RecordLost(msgspec.Struct, frozen=True, array_like=True, tag="unwritten"):
    """Reports that the process could not write a record, so the run cannot be checked."""

    name: str
    reason: str


# Process to runner.
ProcessMessage = (
    Hello
    | Armed
    | Ready
    | Traced
    | FailpointFired
    | RulesApplied
    | LinkUsed
    | SkewApplied
    | ResponseIntercepted
    | Done
    | RecordLost
)
RUNNER_CODEC: Codec[RunnerMessage] = Codec(RunnerMessage)
PROCESS_CODEC: Codec[ProcessMessage] = Codec(ProcessMessage)
