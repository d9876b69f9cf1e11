"""Computes the topology of a Cassandra-style ring store: data centers, racks, tokens, seeds and restart order.

A token is a node's position on the hash ring, and a seed is a node that a restarted node must reach before it serves.
Tokens are evenly spaced and alternate between data centers and racks, so that each node owns a similar share.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from cluster.core.ringstore.ring import MemberStatus, RingEntry, even_tokens
from cluster.core.types import NodeId

# Special values of `policy.seeds` in an incident's spec.
SEEDS_NONE = "none"  # a restarted node needs no seed
SEEDS_FROM_REGISTRY = "registry"  # a restarted node looks the seed up in a key-value store


class Layout(msgspec.Struct, frozen=True):
    """The topology of a ring store.

    Attributes:
        seeds: The seed nodes. None means that a restarted node needs no seed and uses its stored ring. An empty tuple
            means that it looks the seed up in a key-value store (see `cluster.backends.ringstore.registry`).
        delayed_nodes: The nodes that restart after the others, according to the spec's `policy.order`.
    """

    ring: dict[NodeId, RingEntry]
    seeds: tuple[NodeId, ...] | None
    delayed_nodes: frozenset[NodeId]


def build_layout(nodes: tuple[NodeId, ...], dcs: tuple[str, ...], policy_fields: Mapping[str, str]) -> Layout:
    """Assign nodes, in order, to the data centers `dcs` and their racks.

    `policy_fields` is the spec's `policy` table, already validated. Its keys `racks`, `tokens`, `seeds` and `order`
    affect the layout.
    """
    per_dc = -(-len(nodes) // len(dcs))
    racks = int(policy_fields.get("racks", per_dc))
    per_rack = -(-per_dc // racks)
    ring_order = sorted(range(len(nodes)), key=lambda i: (i % per_dc % per_rack, i % per_dc // per_rack, i // per_dc))
    tokens = even_tokens([nodes[i] for i in ring_order], int(policy_fields.get("tokens", 1)))
    ring = {}
    for i, node in enumerate(nodes):
        dc, position = divmod(i, per_dc)
        rack = dc * racks + position // per_rack + 1
        ring[node] = RingEntry(1, MemberStatus.NORMAL, dcs[dc], f"r{rack}", tokens[node])
    seeds = _select_seeds(ring, policy_fields.get("seeds", "none"))
    delayed = _delayed_nodes(nodes, seeds, policy_fields.get("order", "together")) if seeds else ()
    return Layout(ring, seeds, frozenset(delayed))


def nodes_in_rack(ring: Mapping[NodeId, RingEntry], rack: str) -> tuple[NodeId, ...]:
    return tuple(node for node, member in ring.items() if member.rack == rack)


def _delayed_nodes(nodes: tuple[NodeId, ...], seeds: tuple[NodeId, ...], restart_order: str) -> tuple[NodeId, ...]:
    others = tuple(node for node in nodes if node not in seeds)
    return {"together": (), "seeds_last": seeds, "seeds_first": others}[restart_order]


def _select_seeds(ring: Mapping[NodeId, RingEntry], seeds_policy: str) -> tuple[NodeId, ...] | None:
    """Select the seeds for the policy field `seeds`. See `Layout.seeds` for the meaning of None and ()."""
    if seeds_policy in (SEEDS_NONE, SEEDS_FROM_REGISTRY):
        return None if seeds_policy == SEEDS_NONE else ()
    first: dict[str, NodeId] = {}
    for node, member in ring.items():
        first.setdefault(member.rack, node)
    return tuple(first.values())[: 1 if seeds_policy == "one" else None]
