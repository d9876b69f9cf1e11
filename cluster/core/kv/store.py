"""The state machine that Raft replicates: applies log entries to the keys, leases and client sessions.

Invariants:
- The state depends only on the applied entries, so replicas that have applied the same log prefix are equal.
- An entry's content never makes `apply` raise. A malformed entry is a failed write on every replica.
- `digest` is a chained checksum of all applied entries. Replicas must have the same digest at the same index (§5.4.3).
"""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, Protocol
from zlib import crc32

from cluster.core.errors import UNDECODABLE, InvariantViolation
from cluster.core.kv import image
from cluster.core.kv.keyspace import REPLY_CHARS_MAX, STORE_CHARS_MAX, Keyspace
from cluster.core.kv.leases import LEASES_MAX
from cluster.core.kv.ops import (
    COMPACTED,
    FUTURE_REVISION,
    NO_LEASE,
    NO_SESSION,
    Cas,
    CloseSession,
    Command,
    Compact,
    Delete,
    Deleted,
    DeleteRange,
    Get,
    Grant,
    InSession,
    KeepAlive,
    KeepSession,
    LeaseInfo,
    OpenSession,
    Put,
    Range,
    Read,
    Reply,
    Revoke,
    Scan,
    SessionOpened,
    Stamped,
    TimedWrite,
    TimeToLive,
    Txn,
    decode_command_unchecked,
)
from cluster.core.kv.sessions import Session, Sessions
from cluster.core.kv.txn import execute_transaction
from cluster.core.kv.validation import validation_error
from cluster.core.types import KEY_BYTES_MAX, Micros

# The maximum number of keys that a reply to `TimeToLive` lists.
LEASE_KEYS_LISTED_MAX = 1_000


# Every replica reports its digest at each log index that is a multiple of this, for a checker to compare.
DIGEST_INTERVAL_ENTRIES = 16
# The value of Raft's `EntryKind.COMMAND`. The store treats entries of any other kind as no-ops.
COMMAND = 1


class LogEntry(Protocol):
    """The fields of a Raft log entry that the store reads."""

    @property
    def term(self) -> int: ...
    @property
    def kind(self) -> int: ...
    @property
    def data(self) -> bytes: ...


class _SingleEntry(NamedTuple):
    term: int
    kind: int
    data: bytes


class Store(Keyspace):
    """The key-value state machine. `applied` is the last applied index, and `time_us` the last applied lease time."""

    __slots__ = ("applied", "digest", "sessions", "time_us")

    def __init__(self, chars_max: int = STORE_CHARS_MAX) -> None:
        super().__init__(chars_max)
        self.applied = 0
        self.digest = 0
        self.time_us: Micros = 0
        self.sessions = Sessions()

    # ---- entries ----------------------------------------------------------------------------------------------------

    def apply(self, index: int, term: int, kind: int, data: bytes) -> Reply:
        """Apply one entry and return its reply. `index` must be `applied + 1`."""
        return self.apply_all(index, (_SingleEntry(term, kind, data),))[0]

    def apply_all(
        self, first: int, entries: Sequence[LogEntry], digests: list[tuple[int, int, int]] | None = None
    ) -> list[Reply]:
        """Apply consecutive entries and return a reply for each. `first` must be `applied + 1`.

        Append (index, term, digest) to `digests` for every index that is a multiple of `DIGEST_INTERVAL_ENTRIES`.
        """
        if first != self.applied + 1:
            raise InvariantViolation("entries apply in order, once", f"got entry {first} after applying {self.applied}")
        replies: list[Reply] = []
        add_reply = replies.append
        decode = decode_command_unchecked
        digest = self.digest
        for index, entry in enumerate(entries, first):
            data = entry.data if entry.kind == COMMAND else b""
            self.applied = index
            # The index need not be hashed, because the position in the chain implies it.
            self.digest = digest = crc32(data, (digest * 31 + entry.term * 257 + entry.kind + 1) & 0xFFFF_FFFF)
            if not index % DIGEST_INTERVAL_ENTRIES and digests is not None:
                digests.append((index, entry.term, digest))
            try:
                command = decode(data) if data else None
            except UNDECODABLE as error:
                add_reply(self.build_failure(f"log entry is not a valid write: {error}"))
                continue
            # Fast path: a put this short cannot exceed any limit, so it needs no validation.
            if (
                type(command) is Put
                and not command.lease
                and len(data) <= KEY_BYTES_MAX
                and self._size_chars <= self._compact_at_chars
            ):
                revision = self.revision + 1
                self.write(command.key, command.value, 0, revision)
                add_reply(Reply("ok", None, revision))
            else:
                add_reply(self._validate_and_execute(command))
        return replies

    def _validate_and_execute(self, command: Command | None) -> Reply:
        if command is None:
            return Reply("ok", None, self.revision)
        if reason := validation_error(command):
            return self.build_failure(reason)
        return self._execute(command)

    def _execute(self, command: Command | TimedWrite) -> Reply:
        return _COMMANDS[type(command)](self, command)

    def _fail(self, error: str) -> Reply:
        return Reply("fail", None, self.revision, error=error)

    def _put(self, put: Put) -> Reply:
        if (self._size_chars > self._compact_at_chars or put.lease) and (reason := self.write_error(put.lease)):
            return self.build_failure(reason)
        revision = self.revision + 1
        self.write(put.key, put.value, put.lease, revision)
        return Reply("ok", None, revision)

    def _cas(self, cas: Cas) -> Reply:
        item = self._items.get(cas.key)
        current = None if item is None else item.value
        if current != cas.expect:
            return Reply("ok", current, self.revision, swapped=False)
        return self._put(Put(cas.key, cas.value, 0 if item is None else item.lease))

    def _delete(self, delete: Delete) -> Reply:
        self.remove(delete.key, self.revision + 1)
        return Reply("ok", None, self.revision)

    def _delete_range(self, delete: DeleteRange) -> Reply:
        return self._remove_keys(self.keys(delete.first, delete.end))

    def _remove_keys(self, keys: list[str]) -> Reply:
        count = self._remove_all(keys)
        return Reply("ok", None, self.revision, body=Deleted(count))

    def _compact(self, compact: Compact) -> Reply:
        if compact.revision <= self.history.compacted_revision:
            return self.build_failure(COMPACTED)
        if compact.revision > self.revision:
            return self.build_failure(FUTURE_REVISION)
        self._compact_history(compact.revision)
        return Reply("ok", None, self.revision)

    # ---- leases and sessions ----------------------------------------------------------------------------------------

    def _execute_stamped(self, stamped: Stamped) -> Reply:
        """Advance the lease time, expire the due leases and sessions, and then execute the write, if there is one."""
        self.time_us = max(self.time_us, stamped.at_us)
        for lease in self.leases.expired_ids(self.time_us):
            self._remove_all(self.leases.remove(lease))
        self.sessions.expire(self.time_us)
        return Reply("ok", None, self.revision) if stamped.write is None else self._execute(stamped.write)

    def due_us(self) -> Micros | None:
        """Return the earliest lease time at which a lease or session can expire, or None if there are none."""
        deadlines = [
            due for due in (self.leases.next_expiry_us(self.time_us), self.sessions.next_expiry_us()) if due is not None
        ]
        return min(deadlines, default=None)

    def _grant(self, grant: Grant) -> Reply:
        if len(self.leases) >= LEASES_MAX:
            return self.build_failure(f"more than {LEASES_MAX} leases")
        # The entry's index serves as a unique lease id.
        self.leases.add(self.applied, grant.ttl_us, self.time_us + grant.ttl_us)
        return Reply("ok", None, self.revision, body=LeaseInfo(self.applied, grant.ttl_us, grant.ttl_us))

    def _keep_alive(self, keep: KeepAlive) -> Reply:
        lease = self.leases.renew(keep.lease, self.time_us)
        if lease is None:
            return self.build_failure(NO_LEASE)
        return Reply("ok", None, self.revision, body=LeaseInfo(keep.lease, lease.ttl_us, lease.ttl_us))

    def _revoke(self, revoke: Revoke) -> Reply:
        if revoke.lease not in self.leases:
            return self.build_failure(NO_LEASE)
        return self._remove_keys(self.leases.remove(revoke.lease))

    def _open_session(self, _: OpenSession) -> Reply:
        self.sessions.add(self.applied, Session(self.time_us, self.applied))
        return Reply("ok", None, self.revision, body=SessionOpened(self.applied))

    def _keep_session(self, keep: KeepSession) -> Reply:
        alive = self.sessions.touch(keep.session, self.time_us, self.applied) is not None
        return Reply("ok", None, self.revision) if alive else self.build_failure(NO_SESSION)

    def _close_session(self, close: CloseSession) -> Reply:
        return (
            Reply("ok", None, self.revision) if self.sessions.remove(close.session) else self.build_failure(NO_SESSION)
        )

    def _execute_in_session(self, request: InSession) -> Reply:
        return self.sessions.execute_once(request, self.time_us, self.applied, self._execute)

    # ---- reads ------------------------------------------------------------------------------------------------------

    def read(self, read: Read, now_us: Micros = 0) -> Reply:
        """Serve a read from the local state. `now_us` is the lease time, which only `TimeToLive` uses."""
        if isinstance(read, Get):
            return self.get(read.key, read.revision)
        if isinstance(read, Scan):
            return self.scan(read.prefix, read.limit)
        if isinstance(read, Range):
            if reason := self.revision_error(read.revision):
                return self.build_failure(reason)
            return self.read_page(read, REPLY_CHARS_MAX)
        return self._time_to_live(read, now_us)

    def _time_to_live(self, request: TimeToLive, now_us: Micros) -> Reply:
        lease = self.leases.find(request.lease)
        if lease is None:
            return self.build_failure(NO_LEASE)
        left_us = max(0, lease.deadline_us - max(now_us, self.time_us))
        keys = tuple(sorted(lease.keys)[:LEASE_KEYS_LISTED_MAX])
        return Reply("ok", None, self.revision, body=LeaseInfo(request.lease, lease.ttl_us, left_us, keys))

    # ---- snapshots --------------------------------------------------------------------------------------------------

    def dump(self) -> bytes:
        """Serialize the store for `load`. Stores that have applied the same entries produce the same bytes."""
        return image.to_bytes(self._build_image())

    @classmethod
    def load(cls, data: bytes | bytearray | memoryview) -> Store:
        """Restore a store from the output of `dump`. Raise `ProtocolError` if the data is invalid."""
        store = cls()
        store._restore_image(image.from_bytes(data))
        return store

    def _build_image(self) -> image.Image:
        history = self.history
        return image.Image(
            image.IMAGE_VERSION,
            image.Counters(
                self.applied,
                self.revision,
                self.digest,
                self.time_us,
                history.compacted_revision,
                history.discarded_count,
                self._compact_at_chars,
            ),
            tuple(self.keys_at_compaction()),
            tuple(history.changes),
            tuple(image.LeaseImage(lease, state.ttl_us, state.deadline_us) for lease, state in self.leases.items()),
            tuple(image.SessionImage.from_session(session, state) for session, state in self.sessions.items()),
        )

    def _restore_image(self, snapshot: image.Image) -> None:
        counters = snapshot.counters
        history = self.history
        self.applied = counters.applied
        self.revision = counters.revision
        self.digest = counters.digest
        self.time_us = counters.time_us
        self._compact_at_chars = counters.compact_at_chars
        history.compacted_revision = counters.compacted_revision
        history.discarded_count = counters.discarded_count
        for lease in snapshot.leases:
            self.leases.add(lease.lease, lease.ttl_us, lease.deadline_us)
        self.restore(snapshot.base, snapshot.changes)
        for session in snapshot.sessions:
            self.sessions.add(session.session, session.to_session())


_COMMANDS: dict[type, Callable[[Store, Any], Reply]] = {
    Put: Store._put,
    Delete: Store._delete,
    DeleteRange: Store._delete_range,
    Cas: Store._cas,
    Txn: execute_transaction,
    Compact: Store._compact,
    Stamped: Store._execute_stamped,
    Grant: Store._grant,
    KeepAlive: Store._keep_alive,
    Revoke: Store._revoke,
    OpenSession: Store._open_session,
    KeepSession: Store._keep_session,
    CloseSession: Store._close_session,
    InSession: Store._execute_in_session,
}
