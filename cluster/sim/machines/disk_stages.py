"""Data types of the simulated disk: the stages of a write, and the state recovered at startup.

The disk performs a node's pending writes together (group commit), as a sequence of *stages*. A stage appends to the
Raft log, saves a snapshot, or deletes old segments.

These types are not in `disk` because that module is compiled with mypyc, which cannot define msgspec structs.
"""

import msgspec

from cluster.core.raft.messages import Entry, HardState, Snapshot
from cluster.core.raft.ready import Persist


class RecoveredState(msgspec.Struct, frozen=True):
    """The state that a node reads from disk at startup.

    Attributes:
        hard: Raft's hard state, which includes the term and the vote.
        base: The index and term of the entry before `entries`.
        committed: The index and term of the newest entry that is known to be committed.
    """

    hard: HardState
    entries: list[Entry]
    snapshot: Snapshot | None
    base: tuple[int, int]
    committed: tuple[int, int]


class RemoveSegments(msgspec.Struct, frozen=True):
    """The stage that deletes the segments which end before index `keep_from`, because a snapshot covers them."""

    keep_from: int


# One stage of a group commit. Each takes time, and a crash can occur between any two.
Stage = list[Persist] | Snapshot | RemoveSegments
