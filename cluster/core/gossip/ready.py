"""The inputs of `Gossip.step` and its output, `GossipReady` (named after `Ready` in etcd's raft package).

Each node publishes its own *application keys*, which gossip copies to all other nodes.
"""

import msgspec

from cluster.core.gossip.messages import GossipMessage
from cluster.core.types import NodeId


class Tick(msgspec.Struct, frozen=True):
    """Starts a gossip round if `Gossip.deadline()` has been reached. It is harmless at any other time."""


class GossipReceived(msgspec.Struct, frozen=True):
    """A datagram from an authenticated peer."""

    sender: NodeId
    message: GossipMessage


class SetKey(msgspec.Struct, frozen=True):
    """Publishes an application key of this node. Exceeding a limit in `gossip.state` raises `UsageError`."""

    key: str
    value: str


class DeleteKey(msgspec.Struct, frozen=True):
    """Deletes an application key of this node. The tombstone is kept for a grace period."""

    key: str


class RemoveNode(msgspec.Struct, frozen=True):
    """Removes `node`. For a grace period, gossip about it is ignored unless it has restarted."""

    node: NodeId


GossipInput = Tick | GossipReceived | SetKey | DeleteKey | RemoveNode


class RumourReceived(msgspec.Struct, frozen=True):
    """This node received a new version of the rumour `key`, which the node `origin` published.

    `sender` is the peer that passed the rumour on. If this node published the rumour itself, `sender` is this node.
    """

    key: str
    origin: NodeId
    version: int
    sender: NodeId = msgspec.field(name="teller")
    text: str


class GossipReady(msgspec.Struct):
    """The work that results from one step.

    Attributes:
        sends: The messages to send, in order.
        evidence: The known nodes that restarted or sent a new heartbeat. The failure detector counts them as alive.
        learned: The rumours that arrived in this step, for telemetry.
    """

    sends: list[tuple[NodeId, GossipMessage]] = msgspec.field(default_factory=list)
    evidence: list[NodeId] = msgspec.field(default_factory=list)
    learned: list[RumourReceived] = msgspec.field(default_factory=list)
