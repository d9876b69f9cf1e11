"""The serialized form ("image") of the key-value store, which is the payload of a Raft snapshot.

Invariants:
- Equal states encode to equal bytes on every machine and with every hash seed, because all collections are ordered.
- Input is untrusted. An invalid image raises `ProtocolError` and never yields a partially restored store.
- The format version comes first, and an image of any other version is rejected.
"""

from collections.abc import Iterable
from itertools import pairwise

import msgspec

from cluster.core.errors import UNDECODABLE, NewerFormat, ProtocolError
from cluster.core.kv.ops import KeyValue, Reply
from cluster.core.kv.sessions import Session, reply_chars
from cluster.core.kv.validation import SESSION_WINDOW
from cluster.core.types import Micros

IMAGE_VERSION = 1
# Larger than any valid store, even with four bytes per character. A larger image indicates an attack or a bug.
IMAGE_BYTES_MAX = 512 * 1024 * 1024


class Counters(msgspec.Struct, frozen=True, array_like=True):
    """The store's scalar state."""

    applied: int  # the last applied log index
    revision: int
    digest: int  # the checksum of all applied entries
    time_us: Micros  # the last applied timestamp, by which leases and sessions expire (see `lease_clock`)
    compacted_revision: int
    discarded_count: int  # the number of changes that compaction has discarded
    compact_at_chars: int  # the store size, in characters, that triggers the next automatic compaction


class LeaseImage(msgspec.Struct, frozen=True, array_like=True):
    """A serialized lease. Its keys are not listed, because each key records its own lease."""

    lease: int
    ttl_us: Micros
    deadline_us: Micros


class SessionImage(msgspec.Struct, frozen=True, array_like=True):
    """A serialized client session. `replies` is sorted by sequence number."""

    session: int
    last_active_us: Micros
    last_active_index: int
    first_pending: int
    replies: tuple[tuple[int, Reply], ...]

    @classmethod
    def from_session(cls, session: int, state: Session) -> SessionImage:
        return cls(
            session,
            state.last_active_us,
            state.last_active_index,
            state.first_pending,
            tuple(sorted(state.replies.items())),
        )

    def to_session(self) -> Session:
        chars = sum(reply_chars(reply) for _, reply in self.replies)
        return Session(self.last_active_us, self.last_active_index, self.first_pending, dict(self.replies), chars)


class Image(msgspec.Struct, frozen=True, array_like=True):
    """A serialized store: the keys as of the last compaction (`base`, sorted), and all later `changes`."""

    version: int
    counters: Counters
    base: tuple[KeyValue, ...]
    changes: tuple[KeyValue, ...]
    leases: tuple[LeaseImage, ...]
    sessions: tuple[SessionImage, ...]


class _Header(msgspec.Struct, frozen=True, array_like=True):
    version: int


_encode = msgspec.msgpack.Encoder().encode
_header_decoder = msgspec.msgpack.Decoder(_Header)
_image_decoder = msgspec.msgpack.Decoder(Image)


def to_bytes(image: Image) -> bytes:
    return _encode(image)


def from_bytes(data: bytes | bytearray | memoryview) -> Image:
    """Decode and validate an image. Raise `ProtocolError` if it is invalid, or `NewerFormat` for a later version."""
    if len(data) > IMAGE_BYTES_MAX:
        raise ProtocolError(f"snapshot of {len(data)} bytes exceeds the limit of {IMAGE_BYTES_MAX}")
    try:
        version = _header_decoder.decode(data).version
        if version > IMAGE_VERSION:
            raise NewerFormat("a snapshot", "store image", version, IMAGE_VERSION)
        if version != IMAGE_VERSION:
            raise ProtocolError(f"unsupported snapshot version {version}, expected {IMAGE_VERSION}")
        image = _image_decoder.decode(data)
    except UNDECODABLE as error:
        raise ProtocolError(f"malformed snapshot: {error}") from error
    _check_consistency(image)
    return image


def _check_consistency(image: Image) -> None:
    """Check the invariants that the store does not check itself while it restores the image."""
    counters = image.counters
    if (
        min(msgspec.structs.astuple(counters)) < 0
        or counters.compacted_revision > counters.revision
        or counters.digest >= 1 << 32
    ):
        raise ProtocolError("malformed snapshot: inconsistent counters")
    if counters.revision != (image.changes[-1].mod_revision if image.changes else counters.compacted_revision):
        raise ProtocolError("malformed snapshot: the store revision does not match the last change")
    if not (
        _is_increasing(item.key for item in image.base)
        and all(_has_valid_revisions(item, counters.compacted_revision) for item in image.base)
    ):
        raise ProtocolError("malformed snapshot: keys are out of order or have impossible revisions")
    if not (
        _is_increasing(lease.lease for lease in image.leases)
        and _is_increasing(session.session for session in image.sessions)
    ):
        raise ProtocolError("malformed snapshot: leases or sessions are out of order")
    if not all(_is_valid_session(session, counters) for session in image.sessions):
        raise ProtocolError("malformed snapshot: invalid session state")


def _is_increasing(values: Iterable[int] | Iterable[str]) -> bool:
    listed = list(values)
    return all(earlier < later for earlier, later in pairwise(listed))  # type: ignore[operator]


def _has_valid_revisions(item: KeyValue, compacted: int) -> bool:
    return 1 <= item.create_revision <= item.mod_revision <= compacted and 1 <= item.version <= item.mod_revision


def _is_valid_session(session: SessionImage, counters: Counters) -> bool:
    sequences = [sequence for sequence, _ in session.replies]
    if (
        session.last_active_index > counters.applied
        or session.last_active_us > counters.time_us
        or len(sequences) > SESSION_WINDOW
    ):
        return False
    return _is_increasing(sequences) and (not sequences or sequences[0] >= session.first_pending)
