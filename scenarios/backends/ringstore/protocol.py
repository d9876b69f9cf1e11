"""The wire messages and codecs between ring store nodes, their clients and the incident runner."""

from typing import Any

import msgspec

from cluster.core.policy import Policy, RingstorePolicy
from cluster.core.ringstore.messages import Message, Reply, Request
from cluster.core.ringstore.ring import RingEntry
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.net.framing import Codec

# The exit status of a node that could not reach any seed node.
EXIT_NO_SEEDS = 1


class SeedRegistry(msgspec.Struct, frozen=True):
    """An external key-value store in which a key under `prefix` names the seed node, and expires after `ttl_ms`."""

    urls: tuple[str, ...]
    prefix: str
    ttl_ms: int


class StoreSpec(msgspec.Struct, frozen=True):
    """The launch parameters of a node's process.

    Attributes:
        incarnation: The incarnation number, which increases with every start.
        ports: The port of every node, on 127.0.0.1.
        plan: The link faults that the node must inject.
        needs_seed_node: Whether the node must reach a seed node before it serves requests.
        seed_nodes: The configured seed nodes, if `registry` is not used to discover one.
        start_delay_us: The delay between the start of the process and the start of the node.
        clock_path: The file that holds the run's shared clock, which stops while the user freezes the run.
            Empty if the run cannot be frozen.
    """

    node: NodeId
    incarnation: int
    ports: dict[NodeId, int]
    ring: dict[NodeId, RingEntry]
    policy: Policy
    secret: bytes
    db_path: str  # the path of its SQLite database
    control_path: str  # the path of the runner's control socket
    rng_seed: int
    plan: FaultPlan = FaultPlan()
    needs_seed_node: bool = False
    seed_nodes: tuple[NodeId, ...] = ()
    registry: SeedRegistry | None = None
    start_delay_us: Micros = 0
    clock_path: str = ""


# ---- clients ----------------------------------------------------------------------------------------------------


class ClientRequest(msgspec.Struct, frozen=True, array_like=True, tag="q"):
    id: int
    request: Request


class ClientReply(msgspec.Struct, frozen=True, array_like=True, tag="a"):
    id: int
    reply: Reply


# ---- node and runner --------------------------------------------------------------------------------------------


class PlanApplied(msgspec.Struct, frozen=True, array_like=True, tag="plan"):
    """Confirms which version of the link faults (`FaultPlan`) a node injects.

    A node's first `PlanApplied` also signals that the node accepts connections.
    """

    node: NodeId
    version: int


class TraceEvent(msgspec.Struct, frozen=True, array_like=True, tag="trace"):
    """An event that a node reports to the runner, which writes it to the node's trace file."""

    node: NodeId
    at_us: Micros
    event: str
    fields: dict[str, Any]


class SetPlan(msgspec.Struct, frozen=True, array_like=True, tag="faults"):
    """Replaces the link faults that a running node injects."""

    plan: FaultPlan


class SetPolicy(msgspec.Struct, frozen=True, array_like=True, tag="policy"):
    """Replaces a running node's settings, such as its timeouts and hinted handoff. The ring is unchanged."""

    policy: RingstorePolicy


PEER: Codec[Message] = Codec(Message)
REQUEST: Codec[ClientRequest] = Codec(ClientRequest)
REPLY: Codec[ClientReply] = Codec(ClientReply)
FROM_NODE: Codec[PlanApplied | TraceEvent] = Codec(PlanApplied | TraceEvent)
TO_NODE: Codec[SetPlan | SetPolicy] = Codec(SetPlan | SetPolicy)
