"""Where the nodes of a store stand, whom they find each other by, and in which order a runbook starts them again.

Law 1: on the ring data centres and racks take turns, so that each node has a like share.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from cluster.core.ringstore.ring import Member, Standing, even_tokens
from cluster.core.types import NodeId

NONE = "none"
REGISTRY = "registry"


class Layout(msgspec.Struct, frozen=True):
    """`seeds`: None where nodes go by the ring that they know, () where a registry names them. `later`: whom the runbook starts in its
    second half."""

    ring: dict[NodeId, Member]
    seeds: tuple[NodeId, ...] | None
    later: frozenset[NodeId]


def layout_of(nodes: tuple[NodeId, ...], dcs: tuple[str, ...], policy_fields: Mapping[str, str]) -> Layout:
    """`policy_fields`: the fields of a card's policy, checked. The first nodes are in the first data centre, and there in the first
    rack.
    """
    each = -(-len(nodes) // len(dcs))
    racks = int(policy_fields.get("racks", each))
    in_rack = -(-each // racks)
    turns = sorted(range(len(nodes)), key=lambda i: (i % each % in_rack, i % each // in_rack, i // each))
    tokens = even_tokens([nodes[i] for i in turns], int(policy_fields.get("tokens", 1)))
    ring = {
        node: Member(
            1, Standing.NORMAL, dcs[i // each], f"r{(i // each) * racks + i % each // in_rack + 1}", tokens[node]
        )
        for i, node in enumerate(nodes)
    }
    seeds = _seeds(ring, policy_fields.get("seeds", "none"))
    return Layout(
        ring, seeds, frozenset(_started_last(nodes, seeds, policy_fields.get("order", "together")) if seeds else ())
    )


def rack_of(ring: Mapping[NodeId, Member], rack: str) -> tuple[NodeId, ...]:
    return tuple(node for node, member in ring.items() if member.rack == rack)


def _started_last(nodes: tuple[NodeId, ...], seeds: tuple[NodeId, ...], order: str) -> tuple[NodeId, ...]:
    return {"together": (), "seeds_last": seeds, "seeds_first": tuple(node for node in nodes if node not in seeds)}[
        order
    ]


def _seeds(ring: Mapping[NodeId, Member], which: str) -> tuple[NodeId, ...] | None:
    if which in (NONE, REGISTRY):
        return None if which == NONE else ()
    first: dict[str, NodeId] = {}
    for node, member in ring.items():
        first.setdefault(member.rack, node)
    return tuple(first.values())[: 1 if which == "one" else None]
