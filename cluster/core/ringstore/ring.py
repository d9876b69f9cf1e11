"""The ring store's membership.

An entry's *epoch* increases each time the node rejoins after a removal. Merging keeps the newer of two entries, so
nodes converge on the same ring in whatever order gossip arrives.

Invariants:
- Of two entries for a node, the one with the higher epoch wins. Within an epoch, the status that comes later in
  `MemberStatus` wins.
- Suspicion is not part of the ring. It affects which replicas are contacted, but never which ranges they own.
"""

from collections.abc import Iterable, Mapping
from enum import IntEnum

import msgspec

from cluster.core.types import NodeId


class MemberStatus(IntEnum):
    """A node's status in the ring, in lifecycle order."""

    JOINING = 1  # receives writes as a pending replica, but serves no reads
    # Has streamed its ranges and serves reads. The replica that it displaces still receives writes, because
    # a coordinator with a stale ring may read from that replica.
    STREAMED = 2
    NORMAL = 3
    LEAVING = 4  # still owns its ranges, while its successors already receive writes
    REMOVING = 5  # is being removed by another node; still owns its ranges, but is treated as down
    LEFT = 6


class RingEntry(msgspec.Struct, frozen=True, array_like=True):
    """One node's entry in the ring.

    Attributes:
        epoch: Increases each time that the node rejoins after a removal.
        standing: The node's status.
        dc: The node's data centre.
        rack: The node's rack within that data centre.
        tokens: The node's positions on the hash ring.
    """

    epoch: int
    standing: MemberStatus
    dc: str = "dc1"
    rack: str = "r1"
    tokens: tuple[int, ...] = ()

    def with_status(self, status: MemberStatus) -> RingEntry:
        return RingEntry(self.epoch, status, self.dc, self.rack, self.tokens)


Ring = Mapping[NodeId, RingEntry]


def newer_entry(current: RingEntry | None, update: RingEntry) -> RingEntry:
    """Return the newer of two entries for a node. If the newer has no tokens, keep the known location and tokens."""
    if current is None:
        return update
    if (update.epoch, update.standing) <= (current.epoch, current.standing):
        return current
    return (
        update if update.tokens else msgspec.structs.replace(current, epoch=update.epoch).with_status(update.standing)
    )


def merge_ring(ring: Ring, updates: Iterable[tuple[NodeId, RingEntry]]) -> dict[NodeId, RingEntry]:
    """Return a copy of `ring` with the entries in `updates` merged in."""
    merged = dict(ring)
    for node, entry in updates:
        merged[node] = newer_entry(merged.get(node), entry)
    return merged


def even_tokens(nodes: Iterable[NodeId], tokens_per_node: int = 1) -> dict[NodeId, tuple[int, ...]]:
    """Assign evenly spaced tokens to the nodes, round-robin, so that the ring follows the order of `nodes`."""
    names = tuple(nodes)
    step = 2**64 // max(1, len(names) * tokens_per_node)
    return {
        node: tuple((number + lap * len(names)) * step for lap in range(tokens_per_node))
        for number, node in enumerate(names)
    }
