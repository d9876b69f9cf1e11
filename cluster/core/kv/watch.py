"""Watches: streams that send a client every change to a range of keys in the key-value store.

For example, a client that watches `jobs/` receives each put and delete under that prefix, in order. Changes are sent in
*batches*, one per reply. For flow control, each watch has a *credit*: the number of batches that may still be sent.
Sending a batch uses one credit, and the client's acknowledgement returns it.

One write can change several keys, so the changes in the store's history have their own *change numbers*. A watch has no
buffer, only a *cursor*: the number of the next change to scan. The watch is cancelled if the client is too slow, or if
compaction discards a change that the cursor has not reached.

A client's `Watch` request opens a watch. The replica keeps the watch's state in a `Watcher`, and identifies the watch
by an integer *token*.

Invariants:
- Until it is cancelled, a watch delivers each change in its range exactly once, beginning at its start revision.
- A watch delivers only committed changes. On a follower it can lag, but is never wrong.
"""

from collections.abc import Iterable

import msgspec

from cluster.core.kv import span
from cluster.core.kv.keyspace import Keyspace
from cluster.core.kv.ops import COMPACTED, SLOW_WATCHER, Changes, KeyValue, Reply, Watch

# The most watches per replica. Each one adds a comparison to every applied change.
WATCHERS_MAX = 256
# The credit of a new watch, which is also the most batches that can be unacknowledged.
INITIAL_CREDIT = 8
# A batch ends when it reaches this many changes, or this many characters.
BATCH_CHANGES_MAX = 256
BATCH_CHARS_MAX = 256 * 1024
# A watch is cancelled as too slow if the store advances by more revisions than this while the watch has no credit.
LAG_REVISIONS_MAX = 4_096
# One call of `advance` scans at most this many changes per watch, so that a long backlog does not block the node.
SCAN_CHANGES_MAX = 4_096


class Watcher(msgspec.Struct):
    """The state of one watch on the keys in [first, end)."""

    first: str
    end: str | None
    revision: int  # the start revision
    next_change_number: int  # the cursor
    credit: int = INITIAL_CREDIT
    out_of_credit_revision: int | None = None  # the store's revision when the credit ran out


class WatchReply(msgspec.Struct, frozen=True):
    """A reply to the client of a watch. `more` is False on the watch's last reply."""

    token: int
    reply: Reply
    more: bool


class Watches:
    """The watches of one replica. They are not part of the replicated state."""

    def __init__(self) -> None:
        self._watchers: dict[int, Watcher] = {}

    def __len__(self) -> int:
        return len(self._watchers)

    def open(self, token: int, watch: Watch, store: Keyspace) -> WatchReply:
        """Start a watch. Return its initial empty batch, or a failure if it cannot be created."""
        if len(self._watchers) >= WATCHERS_MAX:
            return WatchReply(
                token, store.build_failure(f"too many watches on this node (maximum {WATCHERS_MAX})"), False
            )
        if 0 < watch.revision <= store.history.compacted_revision:
            return WatchReply(token, store.build_failure(COMPACTED), False)
        revision = watch.revision or store.revision + 1
        self._watchers[token] = Watcher(
            watch.first, watch.end, revision, store.history.first_change_after(revision - 1)
        )
        return WatchReply(token, Reply("ok", None, store.revision, body=Changes(())), True)

    def acknowledge(self, token: int, batches: int) -> None:
        """Return one credit to a watch for each of the `batches` that its client has acknowledged."""
        watcher = self._watchers.get(token)
        if watcher is not None:
            watcher.credit = min(INITIAL_CREDIT, watcher.credit + max(0, batches))
            watcher.out_of_credit_revision = None if watcher.credit else watcher.out_of_credit_revision

    def close(self, token: int, store: Keyspace) -> list[WatchReply]:
        """End a watch at its client's request, and return the final reply if the watch existed."""
        watcher = self._watchers.pop(token, None)
        return [] if watcher is None else [WatchReply(token, Reply("ok", None, store.revision), False)]

    def advance(self, store: Keyspace) -> list[WatchReply]:
        """Return the new batches and cancellations for all watches."""
        replies: list[WatchReply] = []
        for token, watcher in list(self._watchers.items()):
            if watcher.credit:
                replies += (WatchReply(token, reply, True) for reply in self._replies_for_watcher(watcher, store))
            reason = _cancel_reason(watcher, store)
            if reason:
                del self._watchers[token]
                replies.append(WatchReply(token, store.build_failure(reason), False))
        return replies

    def _replies_for_watcher(self, watcher: Watcher, store: Keyspace) -> Iterable[Reply]:
        history = store.history
        if watcher.next_change_number < history.discarded_count:
            return
        stop = min(history.next_change_number, watcher.next_change_number + SCAN_CHANGES_MAX)
        while watcher.credit and watcher.next_change_number < stop:
            batch = _next_batch(watcher, store, stop)
            if batch:
                watcher.credit -= 1
                yield Reply("ok", None, store.revision, body=Changes(tuple(batch)))
        if not watcher.credit:
            watcher.out_of_credit_revision = store.revision


def _next_batch(watcher: Watcher, store: Keyspace, stop: int) -> list[KeyValue]:
    """Collect the watch's next batch from the changes numbered below `stop`, and advance its cursor."""
    changes = store.history.changes
    dropped = store.history.discarded_count
    batch: list[KeyValue] = []
    chars = 0
    for number in range(watcher.next_change_number, stop):
        change = changes[number - dropped]
        watcher.next_change_number = number + 1
        if change.mod_revision >= watcher.revision and span.contains(watcher.first, watcher.end, change.key):
            batch.append(change)
            chars += len(change.key) + len(change.value)
            if len(batch) >= BATCH_CHANGES_MAX or chars >= BATCH_CHARS_MAX:
                break
    return batch


def _cancel_reason(watcher: Watcher, store: Keyspace) -> str:
    """Return the reason to cancel a watch that is too slow or whose next change is compacted, otherwise ""."""
    if (
        watcher.out_of_credit_revision is not None
        and store.revision - watcher.out_of_credit_revision > LAG_REVISIONS_MAX
    ):
        return SLOW_WATCHER
    return COMPACTED if watcher.next_change_number < store.history.discarded_count else ""
