"""Events about node startup, cluster membership and snapshots. They are part of `events.Event`."""

from __future__ import annotations

import msgspec

from cluster.core.raft.membership import Membership
from cluster.core.types import Micros, NodeId


class NodeReady(msgspec.Struct, frozen=True, array_like=True, tag="ready"):
    """A node process has started and is serving. The fields after `pid` were recovered from its disk.

    Attributes:
        epoch: Incremented for each process started for this node.
        term: The node's Raft term.
        recovered, last_term: The index and term of the last log entry.
        committed, committed_term: The index and term of the newest entry known to be committed, or 0.
        group: The cluster membership in effect at the entry `committed`.
    """

    node: NodeId
    at_us: Micros
    epoch: int
    pid: int
    term: int
    recovered: int
    last_term: int = 0
    committed: int = 0
    committed_term: int = 0
    group: Membership | None = None


class MembershipReported(msgspec.Struct, frozen=True, array_like=True, tag="group"):
    """A leader's report of the cluster membership at log entry `index`, and whether that entry is committed."""

    node: NodeId
    at_us: Micros
    index: int
    term: int
    membership: Membership
    committed: bool


class SnapshotSaved(msgspec.Struct, frozen=True, array_like=True, tag="snap"):
    """A node took a snapshot at `index` (`leader` is ""), or installed one that it received from `leader`.

    The node's log now starts at `first_index`.
    """

    node: NodeId
    at_us: Micros
    index: int
    term: int
    size_bytes: int
    first_index: int
    leader: NodeId


class NodeAdded(msgspec.Struct, frozen=True, array_like=True, tag="enlist"):
    """The supervisor added a node to the running lab."""

    at_us: Micros
    node: NodeId
