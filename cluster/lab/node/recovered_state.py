"""The state that a node recovers from its disk at startup."""

import msgspec

from cluster.core.raft.messages import Entry, HardState, Snapshot


class RecoveredState(msgspec.Struct, frozen=True):
    """The recovered hard state, log entries and snapshot.

    Attributes:
        torn_bytes: The size of the torn write that was discarded.
        base: The index and term of the entry before `entries`.
        committed: The index and term of the newest entry known to be committed.
    """

    hard: HardState
    entries: list[Entry]
    torn_bytes: int
    snapshot: Snapshot | None = None
    base: tuple[int, int] = (0, 0)
    committed: tuple[int, int] = (0, 0)

    @property
    def last(self) -> tuple[int, int]:
        """The index and term of the last entry."""
        return (self.base[0] + len(self.entries), self.entries[-1].term) if self.entries else self.base
