"""Multi-version key-value storage with one global revision, a change history and lease attachment.

Invariants:
- A key changes at most once per revision, and the history records each change with the value that it replaced.
- Memory is bounded. When the history grows too large, its older half is compacted. A full store rejects puts.
"""

from bisect import bisect_left, insort
from collections.abc import Sequence
from typing import Final

from cluster.core.errors import ProtocolError
from cluster.core.kv import span
from cluster.core.kv.history import CHANGE_OVERHEAD_CHARS, ChangeHistory, estimate_size
from cluster.core.kv.leases import Leases
from cluster.core.kv.ops import COMPACTED, FUTURE_REVISION, NO_LEASE, NO_SPACE, KeyValue, Page, Range, Reply
from cluster.core.types import FRAME_BYTES_MAX

# The result of a read must fit in one network frame, even at three bytes per character.
REPLY_CHARS_MAX: Final = FRAME_BYTES_MAX // 4
# The quota, as in etcd: the size of all current and historical values, plus `CHANGE_OVERHEAD_CHARS` for each.
STORE_CHARS_MAX: Final = 64 * 1024 * 1024
# The size at which the older half of the history is compacted: about 25,000 small writes.
HISTORY_CHARS_MAX: Final = 4 * 1024 * 1024


class Keyspace:
    """The keys, their history and their leases. `revision` counts the writes that changed the data.

    The outcome of every `Reply` that this class returns is definite: "ok" or "fail", never "unknown".
    """

    __slots__ = (
        "_chars_max",
        "_compact_at_chars",
        "_items",
        "_size_chars",
        "_sorted_keys",
        "history",
        "leases",
        "revision",
    )

    def __init__(self, chars_max: int = STORE_CHARS_MAX) -> None:
        self.revision = 0
        self.history = ChangeHistory()
        self.leases = Leases()
        self._items: dict[str, KeyValue] = {}
        # Built by the first range operation, and maintained from then on.
        self._sorted_keys: list[str] | None = None
        self._chars_max = chars_max
        self._size_chars = 0  # the estimated size of all values, in characters
        self._compact_at_chars = min(
            HISTORY_CHARS_MAX, chars_max
        )  # the size that triggers the next automatic compaction

    def __len__(self) -> int:
        return len(self._items)

    def build_failure(self, error: str) -> Reply:
        """Build a "fail" reply with `error` and the current revision."""
        return Reply("fail", None, self.revision, error=error)

    # ---- reads ------------------------------------------------------------------------------------------------------

    def find(self, key: str) -> KeyValue | None:
        return self._items.get(key)

    def get(self, key: str, revision: int = 0) -> Reply:
        """Read `key` at `revision` (0 for the latest). The reply's value is None if the key does not exist."""
        if reason := self.revision_error(revision):
            return self.build_failure(reason)
        item = self._items.get(key)
        if 0 < revision < self.revision:
            item = self.history.replaced_since(revision, *span.of_key(key)).get(key, item)
        return Reply("ok", None if item is None else item.value, self.revision)

    def keys(self, first: str, end: str | None) -> list[str]:
        """Return the existing keys in [first, end), sorted."""
        if self._sorted_keys is None:
            self._sorted_keys = sorted(self._items)
        start, stop = span.slice_bounds(self._sorted_keys, first, end)
        return self._sorted_keys[start:stop]

    def scan(self, prefix: str, limit: int) -> Reply:
        """Read up to `limit` keys with `prefix`, in key order. Fail if the result exceeds `REPLY_CHARS_MAX`."""
        found: list[tuple[str, str]] = []
        size = 0
        for key in self.keys(*span.of_prefix(prefix))[: max(0, limit)]:
            found.append((key, self._items[key].value))
            size += len(key) + len(found[-1][1])
            if size > REPLY_CHARS_MAX:
                return self.build_failure(f"scan exceeds {REPLY_CHARS_MAX} characters: use a longer prefix")
        return Reply("ok", None, self.revision, items=tuple(found))

    def read_page(self, request: Range, chars_max: int) -> Reply:
        """Read as much of a range as its limit and `chars_max` allow. The caller must validate the revision."""
        keys = self.keys(request.first, request.end)
        previous = {}
        if 0 < request.revision < self.revision:
            previous = self.history.replaced_since(request.revision, request.first, request.end)
            keys = sorted({**dict.fromkeys(keys), **previous})
        candidates = [previous[key] if key in previous else self._items[key] for key in keys]
        existing = [item for item in candidates if item is not None]
        page: list[KeyValue] = []
        for item in existing[: request.limit]:
            chars_max -= len(item.key) + len(item.value)
            if chars_max < 0:
                break
            page.append(item)
        return Reply("ok", None, self.revision, body=Page(tuple(page), len(page) < len(existing), len(existing)))

    def revision_error(self, revision: int) -> str:
        """Return the reason why `revision` (0 for the latest) cannot be read, or "" if it can."""
        if revision > self.revision:
            return FUTURE_REVISION
        return COMPACTED if 0 < revision < self.history.compacted_revision else ""

    # ---- changes ----------------------------------------------------------------------------------------------------

    def write(self, key: str, value: str, lease: int, revision: int) -> None:
        """Set `key` at `revision`. The caller must check the quota and the lease first, with `write_error`."""
        item = self._items.get(key)
        if item is None:
            changed = KeyValue(key, value, revision, revision, 1, lease)
            if self._sorted_keys is not None:
                insort(self._sorted_keys, key)
        else:
            changed = KeyValue(key, value, item.create_revision, revision, item.version + 1, lease)
            if item.lease:
                self.leases.detach(item.lease, key)
        if lease:
            self.leases.attach(lease, key)
        self._items[key] = changed
        self.revision = revision
        history = self.history
        history.changes.append(changed)
        history.replaced.append(item)
        self._size_chars += len(value) + CHANGE_OVERHEAD_CHARS

    def remove(self, key: str, revision: int) -> bool:
        """Delete `key` at `revision`. Return False, changing nothing, if it does not exist."""
        item = self._items.pop(key, None)
        if item is None:
            return False
        if self._sorted_keys is not None:
            del self._sorted_keys[bisect_left(self._sorted_keys, key)]
        if item.lease:
            self.leases.detach(item.lease, key)
        self.revision = revision
        self.history.changes.append(KeyValue(key, "", 0, revision, 0))
        self.history.replaced.append(item)
        self._size_chars += CHANGE_OVERHEAD_CHARS
        return True

    def _remove_all(self, keys: list[str]) -> int:
        """Delete `keys` in one revision, and return how many of them existed."""
        revision = self.revision + 1
        return sum([self.remove(key, revision) for key in keys])

    def write_error(self, lease: int) -> str:
        """Return the reason to reject a put with `lease` (0 for none), or "". This may compact the history."""
        if lease and lease not in self.leases:
            return NO_LEASE
        return NO_SPACE if self._size_chars > self._compact_at_chars and not self._compact_to_fit_quota() else ""

    def _compact_to_fit_quota(self) -> bool:
        """Compact the older half of the history, or all of it if necessary. Return whether the quota is met."""
        self._compact_history(self.history.middle_revision())
        if self._size_chars > self._chars_max:
            self._compact_history(self.revision)
        self._compact_at_chars = min(self._size_chars + HISTORY_CHARS_MAX // 2, self._chars_max)
        return self._size_chars <= self._chars_max

    def _compact_history(self, revision: int) -> None:
        self._size_chars -= self.history.compact(revision)

    # ---- snapshots --------------------------------------------------------------------------------------------------

    def keys_at_compaction(self) -> list[KeyValue]:
        """Return the keys as of the last compaction, sorted. Together with the history they form the whole state."""
        previous = {**self._items, **self.history.values_before_changes()}
        return [item for item in map(previous.__getitem__, sorted(previous)) if item is not None]

    def restore(self, base: Sequence[KeyValue], changes: Sequence[KeyValue]) -> None:
        """Restore a snapshot. Raise `ProtocolError` if it is inconsistent.

        `base` is the result of `keys_at_compaction`, and `changes` is the history since that compaction.
        """
        items = {item.key: item for item in base}
        last_revision = self.history.compacted_revision
        for change in changes:
            item = items.pop(change.key, None)
            if not (last_revision <= change.mod_revision <= self.revision and _is_valid_next_change(change, item)):
                raise ProtocolError(
                    f"malformed snapshot: invalid change of {change.key!r} at revision {change.mod_revision}"
                )
            last_revision = change.mod_revision
            self.history.changes.append(change)
            self.history.replaced.append(item)
            if change.version:
                items[change.key] = change
        self._items = items
        self._size_chars = estimate_size(base) + estimate_size(changes)
        for item in items.values():
            if item.lease:
                if item.lease not in self.leases:
                    raise ProtocolError(f"malformed snapshot: key {item.key!r} refers to an unknown lease")
                self.leases.attach(item.lease, item.key)


def _is_valid_next_change(change: KeyValue, item: KeyValue | None) -> bool:
    """Return whether `change` is a valid successor of a key's previous state (None if the key did not exist)."""
    if item is None:
        return change.version == 1 and change.create_revision == change.mod_revision
    if change.mod_revision <= item.mod_revision:
        return False
    if not change.version:
        return change == KeyValue(change.key, "", 0, change.mod_revision, 0)
    return (change.version, change.create_revision) == (item.version + 1, item.create_revision)
