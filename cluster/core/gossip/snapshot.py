"""An immutable copy of one node's gossip state, for debuggers and checkers."""

from __future__ import annotations

import msgspec

from cluster.core.gossip.messages import KeyValue
from cluster.core.types import Micros, NodeId


class EndpointSnapshot(msgspec.Struct, frozen=True, array_like=True):
    """What one node knows about `node`.

    Attributes:
        gc_version: Tombstones up to this version have been purged.
        keys: The keys in version order, including tombstones.
        tombstones: Each deleted key, with the time on the holder's clock at which it will be purged.
    """

    node: NodeId
    generation: int
    heartbeat: int
    max_version: int
    gc_version: int
    keys: tuple[KeyValue, ...]
    tombstones: tuple[tuple[str, Micros], ...]
