"""What supervisor, nodes, workload clients and seats say to each other besides events.

Law 1: one Unix stream per party, in the run directory (0700), carrying `wire` frames both ways.
Law 2: the first frame says who speaks (`Hello`); everything before it is refused.
"""

from __future__ import annotations

import msgspec

from cluster.core.gossip.messages import GossipMessage
from cluster.core.policy import ClientPolicy, Policy, RaftPolicy
from cluster.core.raft.messages import RaftMessage
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.telemetry.events import Event, NodeEvent
from cluster.telemetry.view import ClusterView

# ---- how a process is started (argument of the zygote's fork) -----------------------------------------------------


class NodeSpec(msgspec.Struct, frozen=True):
    """Everything a node process needs. `secret` authenticates peers and clients of this run."""

    node: NodeId
    epoch: int
    members: dict[NodeId, int]  # every node -> its port on 127.0.0.1 (TCP: peers and clients; UDP: gossip)
    voters: tuple[NodeId, ...]
    policy: Policy
    secret: bytes
    data_dir: str  # this node's own directory
    control_path: str  # the supervisor's Unix socket
    seed: int
    state_interval_us: Micros
    plan: FaultPlan = FaultPlan()  # faults already in force when the process starts
    niceness: int = 5  # a lab's nodes yield to the screen; where nobody looks on they need not
    clock_path: str = ""  # of the lab's time (`lab_clock`); "": the machine's
    turns: bool = False  # reports each from its first on


class WorkloadSpec(msgspec.Struct, frozen=True):
    """One client process. `rate` is this client's share, operations per second; 0 waits for `SetRate`."""

    client: str  # "c1"…
    members: dict[NodeId, int]
    voters: tuple[NodeId, ...]
    secret: bytes
    control_path: str
    seed: int
    rate: float
    timeout_us: Micros = 1_000_000
    # Raised when a client is started anew (`reset`): its logical processes and values must not repeat those before.
    incarnation: int = 0
    clients: int = 4  # how many of them share the work
    policy: ClientPolicy = ClientPolicy()
    clock_path: str = ""  # as a node's


# ---- how a lab is started (from the front to the supervisor, before any socket exists) ----------------------------


# Nodes derive theirs from it by multiplication, and msgpack's integers end at 64 bits.
SEED_MAX = 2**32 - 1


class LabSpec(msgspec.Struct, frozen=True, kw_only=True):
    """What a lab is to be. Zero and empty mean: choose for me."""

    nodes: int = 5  # 0: those of the data directory, or 5
    voters: int = 0  # 0: min(nodes, 5)
    members: tuple[NodeId, ...] = ()  # the nodes by name, and
    founders: tuple[NodeId, ...] = ()  # those who vote at first, when a data directory says so
    seed: int | None = None  # None: drawn; 0 is a seed like any other
    profile: str = "demo"  # "demo" | "lan" | "wan"
    policy: Policy | None = None  # instead of the profile's
    mistakes: tuple[str, ...] = ()  # Raft policy fields to be set wrong
    keep: bool = False  # the lab outlives its operators' seats
    record: str = ""  # journal file; "": none
    history: str = ""  # client history as JSONL, kept there; "": in the run directory, gone with it
    data_dir: str = ""  # node directories that stay; "": in the run directory
    base_port: int = 0  # nodes use this port and the following; 0: free ones
    workload_rate: float = 40.0  # operations per second of all clients together
    clients: int = 4
    run_base: str = ""  # where run directories are made; "": the user's runtime directory
    preloads: tuple[str, ...] = ("cluster.node.process", "cluster.workload.process")
    turns: bool = False  # nodes report them from the beginning, as after `messages on`
    node_entry: str = "cluster.node.process:run"
    client_entry: str = "cluster.workload.process:run"


class Opened(msgspec.Struct, frozen=True, array_like=True, tag="opened"):
    """The supervisor's only line on standard output: where seats may sit down."""

    run_dir: str
    pid: int


class NotOpened(msgspec.Struct, frozen=True, array_like=True, tag="not-opened"):
    """Or why there will be no lab. `usage`: the one who asked can mend it; otherwise the environment failed."""

    why: str
    usage: bool


# ---- first frame of a connection ----------------------------------------------------------------------------------


class Hello(msgspec.Struct, frozen=True, array_like=True, tag="hello"):
    """`kind`: "node" | "client" | "seat". `name`: node id, client id, or the seat's name. `epoch` for nodes."""

    kind: str
    name: str
    epoch: int = 0
    observer: bool = False
    version: int = 1


# ---- supervisor -> node -------------------------------------------------------------------------------------------


class SetPlan(msgspec.Struct, frozen=True, array_like=True, tag="set-plan"):
    plan: FaultPlan


class SetPolicy(msgspec.Struct, frozen=True, array_like=True, tag="set-policy"):
    """Another policy for Raft while the node runs; what comes after a restart is in the node's spec."""

    raft: RaftPolicy


class RecordTurns(msgspec.Struct, frozen=True, array_like=True, tag="record"):
    """Report each turn and each lost message from now on, or none."""

    on: bool


class StopAt(msgspec.Struct, frozen=True, array_like=True, tag="stop-at"):
    """Everybody stands as soon as a node is about to read or has done one of these (`causes.traps`). Newest wins; none: nobody stops.

    Also from a seat, which gives no `version`.
    """

    at: tuple[str, ...]
    version: int = 0


class GoOn(msgspec.Struct, frozen=True, array_like=True, tag="go-on"):
    """To nodes that were caught: they take their turns again. `lose`: these do so without the message that they stand before.

    Also from a seat.
    """

    lose: tuple[NodeId, ...] = ()


class NodeOrder(msgspec.Struct, frozen=True, array_like=True, tag="do"):
    """A protocol-level order, as `core.effects.Order` lists them. One with a `request` is answered with `Obeyed`."""

    verb: str
    argument: str
    request: int = 0


class MembersChanged(msgspec.Struct, frozen=True, array_like=True, tag="meet"):
    """Every node there is now, and its port, and who votes: said to nodes and clients when that changes, and when they come."""

    members: dict[NodeId, int]
    voters: tuple[NodeId, ...] = ()  # none: not known yet


# ---- node -> supervisor -------------------------------------------------------------------------------------------


class Batch(msgspec.Struct, frozen=True, array_like=True, tag="batch"):
    events: tuple[NodeEvent, ...]


class Turns(msgspec.Struct, frozen=True, array_like=True, tag="turns"):
    """Of a node that was told to report them, to seats that want to hear them and into the recording. `body`: `turn_reports.packed`.

    `missed`: so many reports before these found no room.
    """

    node: NodeId
    body: bytes
    missed: int = 0


class Caught(msgspec.Struct, frozen=True, array_like=True, tag="caught"):
    """`node` takes no further turn: it stands before it reads `message` of `sender`, or has done what it was to be stopped at.

    To seats that hear turns as well.
    """

    node: NodeId
    version: int  # of `StopAt`
    sender: NodeId = ""
    message: RaftMessage | GossipMessage | None = None


class Obeyed(msgspec.Struct, frozen=True, array_like=True, tag="obeyed"):
    """What became of an order: `refused` is the reason, "" when it was carried out. `passing`: the reason may be gone in a moment."""

    request: int
    refused: str
    passing: bool


# ---- supervisor <-> workload client -------------------------------------------------------------------------------


class SetRate(msgspec.Struct, frozen=True, array_like=True, tag="rate"):
    """Operations per second for this client; 0 stops it after its open operation."""

    rate: float


class CountAcked(msgspec.Struct, frozen=True, array_like=True, tag="count"):
    """Look for every write you were promised; answer with `Counted`."""

    request: int


class Counted(msgspec.Struct, frozen=True, array_like=True, tag="counted"):
    """`complete=False`: the cluster could not be read (say nothing about loss)."""

    request: int
    acked: int
    lost: int
    examples: tuple[str, ...]
    complete: bool
    first_lost: tuple[str, int, int | None] | None = None  # key, acknowledged value, present value


class RunOnce(msgspec.Struct, frozen=True, array_like=True, tag="once"):
    """An operator's own `put` or `get`, done by a workload client, which asks until it has an answer or `within_us` is over.

    `mode` is for gets.
    """

    request: int
    verb: str
    key: str
    value: str
    mode: str
    within_us: Micros = 4_000_000


class RanOnce(msgspec.Struct, frozen=True, array_like=True, tag="ran"):
    request: int
    outcome: str
    text: str
    value: str | None = None  # read by a `get`


# `error` of a compare-and-set that met another value: to a checker it failed, to a client it was answered well.
NOT_SWAPPED = "not swapped"
# Keys with one writer, judged by the count of acknowledged writes instead of the linearizability checker.
SLOT_PREFIX = "slot/"


# `f` of the one line that no client writes: the operator gave the lab an empty cluster.
RESET = "reset"


class HistoryLine(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One line of a Jepsen-like history. `kind`: "invoke" | "ok" | "fail" | "info". `f`: "read" | "write" | "cas".

    `value`: write: [new]; cas: [expected, new]; read: [] at invoke, [seen] (or [None]) at ok. `process` is unique per logical
    process: after an `info` a client goes on under a new one. `node` answered (or was asked).
    """

    process: int
    kind: str
    f: str
    key: str
    value: tuple[str | None, ...]
    at_us: Micros
    node: str
    error: str = ""


class History(msgspec.Struct, frozen=True, array_like=True, tag="hist"):
    """Sent at once for completions and invocations alike, batched over a few milliseconds at most, in order."""

    lines: tuple[HistoryLine, ...]
    latencies_us: tuple[Micros, ...]


# ---- seat <-> supervisor ------------------------------------------------------------------------------------------


class Ask(msgspec.Struct, frozen=True, array_like=True, tag="ask"):
    """One line of the operators' grammar."""

    request: int
    text: str


class Welcome(msgspec.Struct, frozen=True, array_like=True, tag="welcome"):
    """First answer to a seat: all that is known so far."""

    seat: str
    view: ClusterView


class Heard(msgspec.Struct, frozen=True, array_like=True, tag="heard"):
    events: tuple[Event, ...]


class PauseEvents(msgspec.Struct, frozen=True, array_like=True, tag="rest"):
    """The seat stays taken and hears nothing (`rests`), or hears again: then it is welcomed anew, to what is known by then."""

    rests: bool


class HearTurns(msgspec.Struct, frozen=True, array_like=True, tag="listen"):
    """The seat wants to hear `Turns` as well, from now on."""


class Goodbye(msgspec.Struct, frozen=True, array_like=True, tag="bye"):
    """The seat leaves on purpose (an operator's leaving ends the lab unless it is kept; `end=True` ends it in any case)."""

    end: bool = False


ControlMessage = (
    Hello
    | SetPlan
    | SetPolicy
    | RecordTurns
    | StopAt
    | GoOn
    | NodeOrder
    | MembersChanged
    | Batch
    | Turns
    | Caught
    | Obeyed
    | SetRate
    | CountAcked
    | Counted
    | RunOnce
    | RanOnce
    | History
    | Ask
    | Welcome
    | Heard
    | PauseEvents
    | HearTurns
    | Goodbye
)
