"""The inputs that a node's state machine (`Replica.handle`) accepts, and the effects that it returns.

A `Persist` may complete asynchronously; the runtime then passes in `Persisted`. All types are plain data without
reference cycles, so they opt out of garbage collector tracking (`gc=False`). The field names of the inputs are stored
in recordings and enter the simulator's trace hash, so they must not change.
"""

import msgspec

from cluster.core.detect.events import ShadowConvicted as ShadowConvicted
from cluster.core.detect.events import VerdictChanged as VerdictChanged
from cluster.core.gossip.messages import GossipMessage
from cluster.core.gossip.ready import RumourReceived as RumourReceived
from cluster.core.kv.ops import Operation, Reply
from cluster.core.policy import DetectPolicy, GossipPolicy
from cluster.core.raft.messages import RaftMessage
from cluster.core.raft.ready import ChangeMembership, Persist, Persisted, ProcessResumed, RaftEvent, Received, Tick
from cluster.core.types import NodeId

# ---- inputs ----------------------------------------------------------------------------------------------------------

# A Raft message from an authenticated peer, passed to Raft unchanged.
FromPeer = Received


class FromGossip(msgspec.Struct, frozen=True, gc=False):
    """A gossip datagram from an authenticated peer."""

    sender: NodeId
    message: GossipMessage


class FromClient(msgspec.Struct, frozen=True, gc=False):
    """A client request. The runtime chooses `token` and uses it to route the reply.

    The client confirms the replies of a watch with `Acknowledge`, and cancels the watch with `Unwatch`. These two
    operations use the watch's token, and get no reply.
    """

    token: int
    operation: Operation


class ClientBatch(msgspec.Struct, frozen=True, gc=False):
    """A batch of client requests. The writes are proposed to Raft together, and the reads are confirmed together."""

    requests: tuple[FromClient, ...]


class OperatorCommand(msgspec.Struct, frozen=True, gc=False):
    """An operator command, such as a leadership transfer. An invalid one makes the replica raise `UsageError`.

    Verbs:
    - "transfer": transfer leadership to the node in `argument`.
    - "timeout": make the election timer expire now.
    - "start-timer": turn `election_timers` on, and start the election timer.
    - "rumour": spread the text in `argument` by gossip.
    - "forget": drop the node in `argument` from gossip and failure detection, until `NodesDiscovered` names it again.
    - "add", "remove": add the nodes listed in `argument` as voters, or remove them.
    - "learn": make the listed nodes learners, which receive the log but do not vote.
    - "replace": replace the first listed node with the second.
    """

    verb: str
    argument: str


FORGET = "forget"
TIMEOUT = "timeout"
START_TIMER = "start-timer"
MEMBERSHIP_VERBS = ("add", "learn", "remove", "replace")


def parse_membership_change(command: OperatorCommand) -> ChangeMembership:
    """Convert a command whose verb is in `MEMBERSHIP_VERBS` to a Raft membership change."""
    nodes = tuple(command.argument.split())
    match command.verb:
        case "learn":
            return ChangeMembership(add_learners=nodes)
        case "remove":
            return ChangeMembership(remove=nodes)
        case "replace":
            return ChangeMembership(add=nodes[1:], remove=nodes[:1])
    return ChangeMembership(add=nodes)


class NodesDiscovered(msgspec.Struct, frozen=True, gc=False):
    """Adds `nodes` as gossip peers, which the failure detector monitors. It does not change Raft membership."""

    nodes: tuple[NodeId, ...]


class Retune(msgspec.Struct, frozen=True, gc=False):
    """Replaces the gossip and failure detector policies.

    To change the gossip interval, build both policies with `cluster.commands.tuning`, which keeps them consistent.
    """

    gossip: GossipPolicy
    detect: DetectPolicy


ReplicaInput = (
    Tick  # a timer is due
    | FromPeer
    | FromGossip
    | FromClient
    | ClientBatch
    | Persisted  # a disk write is durable
    | OperatorCommand
    | NodesDiscovered
    | ProcessResumed  # this process was paused
    | Retune
)


# ---- effects ---------------------------------------------------------------------------------------------------------


class SendPeer(msgspec.Struct, frozen=True, gc=False):
    to: NodeId
    message: RaftMessage


class SendGossip(msgspec.Struct, frozen=True, gc=False):
    to: NodeId
    message: GossipMessage


class SendReply(msgspec.Struct, frozen=True, gc=False):
    """A reply to a client. `more` is set when further replies follow under the same token, as for a watch."""

    token: int
    reply: Reply
    more: bool = False


class AppliedDigest(msgspec.Struct, frozen=True, gc=False):
    """The digest of all entries applied up to `index`, for checking state machine safety (Raft paper §5.4.3)."""

    index: int
    term: int
    digest: int


class LeaderCommitted(msgspec.Struct, frozen=True, gc=False):
    """A leader advanced its commit index in its own term."""

    index: int
    term: int


ReplicaEvent = (
    RaftEvent
    | VerdictChanged  # the failure detector marked a peer up or down
    | ShadowConvicted  # a detector that runs only for comparison would have marked a peer down
    | RumourReceived
    | AppliedDigest
    | LeaderCommitted
)


class EmitEvent(msgspec.Struct, frozen=True, gc=False):
    """An event to send to telemetry immediately."""

    event: ReplicaEvent


Effect = SendPeer | SendGossip | Persist | SendReply | EmitEvent
