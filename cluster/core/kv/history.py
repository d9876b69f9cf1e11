"""The key-value store's recent changes, which serve watches and reads of past revisions.

One write can change several keys, but each key only once. Each *change* is stored with the value that it replaced. For
example, to read a key at revision 5, find its first change after revision 5 and take the replaced value. If there is no
such change, the current value applies.

*Compaction* discards the changes up to some revision, after which earlier revisions can no longer be read. Changes are
numbered from 0 in revision order, and keep their numbers after a compaction.
"""

from bisect import bisect_right
from collections.abc import Sequence
from itertools import filterfalse
from operator import attrgetter

from cluster.core.kv import span
from cluster.core.kv.ops import KeyValue

# Estimated size of a change apart from its value, in characters: key, integers and Python object overhead.
CHANGE_OVERHEAD_CHARS = 160
_get_revision = attrgetter("mod_revision")
_get_key = attrgetter("key")
_get_value = attrgetter("value")
_get_version = attrgetter("version")


class ChangeHistory:
    """The retained changes, in order.

    Attributes:
        changes: `changes[i]` is change number `discarded_count + i`.
        replaced: `replaced[i]` is the state of the key before `changes[i]`, or None if the key did not exist.
        compacted_revision: The revision of the last compaction.
        discarded_count: The number of changes that compaction has discarded.
    """

    __slots__ = ("changes", "compacted_revision", "discarded_count", "replaced")

    def __init__(self) -> None:
        self.changes: list[KeyValue] = []
        self.replaced: list[KeyValue | None] = []
        self.compacted_revision = 0
        self.discarded_count = 0

    @property
    def next_change_number(self) -> int:
        return self.discarded_count + len(self.changes)

    def first_change_after(self, revision: int) -> int:
        """Return the number of the first change whose revision is greater than `revision`."""
        return self.discarded_count + bisect_right(self.changes, revision, key=_get_revision)

    def replaced_since(self, revision: int, first: str, end: str | None) -> dict[str, KeyValue | None]:
        """Find the keys in [first, end) that changed after `revision`, and return their state as of `revision`."""
        # There is no index by key. That keeps a write at two list appends, but a read must scan the later changes.
        previous: dict[str, KeyValue | None] = {}
        for position in range(self.first_change_after(revision) - self.discarded_count, len(self.changes)):
            key = self.changes[position].key
            if span.contains(first, end, key) and key not in previous:
                previous[key] = self.replaced[position]
        return previous

    def values_before_changes(self) -> dict[str, KeyValue | None]:
        """Return the state of each changed key before its first retained change."""
        # Iterate in reverse, so that the earliest change of each key is inserted last and wins.
        return dict(zip(map(_get_key, reversed(self.changes)), reversed(self.replaced), strict=True))

    def compact(self, revision: int) -> int:
        """Discard the changes up to `revision`, and return the estimated size that this frees."""
        count = self.first_change_after(revision) - self.discarded_count
        freed = estimate_size(list(filter(None, self.replaced[:count])))
        freed += estimate_size(list(filterfalse(_get_version, self.changes[:count])))
        del self.changes[:count], self.replaced[:count]
        self.discarded_count += count
        self.compacted_revision = max(self.compacted_revision, revision)
        return freed

    def middle_revision(self) -> int:
        """Return the revision up to which to compact in order to discard about half of the changes."""
        return self.changes[len(self.changes) // 2].mod_revision if self.changes else self.compacted_revision


def estimate_size(records: Sequence[KeyValue]) -> int:
    """Estimate the total size of key-value records in characters."""
    return sum(map(len, map(_get_value, records))) + CHANGE_OVERHEAD_CHARS * len(records)
