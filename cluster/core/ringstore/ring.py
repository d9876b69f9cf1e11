"""Who belongs to the ring, and in which state: a lattice, so that any order of gossip ends in the same ring.

Law 1: of two entries of a node the greater epoch counts, and within an epoch the later state.
Law 2: suspicion is no state of the ring. It changes whom one asks; only an entry changes who owns what.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import IntEnum

import msgspec

from cluster.core.types import NodeId


class Standing(IntEnum):
    """In the order in which a node passes through them."""

    JOINING = 1  # is written to, beside the natural replicas; is not read
    FILLED = 2  # is read; whose place it takes is still written to, for those who read there until they hear of it
    NORMAL = 3
    LEAVING = 4  # owns its ranges still; its successors are written to already
    REMOVING = 5  # somebody else said so: it keeps its place, as a dead replica's
    LEFT = 6


class Member(msgspec.Struct, frozen=True, array_like=True):
    """`epoch` counts the lives of a node in the ring: who was removed comes back under the next one."""

    epoch: int
    standing: Standing
    dc: str = "dc1"
    rack: str = "r1"
    tokens: tuple[int, ...] = ()


Ring = Mapping[NodeId, Member]


def newer_member(one: Member | None, other: Member) -> Member:
    """Law 1. Where a node is, and its tokens, are its own to say: an entry by somebody else has none and keeps them."""
    if one is None:
        return other
    if (other.epoch, other.standing) <= (one.epoch, one.standing):
        return one
    return other if other.tokens else msgspec.structs.replace(one, epoch=other.epoch, standing=other.standing)


def joined(ring: Ring, news: Iterable[tuple[NodeId, Member]]) -> dict[NodeId, Member]:
    """The ring after hearing of `news`."""
    after = dict(ring)
    for node, member in news:
        after[node] = newer_member(after.get(node), member)
    return after


def even_tokens(nodes: Iterable[NodeId], each: int = 1) -> dict[NodeId, tuple[int, ...]]:
    """Tokens that part the ring evenly, dealt round by round: neighbours on the ring are neighbours in `nodes`."""
    names = tuple(nodes)
    step = 2**64 // max(1, len(names) * each)
    return {
        node: tuple((number + turn * len(names)) * step for turn in range(each)) for number, node in enumerate(names)
    }
