"""The requests and replies of the key-value store, and the commands stored in the Raft log.

A client sends an `Operation`, and a log entry holds a `Command`. The two types differ because the leader adds a
timestamp to some writes before it logs them.

A reply's outcome is "ok", "fail" (definitely no effect) or "unknown" (may have taken effect, or still may).

Key ranges are `[first, end)` in code point order, and `end=None` means no upper bound. The module `kv.span` builds the
range of a key or a prefix.

All types are plain data without reference cycles, so they opt out of garbage collector tracking (`gc=False`).
"""

from collections.abc import Callable

import msgspec

from cluster.core.errors import UNDECODABLE, ProtocolError
from cluster.core.types import Micros, NodeId

# Error strings that clients may match on. They use etcd's wording where etcd has an equivalent.
COMPACTED = "required revision has been compacted"
FUTURE_REVISION = "required revision is a future revision"
NO_LEASE = "requested lease not found"
NO_SESSION = "session expired or never opened"
NO_SPACE = "database space exceeded"
SLOW_WATCHER = "watch canceled: the client has too many unacknowledged batches"

# The consistency modes of a read. `Get` describes them.
LINEARIZABLE, LEASE, SERIALIZABLE = READ_MODES = "linearizable", "lease", "serializable"


# ---- keys and values ------------------------------------------------------------------------------------------------


class Put(msgspec.Struct, frozen=True, array_like=True, tag="put", gc=False):
    """Sets a key. With a `lease`, the key is deleted when that lease ends. `lease=0` detaches it from any lease."""

    key: str
    value: str
    lease: int = 0


class Get(msgspec.Struct, frozen=True, array_like=True, tag="get", gc=False):
    """Reads one key.

    Attributes:
        mode: "linearizable" (ReadIndex), "lease" (relies on the leader's clock) or "serializable" (local, may be
            stale).
        revision: The revision to read at, or 0 for the latest.
    """

    key: str
    mode: str = LINEARIZABLE
    revision: int = 0


class Delete(msgspec.Struct, frozen=True, array_like=True, tag="del", gc=False):
    key: str


class DeleteRange(msgspec.Struct, frozen=True, array_like=True, tag="delr", gc=False):
    """Deletes every key in `[first, end)` in one revision."""

    first: str
    end: str | None = None


class Cas(msgspec.Struct, frozen=True, array_like=True, tag="cas", gc=False):
    """Compare-and-set: sets `key` to `value` if its value is `expect`. If `expect` is None, the key must not exist."""

    key: str
    expect: str | None
    value: str


class Scan(msgspec.Struct, frozen=True, array_like=True, tag="scan", gc=False):
    """Reads up to `limit` keys with a prefix, without pagination. It fails if the result is too large for one reply."""

    prefix: str
    limit: int = 10_000
    mode: str = LINEARIZABLE


class Range(msgspec.Struct, frozen=True, array_like=True, tag="range", gc=False):
    """Reads one `Page` of the keys in `[first, end)` with their metadata, at `revision` (0 for the latest)."""

    first: str
    end: str | None = None
    limit: int = 1_000
    revision: int = 0
    mode: str = LINEARIZABLE


class Compact(msgspec.Struct, frozen=True, array_like=True, tag="compact", gc=False):
    """Discards the history up to `revision`.

    Afterwards, a read at an earlier revision fails, and so does a watch that starts at `revision` or earlier.
    """

    revision: int


# ---- transactions ---------------------------------------------------------------------------------------------------


class Compare(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A transaction condition: compares the `target` field of `key` with `operand`.

    `target` is "value", "version", "create" (creation revision), "mod" (modification revision) or "lease". `relation`
    is "=", "!=", "<" or ">". For a missing key, the numeric fields are 0 and every comparison of "value" is false.
    """

    key: str
    target: str
    relation: str
    operand: str | int


TxnStep = Put | Delete | DeleteRange | Range


class Txn(msgspec.Struct, frozen=True, array_like=True, tag="txn", gc=False):
    """Atomically runs `then` if all `compares` are true, or else `otherwise`. A branch may write each key only once."""

    compares: tuple[Compare, ...]
    then: tuple[TxnStep, ...]
    otherwise: tuple[TxnStep, ...] = ()


# ---- leases ---------------------------------------------------------------------------------------------------------


class Grant(msgspec.Struct, frozen=True, array_like=True, tag="grant", gc=False):
    """Creates a lease. It expires no earlier than `ttl_us` after the last `KeepAlive`, on the leader's clock."""

    ttl_us: Micros


class KeepAlive(msgspec.Struct, frozen=True, array_like=True, tag="alive", gc=False):
    lease: int


class Revoke(msgspec.Struct, frozen=True, array_like=True, tag="revoke", gc=False):
    """Ends a lease immediately and deletes its keys."""

    lease: int


class TimeToLive(msgspec.Struct, frozen=True, array_like=True, tag="ttl", gc=False):
    """A linearizable read of one lease."""

    lease: int


# ---- sessions, which deduplicate retried writes (Raft thesis §6.3) --------------------------------------------------


class OpenSession(msgspec.Struct, frozen=True, array_like=True, tag="open", gc=False):
    pass


class KeepSession(msgspec.Struct, frozen=True, array_like=True, tag="keep", gc=False):
    """Prevents an idle client's session from expiring."""

    session: int


class CloseSession(msgspec.Struct, frozen=True, array_like=True, tag="close", gc=False):
    session: int


Write = Put | Delete | DeleteRange | Cas | Txn | Grant | KeepAlive | Revoke


class InSession(msgspec.Struct, frozen=True, array_like=True, tag="once", gc=False):
    """A write that is applied at most once, however often it is sent. `sequence` identifies it within the session.

    `first_pending` is the lowest sequence number that the client still waits for. The store may drop its cached replies
    for lower numbers.
    """

    session: int
    sequence: int
    first_pending: int
    write: Write


# ---- watches --------------------------------------------------------------------------------------------------------


class Watch(msgspec.Struct, frozen=True, array_like=True, tag="watch", gc=False):
    """Streams the `Changes` to keys in `[first, end)`, starting at `revision` (0 for the next revision)."""

    first: str
    end: str | None = None
    revision: int = 0


class Acknowledge(msgspec.Struct, frozen=True, array_like=True, tag="ack", gc=False):
    """Reports that the client has processed `batches` more `Changes` replies, so the server may send that many more.

    `watch` is the ID of the `Watch` request. An acknowledgement has no reply.
    """

    watch: int
    batches: int = 1


class Unwatch(msgspec.Struct, frozen=True, array_like=True, tag="unwatch", gc=False):
    """Cancels a watch. The watch's stream gets a final reply; this request has no reply of its own."""

    watch: int


# ---- unions ---------------------------------------------------------------------------------------------------------

Read = Get | Scan | Range | TimeToLive
SessionWrite = OpenSession | KeepSession | CloseSession | InSession
# The operations that go through the Raft log.
LoggedOperation = Write | Compact | SessionWrite
WatchRequest = Watch | Acknowledge | Unwatch
Operation = Read | LoggedOperation | WatchRequest

# For `isinstance`, which is several times faster with a tuple than with a union.
READS = (Get, Scan, Range, TimeToLive)
WATCH_REQUESTS = (Watch, Acknowledge, Unwatch)
UNTIMED_COMMANDS = (Put, Cas, Delete, DeleteRange, Txn, Compact)  # logged without a timestamp

# Writes whose effect depends on time. The leader wraps them in `Stamped`.
TimedWrite = Grant | KeepAlive | Revoke | SessionWrite


class Stamped(msgspec.Struct, frozen=True, array_like=True, tag="at", gc=False):
    """A write with the leader's timestamp. These timestamps decide when leases and sessions expire (see `lease_clock`).

    If `write` is None, the command only expires the leases and sessions that are due.

    A time-dependent write that is not wrapped in `Stamped` uses the latest applied timestamp.
    """

    at_us: Micros
    write: TimedWrite | None = None


Command = LoggedOperation | Stamped

# Encodes a command as the data of a log entry. Equal commands produce equal bytes.
encode_command: Callable[[Command], bytes] = msgspec.msgpack.Encoder().encode
_decode: msgspec.msgpack.Decoder[Command] = msgspec.msgpack.Decoder(Command)


# The decoder without error wrapping, for hot loops. It raises one of `UNDECODABLE`.
decode_command_unchecked = _decode.decode


def decode_command(data: bytes) -> Command:
    """Decode the command in a log entry. Invalid data raises the same `ProtocolError` on every replica."""
    try:
        return decode_command_unchecked(data)
    except UNDECODABLE as error:
        raise ProtocolError(f"cannot decode the command in a log entry: {error}") from error


# ---- replies --------------------------------------------------------------------------------------------------------


class KeyValue(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A key with its value and metadata, as in etcd. `version` counts the writes since the key was created.

    In the change history and in watches, version 0 means that the key was deleted at `mod_revision`.
    """

    key: str
    value: str
    create_revision: int
    mod_revision: int
    version: int
    lease: int = 0


class Page(msgspec.Struct, frozen=True, array_like=True, tag="page", gc=False):
    """The result of a `Range`. If `more` is set, continue from the last key + "\\0". `count` covers the whole range."""

    items: tuple[KeyValue, ...]
    more: bool
    count: int


class TxnResponse(msgspec.Struct, frozen=True, array_like=True, tag="branch", gc=False):
    """The result of a `Txn`: whether all comparisons were true, and a reply for each step that was executed."""

    succeeded: bool
    replies: tuple[Reply, ...]


class LeaseInfo(msgspec.Struct, frozen=True, array_like=True, tag="leased", gc=False):
    """A lease and its remaining time. A reply to `TimeToLive` also lists a limited number of its keys."""

    lease: int
    ttl_us: Micros
    remaining_us: Micros
    keys: tuple[str, ...] = ()


class SessionOpened(msgspec.Struct, frozen=True, array_like=True, tag="opened", gc=False):
    """The result of `OpenSession`: the id of the new session."""

    session: int


class Deleted(msgspec.Struct, frozen=True, array_like=True, tag="deleted", gc=False):
    """The result of a deletion: the number of keys that were deleted."""

    count: int


class Changes(msgspec.Struct, frozen=True, array_like=True, tag="changes", gc=False):
    """A batch of watch events in revision order. One revision may span batches. An empty batch confirms a new watch."""

    changes: tuple[KeyValue, ...]


ReplyBody = Page | TxnResponse | LeaseInfo | SessionOpened | Deleted | Changes


class Reply(msgspec.Struct, frozen=True, array_like=True, tag="rep", gc=False):
    """The reply to any operation.

    Attributes:
        revision: The store's revision after the write, or at the time of the read.
        swapped: False if a compare-and-set found another value. The outcome is then "ok", but nothing was written.
        error: Part of the client protocol, as in etcd. Histories, snapshots and trace hashes contain these strings, so
            do not reword them.
        leader: The node to retry at after a "not leader" failure.
        items: The result of a `Scan`.
        body: The operation-specific result, if any.
    """

    outcome: str  # "ok" | "fail" | "unknown"
    value: str | None = None
    revision: int = 0
    swapped: bool = True
    error: str = ""
    leader: NodeId | None = None
    items: tuple[tuple[str, str], ...] = ()
    body: ReplyBody | None = None
