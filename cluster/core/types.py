"""Identifiers, time units and size limits shared by all layers.

Nodes are identified only by their names: `n1`, `n2` and so on. Time is in integer microseconds, and fields that hold
a time end in `_us`. Only user input and display use milliseconds or seconds.
"""

import re
from enum import StrEnum
from functools import lru_cache
from typing import Protocol

NodeId = str
Micros = int

MS: Micros = 1_000
SECOND: Micros = 1_000_000

KEY_BYTES_MAX = 256
VALUE_BYTES_MAX = 64 * 1024
# The largest message on a stream connection. A frame that declares a larger size indicates an attack or a bug, so the
# receiver closes the connection.
FRAME_BYTES_MAX = 4 * 1024 * 1024
# The largest gossip datagram. Gossip state that does not fit is sent over several rounds. Loopback would allow 64 KiB.
# Even this smaller limit exceeds the default socket buffers of macOS, so call
# `cluster.runtime.platform.sockets.allow_datagram_size` on gossip sockets.
DATAGRAM_BYTES_MAX = 16 * 1024
# Limits per AppendEntries message. They bound how long one message can block a follower's event loop.
APPEND_ENTRIES_MAX = 512
APPEND_BYTES_MAX = 1024 * 1024
# Snapshots are sent in chunks so that they do not delay heartbeats.
SNAPSHOT_CHUNK_BYTES = 256 * 1024
SNAPSHOT_CHUNKS_MAX = 4  # chunks in flight per follower
# The largest snapshot that a follower buffers in memory.
SNAPSHOT_BYTES_MAX = 512 * 1024 * 1024
# A leader rejects further writes as "overloaded" while this many are waiting to be committed.
PENDING_PROPOSALS_MAX = 8_192
# A *rumour* is a test value that an operator spreads by gossip. Each node keeps this many of its own rumours, and a new
# one overwrites the oldest.
RUMOURS_MAX = 8
NODES_MAX = 100

NODE_ID_PATTERN = r"n[1-9][0-9]{0,8}"
_NODE_ID = re.compile(NODE_ID_PATTERN)


class Role(StrEnum):
    """A node's Raft role (Raft paper §5.1), including the pre-candidate of Ongaro's thesis (§9.6)."""

    FOLLOWER = "follower"
    PRECANDIDATE = "precandidate"
    CANDIDATE = "candidate"
    LEADER = "leader"
    LEARNER = "learner"  # receives the log but does not vote (thesis §4.2.1)
    OBSERVER = "observer"  # takes part in gossip but is not a Raft member


class Rng(Protocol):
    """A random number generator: `random.Random` in a node process, or a seeded stream in the simulator."""

    def random(self) -> float: ...
    def randrange(self, stop: int, /) -> int: ...
    def sample(self, population: list[NodeId], k: int) -> list[NodeId]: ...


def is_node_id(text: str) -> bool:
    """Return whether `text` has the form of a node id. The node need not exist."""
    return _NODE_ID.fullmatch(text) is not None


@lru_cache(maxsize=1_024)
def node_number(node: NodeId) -> int:
    """Return the number in a node's name: 12 for `n12`."""
    return int(node[1:])


def sorted_by_number(nodes: object) -> list[NodeId]:
    """Sort nodes numerically, so that n2 comes before n10."""
    return sorted(nodes, key=node_number)  # type: ignore[call-overload, no-any-return]
