"""The control protocol: the messages between a lab's supervisor and the processes that connect to it.

Three kinds of process connect: nodes, workload clients and attached clients. Each has one Unix stream socket in the run
directory (mode 0700), which carries `cluster.net.wire` frames in both directions. The first frame must be `Hello`.

A message's `tag` identifies its type on the wire. Tags stay fixed for compatibility, so many differ from the class
name. A `request` field is a number that matches a response to its request.
"""

import msgspec
from msgspec.structs import asdict, replace

from cluster.commands.places import Places
from cluster.commands.zones import Zones
from cluster.core.gossip.messages import GossipMessage
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.raft.messages import RaftMessage
from cluster.core.types import Micros, NodeId
from cluster.faults.client_links import ClientRoute
from cluster.faults.plan import FaultPlan
from cluster.telemetry.events import Event, NodeEvent, ProcessDelayed
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.view import ClusterView

# ---- first frame of a connection ----------------------------------------------------------------------------------

SCRIPT_CLIENT = "script"  # the name under which a headless run of `own` sends its script
PYTHON_CLIENT = "python"  # the name under which the Python API attaches
DRILL_CLIENT = "drill"  # the name under which a drill attaches to its lab


class Hello(msgspec.Struct, frozen=True, array_like=True, tag="hello"):
    """Identifies the sender of a new connection."""

    kind: str  # "node", "client" (a workload client) or "seat" (an attached client)
    name: str
    epoch: int = 0  # for a node, a number that increases each time the node is started
    observer: bool = False  # whether an attached client is read-only
    version: int = 1  # of this protocol


# ---- supervisor -> node -------------------------------------------------------------------------------------------


class SetFaultPlan(msgspec.Struct, frozen=True, array_like=True, tag="set-plan"):
    """Replaces the faults that a node applies."""

    plan: FaultPlan


class SetRaftPolicy(msgspec.Struct, frozen=True, array_like=True, tag="set-policy"):
    """Changes the Raft settings of a running node. After a restart, the settings in its `NodeSpec` apply."""

    raft: RaftPolicy


class SetTuning(msgspec.Struct, frozen=True, array_like=True, tag="set-tuning"):
    """Changes some gossip and failure detector settings of a running node.

    `attributes` names the settings to change, and `gossip` and `detect` hold their new values.
    """

    gossip: GossipPolicy
    detect: DetectPolicy
    attributes: tuple[str, ...]

    def apply_to(self, policy: Policy) -> Policy:
        """Return a copy of `policy` with the named attributes changed."""
        gossip = {name: value for name, value in asdict(self.gossip).items() if name in self.attributes}
        detect = {name: value for name, value in asdict(self.detect).items() if name in self.attributes}
        return replace(policy, gossip=replace(policy.gossip, **gossip), detect=replace(policy.detect, **detect))


class SetPlaces(msgspec.Struct, frozen=True, array_like=True, tag="set-places"):
    """Replaces the zones, from which a node takes its distances, and the nodes' own settings."""

    places: Places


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
    """Resumes the nodes stopped at a breakpoint. The listed nodes drop the message that they were about to handle.

    Attached clients also send this message to the supervisor.
    """

    nodes_dropping_message: tuple[NodeId, ...] = ()


class NodeRequest(msgspec.Struct, frozen=True, array_like=True, tag="do"):
    """Passes an operator command, such as a leadership transfer, to a node.

    If `request` is nonzero, the node responds with a `NodeResponse` that carries the same number.
    """

    verb: str
    argument: str
    request: int = 0


class MembersChanged(msgspec.Struct, frozen=True, array_like=True, tag="meet"):
    """All nodes with their ports, and the voters. Sent to nodes and workload clients on connect and on each change."""

    ports: dict[NodeId, int]
    voters: tuple[NodeId, ...] = ()  # empty if not known yet
    forgotten: tuple[NodeId, ...] = ()  # as in `NodeSpec`


# ---- node -> supervisor -------------------------------------------------------------------------------------------


class NodeEventBatch(msgspec.Struct, frozen=True, array_like=True, tag="batch"):
    events: tuple[NodeEvent, ...]


class TraceBatch(msgspec.Struct, frozen=True, array_like=True, tag="turns"):
    """A batch of one node's debugger trace. The supervisor saves it and forwards it to subscribed clients.

    `body` comes from `turn_reports.encode_turn_reports`. `dropped_count` is the number of earlier batches that
    were dropped for lack of space.
    """

    node: NodeId
    body: bytes
    dropped_count: int = 0


class BreakpointReached(msgspec.Struct, frozen=True, array_like=True, tag="caught"):
    """`node` has stopped at a breakpoint, before handling `message` from `sender`.

    If `message` is None, the breakpoint matched a local event, such as a role change, and the node stopped after that
    event. The supervisor forwards `BreakpointReached` to the attached clients that subscribe to the trace.
    """

    node: NodeId
    version: int  # the `SetBreakpoints.version` that the node had
    sender: NodeId = ""
    message: RaftMessage | GossipMessage | None = None


class FaultApplied(msgspec.Struct, frozen=True, array_like=True, tag="applied"):
    """A fault affected a message from `node` to `target`, or a write to the node's disk (see `faults.effects`).

    A node sends this once per link or disk, and again after each `SetFaultPlan`.
    """

    node: NodeId
    target: NodeId


class NodeResponse(msgspec.Struct, frozen=True, array_like=True, tag="obeyed"):
    """The response to a `NodeRequest`. `rejection` is the reason for rejecting it, or "" if it was accepted.

    `is_temporary` is true if a retry of the rejected command may succeed.
    """

    request: int
    rejection: str
    is_temporary: bool


# ---- supervisor <-> workload client -------------------------------------------------------------------------------


class SetRate(msgspec.Struct, frozen=True, array_like=True, tag="rate"):
    """Sets a workload client's operations per second. At 0, the client stops after its pending operation."""

    rate: float


class SetClientRoutes(msgspec.Struct, frozen=True, array_like=True, tag="routes"):
    """Replaces the zones, and the route from each of them to each node. A lab without zones never sends this."""

    zones: Zones
    routes: dict[str, dict[NodeId, ClientRoute]]


class VerifyAckedWrites(msgspec.Struct, frozen=True, array_like=True, tag="count"):
    """Requests that a workload client verify all its acknowledged writes and respond with `AckedWritesResult`."""

    request: int


class AckedWritesResult(msgspec.Struct, frozen=True, array_like=True, tag="counted"):
    """The response to `VerifyAckedWrites`: how many writes were acknowledged, and how many of those are lost.

    If not `complete`, the cluster could not be read and `lost` is meaningless.
    """

    request: int
    acked: int
    lost: int
    examples: tuple[str, ...]
    complete: bool
    first_lost: tuple[str, int, int | None] | None = None  # key, acknowledged value, present value


class RunOperation(msgspec.Struct, frozen=True, array_like=True, tag="once"):
    """Requests that a workload client run an operator's `put` or `get`, retrying for up to `within_us`.

    `mode` is the consistency of a `get`, such as "linearizable". A `get` with a `node` is sent only to that node, once.
    `zone` is where the operation comes from, or "" in a lab without zones.
    """

    request: int
    verb: str
    key: str
    value: str
    mode: str
    within_us: Micros = 4_000_000
    node: NodeId = ""
    zone: str = ""


class OperationResult(msgspec.Struct, frozen=True, array_like=True, tag="ran"):
    """The response to `RunOperation`. `outcome` is "ok" on success, and `text` describes the result for display."""

    request: int
    outcome: str
    text: str
    value: str | None = None  # read by a `get`
    revision: int = 0  # of the store that served the operation


class HistoryBatch(msgspec.Struct, frozen=True, array_like=True, tag="hist"):
    """A workload client's invocations and completions, in order. They are batched for a few milliseconds at most."""

    lines: tuple[HistoryLine, ...]
    latencies_us: tuple[Micros, ...]


# ---- attached client <-> supervisor ---------------------------------------------------------------------------------


class SubmitCommand(msgspec.Struct, frozen=True, array_like=True, tag="ask"):
    """Submits one operator command."""

    request: int
    text: str


class SetRelease(msgspec.Struct, frozen=True, array_like=True, tag="release"):
    """Makes a server act as another release of itself, for a drill. With the defaults, it is as its file describes it.

    Attributes:
        env: Variables that replace those of the file, from the next start on.
        stand_in: A command that runs in place of the server's own, from the next start on.
        failing: A pattern for the HTTP requests that the server's proxies answer with 500, from now on.
    """

    node: NodeId
    env: dict[str, str] = {}
    stand_in: tuple[str, ...] = ()
    failing: str = ""

    @property
    def changes_start(self) -> bool:
        return bool(self.env or self.stand_in)


class Welcome(msgspec.Struct, frozen=True, array_like=True, tag="welcome"):
    """The first message to an attached client: its name and the current view.

    An operator also gets the lab's `secrets`, to hide them in what its user types. An observer gets none. They are
    bytes, because an argument or a variable need not be UTF-8.
    """

    client_name: str
    view: ClusterView
    secrets: tuple[bytes, ...] = ()


class EventBatch(msgspec.Struct, frozen=True, array_like=True, tag="heard"):
    """A batch of events for an attached client."""

    events: tuple[Event, ...]


class PauseEvents(msgspec.Struct, frozen=True, array_like=True, tag="rest"):
    """Pauses or resumes event delivery to an attached client. Resuming sends a new `Welcome`."""

    paused: bool


class SubscribeTrace(msgspec.Struct, frozen=True, array_like=True, tag="listen"):
    """Subscribes an attached client to the trace."""


class Goodbye(msgspec.Struct, frozen=True, array_like=True, tag="bye"):
    """Detaches an attached client.

    Even without `stops_lab`, the lab stops when the last client that may send commands detaches. `LabSpec.keep` and the
    `keep` command prevent that.
    """

    stops_lab: bool = False


ControlMessage = (
    Hello
    | SetFaultPlan
    | SetRaftPolicy
    | SetTuning
    | SetPlaces
    | SetTracing
    | SetBreakpoints
    | ResumeNodes
    | NodeRequest
    | MembersChanged
    | NodeEventBatch
    | TraceBatch
    | BreakpointReached
    | FaultApplied
    | NodeResponse
    | SetRate
    | SetClientRoutes
    | VerifyAckedWrites
    | AckedWritesResult
    | RunOperation
    | OperationResult
    | HistoryBatch
    | ProcessDelayed
    | SubmitCommand
    | SetRelease
    | Welcome
    | EventBatch
    | PauseEvents
    | SubscribeTrace
    | Goodbye
)
