"""The wire messages and codecs between ring store nodes, their clients and the incident runner.

A *seed* is a node that a starting node contacts to join the ring. A *fault plan* is the versioned list of the link
faults that the nodes must inject.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.core.policy import Policy, RingstorePolicy
from cluster.core.ringstore.messages import Message, Reply, Request
from cluster.core.ringstore.ring import Member
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.net.framing import Codec

# The exit status of a node that could not reach any of its seeds.
EXIT_NO_SEEDS = 1


class Registry(msgspec.Struct, frozen=True):
    """The key-value store in which nodes look up the seed: its URLs, the key prefix, and the TTL of the entry."""

    urls: tuple[str, ...]
    prefix: str
    ttl_ms: int


class StoreSpec(msgspec.Struct, frozen=True):
    """The launch parameters of a node's process.

    Attributes:
        incarnation: The incarnation number, which increases with every start.
        ports: The port of every node, on 127.0.0.1.
        seed: The random seed. It is unrelated to `seeds`.
        seeds: The seed nodes to contact before serving. If this is empty, the node looks its seed up in `registry`. If
            it is None, the node needs no seed.
        start_delay_us: The delay between the start of the process and the start of the node.
    """

    node: NodeId
    incarnation: int
    ports: dict[NodeId, int]
    ring: dict[NodeId, Member]
    policy: Policy
    secret: bytes
    db_path: str  # the path of its SQLite database
    control_path: str  # the path of the runner's control socket
    seed: int
    plan: FaultPlan = FaultPlan()
    seeds: tuple[NodeId, ...] | None = None
    registry: Registry | None = None
    start_delay_us: Micros = 0
    clock: str = ""  # see `GroupSpec.clock`


# ---- clients ----------------------------------------------------------------------------------------------------


class ClientRequest(msgspec.Struct, frozen=True, array_like=True, tag="q"):
    id: int
    request: Request


class ClientReply(msgspec.Struct, frozen=True, array_like=True, tag="a"):
    id: int
    reply: Reply


# ---- node and runner --------------------------------------------------------------------------------------------


class PlanApplied(msgspec.Struct, frozen=True, array_like=True, tag="plan"):
    """Confirms the fault plan version that is active at a node.

    A node's first `PlanApplied` also signals that the node accepts connections.
    """

    node: NodeId
    version: int


class Traced(msgspec.Struct, frozen=True, array_like=True, tag="trace"):
    """An event that a node reports to the runner, which writes it to the node's trace file."""

    node: NodeId
    at_us: Micros
    event: str
    fields: dict[str, Any]


class SetPlan(msgspec.Struct, frozen=True, array_like=True, tag="faults"):
    """Replaces the link faults that a running node injects."""

    plan: FaultPlan


class SetPolicy(msgspec.Struct, frozen=True, array_like=True, tag="policy"):
    """Replaces the policy of a running node. The ring is unchanged."""

    policy: RingstorePolicy


PEER: Codec[Message] = Codec(Message)
REQUEST: Codec[ClientRequest] = Codec(ClientRequest)
REPLY: Codec[ClientReply] = Codec(ClientReply)
FROM_NODE: Codec[PlanApplied | Traced] = Codec(PlanApplied | Traced)
TO_NODE: Codec[SetPlan | SetPolicy] = Codec(SetPlan | SetPolicy)
