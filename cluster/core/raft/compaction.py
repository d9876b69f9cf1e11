"""Decides when to take the next snapshot.

A snapshot is due when the entries applied since the previous snapshot reach a minimum count and are, in total, at least
as large as that snapshot. A large store is therefore not rewritten for a few small changes, and writing snapshots costs
no more than writing the log (thesis §5.1.2).
"""

from collections.abc import Sequence
from operator import attrgetter

from cluster.core.raft.messages import Entry, Snapshot

_get_data = attrgetter("data")


class SnapshotTrigger:
    """Counts the entries and bytes applied since the latest snapshot, and sets `due` when another is needed.

    `entries_min` is the minimum number of entries between snapshots. `snapshot` is the one recovered from disk, if any.
    """

    __slots__ = ("_bytes", "_entries_min", "_index", "_size_bytes", "due")

    def __init__(self, entries_min: int, snapshot: Snapshot | None) -> None:
        self._entries_min = entries_min
        self._bytes = 0
        self.reset_after_snapshot(
            0 if snapshot is None else snapshot.index, 0 if snapshot is None else len(snapshot.data)
        )

    def reset_after_snapshot(self, index: int, size_bytes: int) -> None:
        """Restart the count after a snapshot that ends at `index`."""
        self._index = index
        self._size_bytes = size_bytes
        self._bytes = 0
        self.due = False

    def record_applied(self, entries: Sequence[Entry], last_index: int) -> None:
        """Count newly applied `entries`, which end at `last_index`."""
        self._bytes += sum(map(len, map(_get_data, entries)))
        self.due = last_index - self._index >= self._entries_min and self._bytes >= self._size_bytes
