"""The control protocol between the supervisor and its nodes, workload clients and attached clients.

A *workload client* is a process that generates load. An *attached client* is a dashboard or CLI process, and is called
a "seat" on the wire. An *operator* is an attached client that may send commands.

Each party has one Unix stream socket in the run directory (mode 0700), which carries `cluster.net.wire` frames in both
directions. The first frame must be `Hello`. The module also defines the startup configuration of each process:
`LabSpec`, `NodeSpec` and `WorkloadSpec`.
"""

from __future__ import annotations

import msgspec
from msgspec.structs import asdict, replace

from cluster.core.gossip.messages import GossipMessage
from cluster.core.policy import ClientPolicy, DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.raft.messages import RaftMessage
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.servers.model import ServerFile
from cluster.telemetry.events import Event, NodeEvent
from cluster.telemetry.view import ClusterView

# ---- process startup (the argument of the zygote's fork) ------------------------------------------------------------


class NodeSpec(msgspec.Struct, frozen=True):
    """The configuration of a node process. `secret` authenticates the peers and clients of this run."""

    node: NodeId
    epoch: int  # the start number: incremented for each process started for this node
    members: dict[NodeId, int]  # every node -> its port on 127.0.0.1 (TCP: peers and clients; UDP: gossip)
    voters: tuple[NodeId, ...]
    policy: Policy
    secret: bytes
    data_dir: str  # this node's own directory
    control_path: str  # the supervisor's Unix socket
    seed: int
    state_interval_us: Micros
    plan: FaultPlan = FaultPlan()  # faults already in force when the process starts
    niceness: int = 5  # nodes yield the CPU to the dashboard; headless runs do not need this
    clock_path: str = ""  # the shared `lab_clock` file; "" for the machine's clock
    turns: bool = False  # record the debugger's trace (see `turns`) from startup
    reports_heartbeats: bool = False  # fill `NodeState.heartbeats`, which only the φ chart needs


class WorkloadSpec(msgspec.Struct, frozen=True):
    """The configuration of a workload client. `rate` is its operations per second; at 0 it waits for `SetRate`."""

    client: str  # "c1"…
    members: dict[NodeId, int]
    voters: tuple[NodeId, ...]
    secret: bytes
    control_path: str
    seed: int
    rate: float
    timeout_us: Micros = 1_000_000
    # Incremented when the `reset` command restarts the client, so that the client reuses no written value and no
    # `HistoryLine.process` number.
    incarnation: int = 0
    clients: int = 4  # the number of clients that share the load
    policy: ClientPolicy = ClientPolicy()
    clock_path: str = ""  # as in `NodeSpec`


# ---- lab startup (from the UI process to the supervisor, before any socket exists) ----------------------------------


# The largest `LabSpec.seed`. Node seeds are derived from it by multiplication, and must fit in 64 bits.
SEED_MAX = 2**32 - 1


class OwnSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of a lab of user-supplied nodes. `docs/own.md` describes the matching options."""

    command: tuple[bytes, ...]  # the program and its arguments, in the file system's encoding
    workload: str = "lin-kv"
    python_path: bytes = b""  # the user's PYTHONPATH, which faultline overrides for its own processes
    log_dir: str = ""  # for the nodes' stderr; "": temporary, in the run directory
    for_us: Micros = 0  # the run's length in lab time; 0: run until the `finish` command
    latency_us: Micros = 0
    latency_distribution: str = "constant"
    topology: str = "grid"
    availability: float = 0.0  # the required ratio of successful operations
    consistency: tuple[str, ...] = ()
    key_count: int = 0  # 0: the workload's default
    max_txn_length: int = 4
    max_writes_per_key: int = 0  # 0: the workload's default
    leader_type: str = ""  # the message type that only a leader sends; "": any spelling of append_entries
    leader_field: str = "term"  # the field of that message that holds the leader's term
    nemesis: tuple[str, ...] = ()  # the kinds of fault to inject at random
    nemesis_interval_us: Micros = 0  # 0: each fault lasts 8 s, followed by 3 s without faults
    init_timeout_us: Micros = 10_000_000
    # Run servers instead of `command`. `init_timeout_us` then limits the wait for each one's readiness probe, and a
    # `workload` of "" means that there are no workload clients.
    servers: ServerFile | None = None
    allows_external: bool = False  # servers may listen on addresses other than loopback


class LabSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of a lab. Zero and empty values select a default."""

    nodes: int = 5  # 0: the number of nodes in an existing data directory, or 5 for a new one
    voters: int = 0  # 0: min(nodes, 5)
    members: tuple[NodeId, ...] = ()  # node names, from an existing data directory
    # From an existing data directory.
    initial_voters: tuple[NodeId, ...] = msgspec.field(default=(), name="founders")
    seed: int | None = None  # None: random; 0 is a valid seed
    profile: str = "demo"  # "demo" | "lan" | "wan"
    policy: Policy | None = None  # overrides the profile's policy
    # The bugs to inject, each named after the policy field that enables it.
    injected_bugs: tuple[str, ...] = msgspec.field(default=(), name="mistakes")
    keep: bool = False  # keep running after the last operator detaches
    record: str = ""  # the file for the recording; "": none
    history: str = ""  # JSONL client history file; "": temporary, in the run directory
    data_dir: str = ""  # persistent node directories; "": temporary, in the run directory
    base_port: int = 0  # nodes use this port and the following; 0: free ones
    workload_rate: float = 40.0  # operations per second of all clients together
    clients: int = 4
    run_base: str = ""  # where run directories are made; "": the user's runtime directory
    preloads: tuple[str, ...] = ("cluster.node.process", "cluster.workload.process")  # imported before forking
    turns: bool = False  # record the debugger's trace from startup, as the command `messages on` does
    node_entry: str = "cluster.node.process:run"
    client_entry: str = "cluster.workload.process:run"
    tuning: tuple[tuple[str, str], ...] = ()  # the (field, value) pairs of `--set`, applied after the profile
    own: OwnSpec | None = None  # run a user's nodes, named in `members`, instead of the built-in ones


class Opened(msgspec.Struct, frozen=True, array_like=True, tag="opened"):
    """The supervisor's only output on a successful start: the run directory at which clients attach."""

    run_dir: str
    pid: int


class NotOpened(msgspec.Struct, frozen=True, array_like=True, tag="not-opened"):
    """The supervisor's output on a failed start. `usage` is true for a user error, false for an environment failure."""

    reason: str = msgspec.field(name="why")
    usage: bool


# ---- first frame of a connection ----------------------------------------------------------------------------------


class Hello(msgspec.Struct, frozen=True, array_like=True, tag="hello"):
    """Identifies the sender of a new connection.

    `kind` is "node", "client" (workload) or "seat" (attached). Only nodes set `epoch` (see `NodeSpec`). An `observer`
    is an attached client that cannot send commands. `version` is the protocol version.
    """

    kind: str
    name: str
    epoch: int = 0
    observer: bool = False
    version: int = 1


# ---- supervisor -> node -------------------------------------------------------------------------------------------


class SetPlan(msgspec.Struct, frozen=True, array_like=True, tag="set-plan"):
    """Replaces the faults that a node applies."""

    plan: FaultPlan


class SetPolicy(msgspec.Struct, frozen=True, array_like=True, tag="set-policy"):
    """Changes the Raft policy of a running node. After a restart, the policy in `NodeSpec` applies."""

    raft: RaftPolicy


class SetTuning(msgspec.Struct, frozen=True, array_like=True, tag="set-tuning"):
    """Changes the named `settings` of a running node to their values in `gossip` and `detect`."""

    gossip: GossipPolicy
    detect: DetectPolicy
    settings: tuple[str, ...]

    def apply_to(self, policy: Policy) -> Policy:
        """Return a copy of `policy` with the named settings changed."""
        gossip = {name: value for name, value in asdict(self.gossip).items() if name in self.settings}
        detect = {name: value for name, value in asdict(self.detect).items() if name in self.settings}
        return replace(policy, gossip=replace(policy.gossip, **gossip), detect=replace(policy.detect, **detect))


class SetTracing(msgspec.Struct, frozen=True, array_like=True, tag="record"):
    """Enables or disables the debugger's trace, which records each input that a node handles and each lost message."""

    on: bool


class SetBreakpoints(msgspec.Struct, frozen=True, array_like=True, tag="stop-at"):
    """Replaces the breakpoints. The whole lab freezes when any node hits one; an empty `patterns` clears them.

    The supervisor increments `version` on each change, so that it can ignore a hit of an outdated breakpoint. Attached
    clients also send this message to the supervisor, with version 0.
    """

    patterns: tuple[str, ...]
    version: int = 0


class ResumeNodes(msgspec.Struct, frozen=True, array_like=True, tag="go-on"):
    """Resumes the nodes stopped at a breakpoint. Those in `drop_at` drop the message that they were about to handle.

    Attached clients also send this message to the supervisor.
    """

    drop_at: tuple[NodeId, ...] = ()


class NodeOrder(msgspec.Struct, frozen=True, array_like=True, tag="do"):
    """A command for a node, such as a leadership transfer (see `cluster.core.effects.Order`).

    If `request` is nonzero, the node responds with an `OrderResult` that carries the same number.
    """

    verb: str
    argument: str
    request: int = 0


class MembersChanged(msgspec.Struct, frozen=True, array_like=True, tag="meet"):
    """All nodes with their ports, and the voters. Sent to nodes and workload clients on connect and on each change."""

    members: dict[NodeId, int]
    voters: tuple[NodeId, ...] = ()  # empty if not known yet


# ---- node -> supervisor -------------------------------------------------------------------------------------------


class Batch(msgspec.Struct, frozen=True, array_like=True, tag="batch"):
    """Telemetry events from one node."""

    events: tuple[NodeEvent, ...]


class TraceBatch(msgspec.Struct, frozen=True, array_like=True, tag="turns"):
    """A batch of one node's debugger trace. The supervisor saves it and forwards it to subscribed clients.

    `body` comes from `turn_reports.encode_turn_reports`. `missed` is the number of earlier trace records that were
    dropped for lack of space.
    """

    node: NodeId
    body: bytes
    missed: int = 0


class BreakpointReached(msgspec.Struct, frozen=True, array_like=True, tag="caught"):
    """`node` has stopped at a breakpoint, before handling `message` from `sender`.

    If `message` is None, the breakpoint matched an effect, such as a role change, and the node stopped after that
    effect. The supervisor forwards this message to the attached clients that subscribe to the trace.
    """

    node: NodeId
    version: int  # the `SetBreakpoints.version` that the node had
    sender: NodeId = ""
    message: RaftMessage | GossipMessage | None = None


class OrderResult(msgspec.Struct, frozen=True, array_like=True, tag="obeyed"):
    """The response to a `NodeOrder`. `rejection` is the reason for rejecting it, or "" if it was accepted.

    `is_temporary` is true if a retry of the rejected command may succeed.
    """

    request: int
    rejection: str
    is_temporary: bool


# ---- supervisor <-> workload client -------------------------------------------------------------------------------


class SetRate(msgspec.Struct, frozen=True, array_like=True, tag="rate"):
    """Sets a client's operations per second. At 0, the client stops after its pending operation."""

    rate: float


class CountAcked(msgspec.Struct, frozen=True, array_like=True, tag="count"):
    """Requests that a client verify all its acknowledged writes and respond with `AckedCountResult`."""

    request: int


class AckedCountResult(msgspec.Struct, frozen=True, array_like=True, tag="counted"):
    """The response to `CountAcked`: how many writes were acknowledged, and how many of those are lost.

    If not `complete`, the cluster could not be read and `lost` is meaningless.
    """

    request: int
    acked: int
    lost: int
    examples: tuple[str, ...]
    complete: bool
    first_lost: tuple[str, int, int | None] | None = None  # key, acknowledged value, present value


class RunOnce(msgspec.Struct, frozen=True, array_like=True, tag="once"):
    """Requests that a workload client run an operator's `put` or `get`, retrying for up to `within_us`.

    `mode` is the read mode of a `get`.
    """

    request: int
    verb: str
    key: str
    value: str
    mode: str
    within_us: Micros = 4_000_000


class RunOnceResult(msgspec.Struct, frozen=True, array_like=True, tag="ran"):
    """The response to `RunOnce`. `outcome` is "ok" on success, and `text` describes the result for display."""

    request: int
    outcome: str
    text: str
    value: str | None = None  # read by a `get`


# The `error` of a compare-and-set that found another value. Its history line has the kind `fail`.
NOT_SWAPPED = "not swapped"
# The prefix of single-writer keys, which are checked for lost writes instead of linearizability.
SLOT_PREFIX = "slot/"


# The `f` of the history line that records an operator's `reset` of the cluster.
RESET = "reset"


class HistoryLine(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One record of a Jepsen-style history.

    Attributes:
        process: The number of the logical client. A workload client takes a new number after each "info" record.
        kind: "invoke" (started), "ok" (succeeded), "fail" (had no effect) or "info" (outcome unknown).
        f: "read", "write" or "cas".
        value: `[new]` for a write, `[expected, new]` for a CAS; for a read, `[]` at invoke and `[value or None]` at ok.
        node: The node that responded, or else the one that received the request.
        is_json: Whether `value` holds a single JSON text, as it does in every workload except the register workload.
        is_final: Whether this is a final read, sent after the workload stopped and all faults were healed.
    """

    process: int
    kind: str
    f: str
    key: str
    value: tuple[str | None, ...]
    at_us: Micros
    node: str
    error: str = ""
    is_json: bool = False
    is_final: bool = False


class History(msgspec.Struct, frozen=True, array_like=True, tag="hist"):
    """A client's invocations and completions, in order. They are batched for a few milliseconds at most."""

    lines: tuple[HistoryLine, ...]
    latencies_us: tuple[Micros, ...]


# ---- attached client <-> supervisor ---------------------------------------------------------------------------------


class SubmitCommand(msgspec.Struct, frozen=True, array_like=True, tag="ask"):
    """Submits one operator command."""

    request: int
    text: str


class Welcome(msgspec.Struct, frozen=True, array_like=True, tag="welcome"):
    """The first message to an attached client: its name and the current view."""

    client_name: str
    view: ClusterView


class EventBatch(msgspec.Struct, frozen=True, array_like=True, tag="heard"):
    """A batch of events for an attached client."""

    events: tuple[Event, ...]


class PauseEvents(msgspec.Struct, frozen=True, array_like=True, tag="rest"):
    """Pauses or resumes event delivery to a client that stays attached. Resuming sends a new `Welcome`."""

    paused: bool


class SubscribeTrace(msgspec.Struct, frozen=True, array_like=True, tag="listen"):
    """Subscribes an attached client to the trace."""


class Goodbye(msgspec.Struct, frozen=True, array_like=True, tag="bye"):
    """Detaches a client. The lab stops if `end` is set, or if the last operator detaches without `LabSpec.keep`.

    The `keep` command has the same effect as `LabSpec.keep`.
    """

    end: bool = False


ControlMessage = (
    Hello
    | SetPlan
    | SetPolicy
    | SetTuning
    | SetTracing
    | SetBreakpoints
    | ResumeNodes
    | NodeOrder
    | MembersChanged
    | Batch
    | TraceBatch
    | BreakpointReached
    | OrderResult
    | SetRate
    | CountAcked
    | AckedCountResult
    | RunOnce
    | RunOnceResult
    | History
    | SubmitCommand
    | Welcome
    | EventBatch
    | PauseEvents
    | SubscribeTrace
    | Goodbye
)
