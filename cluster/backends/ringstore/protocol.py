"""What the processes of a replicated store, their clients and their runner say to each other, as frames."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.core.policy import Policy, RingstorePolicy
from cluster.core.ringstore.messages import Message, Reply, Request
from cluster.core.ringstore.ring import Member
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.net.framing import Codec

# The status with which a node leaves that has found none of its seeds.
EXIT_NO_SEEDS = 1


class Registry(msgspec.Struct, frozen=True):
    """Where nodes look up who of them is the seed: a consensus store, the beginning of their keys there, and for how long the entry of a
    dead one lives on."""

    urls: tuple[str, ...]
    prefix: str
    entry_ms: int


class StoreSpec(msgspec.Struct, frozen=True):
    """Everything that a node's process needs. `life` rises with every start; `ports`: every node's, on 127.0.0.1.

    `seeds`: whom it must find before it serves; () whom the `registry` names, None nobody. `wait_us`: how much later than its process the
    runbook starts it.
    """

    node: NodeId
    life: int
    ports: dict[NodeId, int]
    ring: dict[NodeId, Member]
    policy: Policy
    secret: bytes
    file: str  # its rows and hints
    control: str  # the runner's socket
    seed: int
    plan: FaultPlan = FaultPlan()
    seeds: tuple[NodeId, ...] | None = None
    registry: Registry | None = None
    wait_us: Micros = 0
    clock: str = ""  # the page of the run's time, where that can stand still


# ---- clients ----------------------------------------------------------------------------------------------------------


class ClientRequest(msgspec.Struct, frozen=True, array_like=True, tag="q"):
    id: int
    request: Request


class ClientReply(msgspec.Struct, frozen=True, array_like=True, tag="a"):
    id: int
    reply: Reply


# ---- node and runner --------------------------------------------------------------------------------------------------


class PlanInForce(msgspec.Struct, frozen=True, array_like=True, tag="plan"):
    """This version of the fault plan is in force at this node. The first word of one that serves."""

    node: NodeId
    version: int


class Traced(msgspec.Struct, frozen=True, array_like=True, tag="trace"):
    node: NodeId
    at_us: Micros
    event: str
    fields: dict[str, Any]


class SetPlan(msgspec.Struct, frozen=True, array_like=True, tag="faults"):
    plan: FaultPlan


class SetPolicy(msgspec.Struct, frozen=True, array_like=True, tag="policy"):
    """How the store repairs and forgets from now on; its ring stays as it is."""

    policy: RingstorePolicy


PEER: Codec[Message] = Codec(Message)
REQUEST: Codec[ClientRequest] = Codec(ClientRequest)
REPLY: Codec[ClientReply] = Codec(ClientReply)
FROM_NODE: Codec[PlanInForce | Traced] = Codec(PlanInForce | Traced)
TO_NODE: Codec[SetPlan | SetPolicy] = Codec(SetPlan | SetPolicy)
