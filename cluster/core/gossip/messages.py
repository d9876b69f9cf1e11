"""The messages of a gossip (Scuttlebutt) exchange: SYN(digests) -> ACK(digests, deltas) -> ACK2(deltas).

Each node holds a copy of every node's state. A *digest* summarizes one copy, and a *delta* updates one. To *reset* a
copy is to discard its keys and receive them all again, which is necessary if it missed a purged tombstone.
A node's *generation* increases on every restart, and its *heartbeat* in every gossip round.

All types are plain data without reference cycles, so they opt out of garbage collector tracking (`gc=False`).
"""

from __future__ import annotations

import msgspec

from cluster.core.types import NodeId


class Digest(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A summary of the sender's state for `node`: generation, heartbeat and highest key version.

    The sender's copy reflects all deletions up to `gc_version`. A peer compares `gc_version` and `max_version` with the
    tombstones that it has purged to decide whether the sender's copy must be reset.
    """

    node: NodeId
    generation: int
    heartbeat: int
    max_version: int
    gc_version: int = 0


class KeyValue(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One application key. `deleted` marks a tombstone."""

    key: str
    value: str
    version: int
    deleted: bool = False


class Delta(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """An update to one node's state. Keys are in version order, so a delta that is truncated at the MTU is still valid.

    Attributes:
        gc_version: The sender has purged tombstones up to this version. If the receiver's copy has not reached this
            version, the receiver resets the copy.
        from_version: `keys` holds the changes after this version. If the receiver's copy has not reached this version,
            the receiver applies only the heartbeat.
        max_version: The sender's highest version, which this delta reaches unless it is `truncated`.
    """

    node: NodeId
    generation: int
    heartbeat: int
    gc_version: int
    keys: tuple[KeyValue, ...]
    from_version: int = 0
    max_version: int = 0
    truncated: bool = False


class Syn(msgspec.Struct, frozen=True, array_like=True, tag="gs", gc=False):
    digests: tuple[Digest, ...]


class Ack(msgspec.Struct, frozen=True, array_like=True, tag="ga", gc=False):
    digests: tuple[Digest, ...]
    deltas: tuple[Delta, ...]


class Ack2(msgspec.Struct, frozen=True, array_like=True, tag="g2", gc=False):
    deltas: tuple[Delta, ...]


class Push(msgspec.Struct, frozen=True, array_like=True, tag="gp", gc=False):
    """Deltas sent without a digest exchange (the injected bug `random_entries`). `pull` requests a `Push` in return."""

    deltas: tuple[Delta, ...]
    pull: bool = False


GossipMessage = Syn | Ack | Ack2 | Push
