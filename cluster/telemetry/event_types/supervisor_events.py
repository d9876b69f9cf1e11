"""The events that the supervisor reports.

These events are ground truth: for example, the supervisor itself injects the faults that it reports.

`cluster.telemetry.events` has the rules that apply to all events. A field's `name=` is its former name, which
`faultline export` still writes.
"""

import msgspec

from cluster.commands.places import Places
from cluster.commands.tuning import Tuning, TuningChange
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.telemetry.event_types.check_output import CheckOutput
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.event_types.exits import UnexpectedExit
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.service_report import ServiceReport
from cluster.telemetry.event_types.traffic import KIND_BUILT_IN
from cluster.telemetry.event_types.violations import ViolationDetail


class LabOpened(msgspec.Struct, frozen=True, array_like=True, tag="lab"):
    """The first event of a lab, with its configuration. Displayed times are relative to its `at_us`."""

    at_us: Micros
    run: str  # the name of the run directory
    seed: int
    nodes: tuple[NodeId, ...]
    voters: tuple[NodeId, ...]
    # The Raft and gossip settings, from `profile` to `fanout`, apply only to built-in nodes.
    profile: str  # the name of a set of protocol timings, such as "lan"
    quorum: int
    threshold: float  # of the active failure detector, in φ
    detector: str
    heartbeat_us: Micros
    election_min_us: Micros
    gossip_interval_us: Micros
    fanout: int
    started_wall_s: float  # Unix time, for display
    version: str
    injected_bugs: tuple[str, ...] = msgspec.field(name="mistakes")  # deliberate protocol bugs, by policy field name
    # The last Raft entry that an earlier lab committed in the same data directory.
    previous_commit_index: int = msgspec.field(default=0, name="committed")
    previous_commit_term: int = msgspec.field(default=0, name="committed_term")
    tuning: Tuning | None = None  # the starting values; None in a recording from an earlier release
    kind: str = KIND_BUILT_IN  # or `traffic.KIND_USER_NODES`
    # The remaining fields apply only to user-supplied nodes.
    workload: str = ""  # such as "lin-kv"; "" if servers run without one
    program: str = ""  # for display: the nodes' command line, or the path of the file that describes the servers
    log_dir: str = ""  # where the nodes' stderr is kept after the run
    consistency: tuple[str, ...] = ()  # the consistency models to check transactions against; empty for the default
    servers: tuple[ServerInfo, ...] = ()  # one per node if the nodes are real servers, such as etcd
    checks: tuple[str, ...] = ()  # the names of the server file's own checks
    workload_rate: float | None = None  # of the built-in cluster at its start; None in a recording before 0.10
    settings: tuple[TuningChange, ...] = ()  # the values of `--set` that are in neither `tuning` nor `injected_bugs`


class NodeAdded(msgspec.Struct, frozen=True, array_like=True, tag="enlist"):
    at_us: Micros
    node: NodeId


class NodeForgotten(msgspec.Struct, frozen=True, array_like=True, tag="forget"):
    """The `forget` command removed a crashed node from the lab. `NodeAdded` can bring it back."""

    at_us: Micros
    node: NodeId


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


class PlacesChanged(msgspec.Struct, frozen=True, array_like=True, tag="places"):
    """The zones and the nodes' own settings. A lab that has neither never reports this.

    Attributes:
        cause: "start" right after `LabOpened`; "command" for `rtt`, `clients` or `set … at`; "undo"; "reset"; or
            "member" if a new node got a zone.
        text: The resolved command that was run or undone, or "".
    """

    at_us: Micros
    places: Places
    cause: str
    by: str = ""
    text: str = ""


# The `ProcessChanged.reason` of a node that `reset` starts. Recordings store it, so it must not be reworded.
STARTED_BY_RESET = "reset"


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
        changed_us: If the event removes targets from an active fault, the time of that change. `at_us` is still the
            fault's start time.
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
ENDED_BY_FORGET = "the node was forgotten"


class FaultEnded(msgspec.Struct, frozen=True, array_like=True, tag="fault-"):
    """A fault ended.

    Attributes:
        reason: "expired", "undone", "healed", "done", or one of the constants above.
        residue: A description of the effects that outlast the fault, such as "the data on disk is lost", or "".
        no_effect: The reason why the fault had no effect, for display. "" if it had one, or if that is not known.
    """

    at_us: Micros
    id: int
    reason: str = msgspec.field(name="why")
    residue: str
    no_effect: str = ""


class FaultPlanChanged(msgspec.Struct, frozen=True, array_like=True, tag="plan"):
    """The active link, clock and disk faults, and the sides of the partition (one side if there is none)."""

    at_us: Micros
    plan: FaultPlan
    sides: tuple[tuple[NodeId, ...], ...]


# If recording stops before the lab does, the error is reported as a failed `CommandDone` with this `client_name`.
RECORDER = "recorder"


class CommandDone(msgspec.Struct, frozen=True, array_like=True, tag="cmd"):
    """The response to a command.

    Attributes:
        client_name: The name of the attached client that submitted the command.
        request: The number by which that client identifies the command.
        answer: A one-line response for display.
        value: The value that a `get` read.
        fault: The ID of the fault that the command injected, or 0.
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
    """A client attached to the lab or detached from it. An `observer` cannot send commands."""

    at_us: Micros
    client_name: str = msgspec.field(name="seat")
    is_attached: bool = msgspec.field(name="joined")
    observer: bool


class KeepRunningEnabled(msgspec.Struct, frozen=True, array_like=True, tag="kept"):
    """From now on, the lab keeps running after the last client that may send commands detaches."""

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
    unsuccessful_types: tuple[str, ...] = ()  # the operation types, such as "cas", that have not succeeded yet
    clients_starting: bool = False  # whether a new lab still waits for a workload client to connect
    service: ServiceReport | None = None  # None in the recordings of 0.10.0 and earlier


class CheckStatusChanged(msgspec.Struct, frozen=True, array_like=True, tag="light"):
    """The status of a check: "ok", "violated" or "unknown".

    `check_name` is "linearizable", "acked" (no acknowledged write is lost) or the name of an invariant. `evidence`
    explains the status in one line, and `checked_count` counts the operations or events that were checked.
    """

    at_us: Micros
    check_name: str = msgspec.field(name="light")
    state: str
    evidence: str
    checked_count: int = msgspec.field(name="checked")
    detail: ViolationDetail | None = None  # set if the state is "violated"
    # For a violation in a live lab, the bugs that have run since the last reset. If None, those of `LabOpened` apply.
    injected_bugs: tuple[str, ...] | None = None
    output: CheckOutput | None = None  # of a violated `[check.NAME]`


class AckedWritesVerified(msgspec.Struct, frozen=True, array_like=True, tag="acked"):
    """The result of checking, after the faults were healed, that no acknowledged write was lost."""

    at_us: Micros
    acked: int
    lost: int
    examples: tuple[str, ...]


# The only condition on which a lab can be set to freeze, as written in the command `to role leader`.
ON_NEW_LEADER = "role leader"


class FreezeChanged(msgspec.Struct, frozen=True, array_like=True, tag="freeze"):
    """The whole lab was frozen or resumed.

    On a resume, `freeze_condition` is `ON_NEW_LEADER` if the lab will freeze again at the next election, or else "".
    """

    at_us: Micros
    frozen: bool
    freeze_condition: str = msgspec.field(default="", name="until")


class SupervisorTick(msgspec.Struct, frozen=True, array_like=True, tag="tick"):
    """A periodic event from the supervisor that advances the displayed clock."""

    at_us: Micros
    cpu_us: Micros  # the supervisor's total CPU time
    delay_us: Micros = 0  # how long the supervisor waited for a CPU when this event was due


class LabClosed(msgspec.Struct, frozen=True, array_like=True, tag="closed"):
    """The lab stopped. `clean` is true for an orderly shutdown."""

    at_us: Micros
    clean: bool
    reason: str = msgspec.field(name="why")


SupervisorEvent = (
    LabOpened
    | NodeAdded
    | NodeForgotten
    | ProcessChanged
    | UnexpectedExit
    | FaultBegan
    | FaultEnded
    | FaultPlanChanged
    | TuningChanged
    | PlacesChanged
    | CommandDone
    | AttachmentChanged
    | KeepRunningEnabled
    | OpsCounted
    | CheckStatusChanged
    | AckedWritesVerified
    | FreezeChanged
    | SupervisorTick
    | LabClosed
)
