"""The control messages between the runner and an incident's processes, sent as frames over the run's Unix socket.

The runner is the process that orchestrates a run (`scenarios.run`). The other end is `scenarios.kit.process`. A
failpoint is a named place in a process's code at which a fault can be injected, and a hit is one pass through it.

In a message from a process, `name` is the sender's name. In any message, `step` is the index of a fault in the run
(`scenarios.faults.log.FaultStep`).

Invariant: a process that loses its connection to the runner writes no more records and exits.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.net.framing import Codec
from scenarios.spec.links import LinkRule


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
    clock: str = ""  # the path of the run's shared clock file; "" if the run cannot be frozen
    routes: dict[str, str] = {}  # callee -> the socket of the proxy through which to call it
    scale: float = 1.0  # the run's time scale


class StartWorkload(msgspec.Struct, frozen=True, array_like=True, tag="go"):
    """Start the workload: all processes are up and all failpoints are armed."""


class Arm(msgspec.Struct, frozen=True, array_like=True, tag="arm"):
    """Arm a failpoint to perform `action` at its `nth` hit.

    Attributes:
        action: The fault to inject, such as "pause" or "delay".
        hold: Which earlier hits wait at the failpoint for the nth hit, so that the action affects them too: none
            (False), all (True), or the last N (a number N).
        step: The index of the fault, which `FailpointFired` echoes.
        ms: The duration of a `delay` action.
        field: Selects hits by one of the fields that the process passes to the failpoint, such as "order". If it is
            set, `hits_left` rather than `nth` determines which hits trigger the action.
        hits_left: For each value of `field`, how many more hits with that value trigger the action.
    """

    failpoint: str
    action: str
    nth: int = 1
    hold: bool | int = False
    step: int = 0
    ms: float = 0.0
    field: str = ""
    hits_left: dict[str, int] = {}


class SetLinkRules(msgspec.Struct, frozen=True, array_like=True, tag="route"):
    """Replace a proxy's link rules. Each rule covers one direction; a direction without one is healthy."""

    version: int
    rules: tuple[LinkRule, ...]


class ChangeSetting(msgspec.Struct, frozen=True, array_like=True, tag="set"):
    """Change a live setting. Every process receives it, and ignores settings that it does not use."""

    setting: str
    value: str


class SetSkew(msgspec.Struct, frozen=True, array_like=True, tag="skew"):
    """Set the offset of the process's wall clock from true time."""

    skew_ms: float


class TypeText(msgspec.Struct, frozen=True, array_like=True, tag="type"):
    """Insert text that the user typed into an editor process."""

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
    """Reports that an armed failpoint is performing its action. `value` is the hit's value of `Arm.field`."""

    name: str
    step: int
    value: str = ""


class RulesApplied(msgspec.Struct, frozen=True, array_like=True, tag="routed"):
    """Acknowledges that a proxy has applied this version of its rules."""

    name: str
    version: int


class SkewApplied(msgspec.Struct, frozen=True, array_like=True, tag="skewed"):
    """Acknowledges that the process has applied a clock offset."""

    name: str
    skew_ms: float


class ResponseIntercepted(msgspec.Struct, frozen=True, array_like=True, tag="caught"):
    """Reports that a proxy dropped or held a response that matches the fault `step`."""

    name: str
    step: int
    value: str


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
    | SkewApplied
    | ResponseIntercepted
    | Done
    | RecordLost
)
RUNNER_CODEC: Codec[RunnerMessage] = Codec(RunnerMessage)
PROCESS_CODEC: Codec[ProcessMessage] = Codec(ProcessMessage)
