"""An immutable copy of one node's gossip state, for debuggers and checkers."""

import msgspec

from cluster.core.gossip.messages import KeyValue
from cluster.core.types import Micros, NodeId


class EndpointSnapshot(msgspec.Struct, frozen=True, array_like=True):
    """One node's copy of the gossip state of `node`.

    Attributes:
        max_version: The highest key version in this copy.
        gc_version: Tombstones up to this version have been purged.
        keys: The keys in version order, including tombstones.
        tombstones: Each deleted key, with its purge time on the clock of the node that holds this copy.
    """

    node: NodeId
    generation: int
    heartbeat: int
    max_version: int
    gc_version: int
    keys: tuple[KeyValue, ...]
    tombstones: tuple[tuple[str, Micros], ...]
