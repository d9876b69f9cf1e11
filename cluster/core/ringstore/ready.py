"""The inputs that `RingStore.step` accepts and the effects that it returns.

A runtime performs effects in order. Each `Persist` must be atomic. It may complete asynchronously; the runtime then
passes in `Persisted`, in the order in which the writes were issued.

A *ring entry* (`ring.Member`) is a node's status and position in the ring. Its *epoch* increases when the node rejoins
after a removal. *Seeds* are the nodes from which a starting node learns the ring, in its *shadow round* (see `shadow`).
"""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.messages import Message, Reply, Request
from cluster.core.ringstore.ring import Member
from cluster.core.types import Micros, NodeId


class Tick(msgspec.Struct, frozen=True):
    """Fires due timers. It is harmless when none is due."""


class MessageReceived(msgspec.Struct, frozen=True):
    """A message from an authenticated peer."""

    sender: NodeId
    message: Message


class RequestReceived(msgspec.Struct, frozen=True):
    """A client request. The runtime chooses `token` and uses it to route the reply."""

    token: int
    request: Request


class Persisted(msgspec.Struct, frozen=True):
    """Reports that the `Persist` with this token is durable."""

    token: int


class SuspicionsChanged(msgspec.Struct, frozen=True):
    """The complete set of nodes that the failure detector currently suspects."""

    suspected: frozenset[NodeId]


class RingUpdate(msgspec.Struct, frozen=True):
    """Ring entries learned from other nodes."""

    members: tuple[tuple[NodeId, Member], ...]


class SeedsDiscovered(msgspec.Struct, frozen=True):
    """Seeds that were found through service discovery. Only a node in its shadow round uses them."""

    seeds: tuple[NodeId, ...]


class RangesStreamed(msgspec.Struct, frozen=True):
    """The node `author` has streamed all the ranges that it gains from the removal of `node`."""

    author: NodeId
    node: NodeId
    epoch: int


StoreInput = Tick | MessageReceived | RequestReceived | Persisted | SuspicionsChanged | RingUpdate | RangesStreamed


class Send(msgspec.Struct, frozen=True):
    to: NodeId
    message: Message


class Hint(msgspec.Struct, frozen=True, array_like=True):
    """A write that the replica `target` missed. `at_us` is the wall clock time at which the hint was stored."""

    target: NodeId
    key: str
    cells: dict[str, Cell]
    at_us: Micros


class Persist(msgspec.Struct, frozen=True):
    """An atomic disk write.

    Attributes:
        rows: Cells to merge, by key.
        hints: Hints to store, with their numbers.
        deleted_hints: The numbers of hints to delete.
        purged_tombstones: Tombstones to remove unless they were overwritten, as (key, column, timestamp).
        removed: Removals that this node decided, as (node, epoch).
        wipe: Delete all rows and hints first.
        ring: Updated ring entries, which may include this node's own.
    """

    token: int
    rows: tuple[tuple[str, dict[str, Cell]], ...] = ()
    hints: tuple[tuple[int, Hint], ...] = ()
    deleted_hints: tuple[int, ...] = ()
    purged_tombstones: tuple[tuple[str, str, int], ...] = ()
    removed: tuple[tuple[NodeId, int], ...] = ()
    wipe: bool = False
    ring: tuple[tuple[NodeId, Member], ...] = ()


class SendReply(msgspec.Struct, frozen=True):
    token: int
    reply: Reply


class Trace(msgspec.Struct, frozen=True):
    """A diagnostic event for display and coverage statistics. Correctness checks do not use it."""

    event: str
    fields: dict[str, Any]


class SeedsUnreachable(msgspec.Struct, frozen=True):
    """The node could not reach any seed, so its process must exit."""

    seeds: tuple[NodeId, ...]


class Publish(msgspec.Struct, frozen=True):
    """Publishes a ring entry under `key` in this node's gossip state."""

    key: str
    member: Member


StoreEffect = Send | Persist | SendReply | Trace | Publish
