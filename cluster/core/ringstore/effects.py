"""The inputs and effects of the ring store's state machine, which does no I/O itself.

For example, a replica that receives a write (`MessageReceived`) returns the effect `Persist`. The runtime writes to
disk and then passes in `Persisted`, to which the replica responds with a `Send` of its acknowledgement.

Disk writes may complete asynchronously, but the runtime must report them in the order in which they were issued.
"""

from typing import Any

import msgspec

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.messages import Message, Reply, Request
from cluster.core.ringstore.ring import RingEntry
from cluster.core.types import Micros, NodeId


class Tick(msgspec.Struct, frozen=True):
    """Fires due timers. It is harmless when none is due."""


class MessageReceived(msgspec.Struct, frozen=True):
    """A message from an authenticated peer."""

    sender: NodeId
    message: Message


class RequestReceived(msgspec.Struct, frozen=True):
    """A client request. The runtime chooses `client_request_id` and uses it to route the reply."""

    client_request_id: int
    request: Request


class Persisted(msgspec.Struct, frozen=True):
    """Reports that the `Persist` with the same `write_id` is durable."""

    write_id: int


class SuspicionsChanged(msgspec.Struct, frozen=True):
    """The complete set of nodes that the failure detector currently suspects."""

    suspected: frozenset[NodeId]


class RingUpdate(msgspec.Struct, frozen=True):
    """Ring entries learned from other nodes. Each holds one node's status and ring position."""

    members: tuple[tuple[NodeId, RingEntry], ...]


class RangesStreamed(msgspec.Struct, frozen=True):
    """Reports that `new_owner` has copied all the data that it takes over from the removed `node`.

    `epoch` distinguishes repeated removals of `node`: it increases each time that node rejoins.
    """

    new_owner: NodeId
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
        rows: The data to merge into the stored rows, as (key, cells by column).
        hints: Hints to store, with their numbers.
        deleted_hints: The numbers of hints to delete.
        purged_tombstones: Tombstones to remove unless they were overwritten, as (key, column, timestamp).
        removed: The nodes that this node decided to remove from the ring, as (node, epoch). See `RangesStreamed`.
        wipe: Delete all rows and hints first.
        ring: Updated ring entries, which may include this node's own.
    """

    write_id: int
    rows: tuple[tuple[str, dict[str, Cell]], ...] = ()
    hints: tuple[tuple[int, Hint], ...] = ()
    deleted_hints: tuple[int, ...] = ()
    purged_tombstones: tuple[tuple[str, str, int], ...] = ()
    removed: tuple[tuple[NodeId, int], ...] = ()
    wipe: bool = False
    ring: tuple[tuple[NodeId, RingEntry], ...] = ()


class SendReply(msgspec.Struct, frozen=True):
    client_request_id: int
    reply: Reply


class Trace(msgspec.Struct, frozen=True):
    """A diagnostic event for display and coverage statistics. Correctness checks do not use it."""

    event: str
    fields: dict[str, Any]


class Publish(msgspec.Struct, frozen=True):
    """Publishes a ring entry under `key` in this node's gossip state."""

    key: str
    member: RingEntry


StoreEffect = Send | Persist | SendReply | Trace | Publish


# ---- startup: `RingStoreNode` uses these two while it learns the ring, before the state machine exists ------------


class SeedsDiscovered(msgspec.Struct, frozen=True):
    """An input with seeds from service discovery."""

    seeds: tuple[NodeId, ...]


class SeedsUnreachable(msgspec.Struct, frozen=True):
    """An effect that reports that no seed supplied the ring. The runtime must then stop the process."""

    seeds: tuple[NodeId, ...]
