"""Defines the format of a node's write-ahead log, and rebuilds the node's Raft state from it. Performs no I/O.

Each change to the state is appended as a *record*. For example, a follower that accepts entries from a new leader
writes one record with its new term and vote (Raft's *hard state*), and then one record with the entries.

Records are numbered from 1 without gaps, and are stored in a series of files called *segments*. A segment consists of a
header, records and then zeros. A record consists of a header (see `Record`) and a msgpack body.

*Replay* applies the records in order when the node starts. A crash can leave the last write incomplete. Such a *torn
write* is expected, and replay ends the log just before it. Any other invalid data is corruption, and raises
`CorruptLog`. A parameter named `path` is used only in error messages.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterator
from enum import IntEnum
from typing import Final

import msgspec

from cluster.core.errors import UNDECODABLE, CorruptLog, NewerFormat
from cluster.core.raft.messages import Entry, HardState, Snapshot

WAL_VERSION: Final = 2
MAGIC: Final = b"FAULTWAL"  # starts each segment
MARKER: Final = b"\xf1\xa7\xc3\x0e"  # starts each record
# Entries are split into records of about this size, which limits the loss from one bad CRC and the reader's memory.
RECORD_BODY_BYTES_TARGET: Final = 1024 * 1024
RECORD_BODY_BYTES_MAX: Final = 4 * 1024 * 1024

# Fields (see `SegmentHeader`): magic, version, shape, segment number, first sequence number, salt, header CRC.
_SEGMENT_HEADER = struct.Struct(">8sHHQQII")
# "Shape" packs two values into 16 bits: `SegmentHeader.followed` in the top bit, and `SegmentHeader.length`, in units
# of 64 KiB, in the rest. Earlier releases write zero for "shape" and ignore it when reading.
LENGTH_UNIT_BYTES: Final = 64 * 1024
_FOLLOWED: Final = 1 << 15
# The big-endian fields of a record header (see `Record`), with their sizes in bytes:
# marker 4 | kind 1 | commit lag 3 | body length 4 | sequence 8 | synced sequence 8 | CRC-32 4
# The kind and the commit lag are packed into one integer.
RECORD_HEADER: Final = struct.Struct(">4sIIQQI")
KIND_SHIFT: Final = 24
COMMIT_LAG_MAX: Final = (1 << KIND_SHIFT) - 1
CRC: Final = struct.Struct(">I")
SEGMENT_HEADER_BYTES: Final = _SEGMENT_HEADER.size
RECORD_HEADER_BYTES: Final = RECORD_HEADER.size
CRC_OFFSET = RECORD_HEADER_BYTES - CRC.size


class Kind(IntEnum):
    """The kind of a record, which determines the class of its body (see `KIND_BY_BODY_TYPE`)."""

    HARD = 1
    ENTRIES = 2
    TRUNCATE = 3
    ORIGIN = 4
    RESET = 5


class Batch(msgspec.Struct, frozen=True, array_like=True):
    """A record body that appends consecutive entries, starting at `first_index`."""

    first_index: int
    entries: tuple[Entry, ...]


class Truncation(msgspec.Struct, frozen=True, array_like=True):
    """A record body that removes the entries from `from_index` on."""

    from_index: int


class Origin(msgspec.Struct, frozen=True, array_like=True):
    """The body of the first record in a segment, from segment 2 on. It summarizes the earlier segments.

    It holds the index and term of their last entry, and the hard state. Replay can therefore start at this segment, and
    the earlier ones can be deleted once a snapshot covers their entries.
    """

    last_index: int
    last_term: int
    hard: HardState


class Reset(msgspec.Struct, frozen=True, array_like=True):
    """A record body that discards all entries. The log continues after a snapshot that ends at `index` and `term`."""

    index: int
    term: int


Body = HardState | Batch | Truncation | Origin | Reset
KIND_BY_BODY_TYPE: dict[type, Kind] = {
    HardState: Kind.HARD,
    Batch: Kind.ENTRIES,
    Truncation: Kind.TRUNCATE,
    Origin: Kind.ORIGIN,
    Reset: Kind.RESET,
}
_DECODERS: dict[int, msgspec.msgpack.Decoder[Body]] = {
    kind: msgspec.msgpack.Decoder(body) for body, kind in KIND_BY_BODY_TYPE.items()
}


class Record(msgspec.Struct, frozen=True):
    """A valid, decoded record.

    Attributes:
        sequence: The record's number, counted across all segments.
        synced_sequence: The number of the newest record that was already durable when this one was written.
        commit_lag: One more than the number of uncommitted entries in the log, once this record is applied. Replay
            derives Raft's commit index from it. 0 means unknown; earlier releases write 0 and ignore the field.
        end: The offset just after the record in its segment.
    """

    sequence: int
    synced_sequence: int
    commit_lag: int
    body: Body
    end: int


class SegmentHeader(msgspec.Struct, frozen=True):
    """The header of a segment.

    Attributes:
        number: The segment's position in the log, from 1.
        first_sequence: The number of its first record.
        salt: A number chosen per log. It seeds each record's CRC, so that client data cannot be mistaken for a record.
        length: The size of the file including the zeros, or 0 if unknown.
        followed: True if a later segment is known to have been created.
    """

    number: int
    first_sequence: int
    salt: int
    length: int = 0
    followed: bool = False

    def encode(self) -> bytes:
        units, rest = divmod(self.length, LENGTH_UNIT_BYTES)
        assert not rest, f"a segment of {self.length} bytes"
        shape = (units if units < _FOLLOWED else 0) | (_FOLLOWED if self.followed else 0)
        head = _SEGMENT_HEADER.pack(MAGIC, WAL_VERSION, shape, self.number, self.first_sequence, self.salt, 0)[
            : -CRC.size
        ]
        return head + CRC.pack(zlib.crc32(head))


def decode_header(data: bytes, path: str) -> SegmentHeader:
    """Decode a segment header.

    Raise `NewerFormat` if it comes from a later release. Raise `CorruptLog` if it is invalid, because a crash never
    leaves a header incomplete.
    """
    if len(data) < SEGMENT_HEADER_BYTES:
        raise CorruptLog(path, 0, "truncated segment header")
    magic, version, shape, number, first_sequence, salt, crc = _SEGMENT_HEADER.unpack_from(data)
    if magic != MAGIC or crc != zlib.crc32(data[: SEGMENT_HEADER_BYTES - CRC.size]):
        raise CorruptLog(path, 0, "invalid segment header")
    if version > WAL_VERSION:
        raise NewerFormat(path, "log", version, WAL_VERSION)
    if version != WAL_VERSION:
        raise CorruptLog(path, 0, f"unsupported segment version {version}, expected {WAL_VERSION}")
    return SegmentHeader(number, first_sequence, salt, shape % _FOLLOWED * LENGTH_UNIT_BYTES, shape >= _FOLLOWED)


class Replay:
    """Rebuilds a node's durable state from its segments, oldest first. `entries[i]` has index `first_index + i`."""

    def __init__(self) -> None:
        self.hard = HardState()
        self.first_index = 1
        self.base_term: int | None = 0  # term of the entry before the first; None if its segment was deleted
        self.entries: list[Entry] = []
        self.sequence = 0
        self.salt = 0
        self.oldest = self.segments = 0  # the numbers of the oldest and the newest segment
        self.origins: dict[int, int] = {}  # segment -> last index before it, for segments with an origin record
        self._committed = 0

    @property
    def last_index(self) -> int:
        return self.first_index + len(self.entries) - 1

    @property
    def committed(self) -> tuple[int, int]:
        """The index and term of the newest entry known to be committed at the last write, or (0, 0)."""
        index = self._committed
        if index == self.first_index - 1:
            return (index, self.base_term) if self.base_term else (0, 0)
        return (index, self.entries[index - self.first_index].term) if index >= self.first_index else (0, 0)

    def _has_entry(self, index: int, term: int) -> bool:
        """Return whether the log contains this entry or starts right after it."""
        if index == self.first_index - 1:
            return self.base_term in (term, None)
        return self.first_index <= index <= self.last_index and self.entries[index - self.first_index].term == term

    def reconcile(self, snapshot: Snapshot | None, path: str) -> bool:
        """Make the replayed log consistent with the node's snapshot. Raise `CorruptLog` if there is a gap between them.

        Return True if the log did not match the snapshot and was discarded. The caller must then write a `Reset`
        record.
        """
        first_index = self.first_index
        if snapshot is None:
            if first_index > 1:
                raise CorruptLog(
                    path, 0, f"the log starts at entry {first_index}, but no snapshot covers the earlier entries"
                )
            return False
        if first_index > snapshot.index + 1:
            raise CorruptLog(
                path, 0, f"the log starts at entry {first_index}, but the snapshot ends at {snapshot.index}"
            )
        if not self._has_entry(snapshot.index, snapshot.term):
            self._restart_after(snapshot.index, snapshot.term)
            return True
        self._committed = max(self._committed, snapshot.index)
        if self.base_term is None:
            del self.entries[: max(0, snapshot.index + 1 - first_index)]
            self.first_index = snapshot.index + 1
            self.base_term = snapshot.term
        return False

    def _clear_entries(self, index: int, term: int) -> None:
        """Discard all entries, and continue the log after `index`."""
        self.entries = []
        self.first_index = index + 1
        self.base_term = term

    def _restart_after(self, index: int, term: int) -> None:
        """Continue the log after a snapshot, which contains only committed entries."""
        self._clear_entries(index, term)
        self._committed = index

    def apply_segment(self, data: bytes, path: str, *, last: bool) -> int:
        """Apply the records of one segment, and return the offset after its last valid record.

        `last` is true for the newest segment, the only one that may end in a torn write.
        """
        header = decode_header(data, path)
        if self.segments and header.number != self.segments + 1:
            raise CorruptLog(
                path, 0, f"non-consecutive segments: segment {header.number} follows segment {self.segments}"
            )
        if not self.segments:
            self.oldest = header.number
            if header.number > 1:  # earlier segments were compacted away
                self.sequence = header.first_sequence - 1
        if header.first_sequence != self.sequence + 1:
            raise CorruptLog(
                path, 0, f"the segment starts at record {header.first_sequence}, expected {self.sequence + 1}"
            )
        if self.segments and header.salt != self.salt:
            raise CorruptLog(path, 0, "the segment belongs to another log")
        self.segments = header.number
        self.salt = header.salt
        offset = SEGMENT_HEADER_BYTES
        while offset < len(data):
            record = _record_at(data, offset, header.salt)
            if isinstance(record, str):
                self._check_log_end(data, path, offset, header.salt, record, last)
                break
            if record.sequence != self.sequence + 1:
                raise CorruptLog(path, offset, f"found record {record.sequence}, expected {self.sequence + 1}")
            if offset == SEGMENT_HEADER_BYTES and header.number > 1:
                self._apply_first_record(header.number, record.body, path)
            else:
                self._apply(record.body, path, offset)
            if record.commit_lag:
                self._committed = max(self._committed, self.last_index + 1 - record.commit_lag)
            self.sequence = record.sequence
            offset = record.end
        return offset

    def _apply_first_record(self, number: int, body: Body, path: str) -> None:
        """Apply the first record of segment `number`, which is 2 or higher."""
        # The `Origin` is required only if the earlier segments have been deleted.
        if not isinstance(body, Origin):
            if number == self.oldest:
                raise CorruptLog(path, SEGMENT_HEADER_BYTES, "the oldest segment has no origin record")
            self._apply(body, path, SEGMENT_HEADER_BYTES)
            return
        if number == self.oldest:
            self.hard = body.hard
            self._clear_entries(body.last_index, body.last_term)
        elif (body.last_index, body.hard) != (self.last_index, self.hard):
            raise CorruptLog(
                path,
                SEGMENT_HEADER_BYTES,
                f"{body} does not match the previous segment (last entry {self.last_index}, {self.hard})",
            )
        self.origins[number] = body.last_index

    def _apply(self, body: Body, path: str, offset: int) -> None:
        match body:
            case HardState():
                if body.term < self.hard.term:
                    raise CorruptLog(path, offset, f"term decreases from {self.hard.term} to {body.term}")
                self.hard = body
            case Truncation(from_index):
                self._truncate(from_index, path, offset)
            case Batch(first_index, entries):
                if first_index != self.last_index + 1:
                    raise CorruptLog(
                        path, offset, f"non-consecutive index: entry {first_index} follows entry {self.last_index}"
                    )
                self.entries += entries
            case Reset(index, term):
                self._restart_after(index, term)
            case Origin():
                raise CorruptLog(path, offset, "origin record in the middle of a segment")

    def _truncate(self, from_index: int, path: str, offset: int) -> None:
        if not 1 <= from_index <= self.last_index + 1 or (from_index < self.first_index and self.oldest == 1):
            raise CorruptLog(
                path, offset, f"cannot truncate at entry {from_index}: the log ends at entry {self.last_index}"
            )
        # A leader overwrote these entries, so the cluster continued without them even if they were marked committed.
        self._committed = min(self._committed, from_index - 1)
        # A truncation may refer to entries in deleted segments. That is harmless, because a snapshot replaces them.
        if from_index >= self.first_index:
            del self.entries[from_index - self.first_index :]
        else:  # the truncation reaches into deleted segments, so the preceding term is unknown
            self.entries = []
            self.first_index = from_index
            self.base_term = None

    def _check_log_end(self, data: bytes, path: str, offset: int, salt: int, reason: str, last: bool) -> None:
        """Raise `CorruptLog` unless the invalid data at `offset` is a torn write or the clean end of the segment."""
        missing = self.sequence + 1
        clean = not data[offset:].strip(b"\x00")
        # The sectors of a torn write may reach the disk in any order, so valid records can follow an invalid one. They
        # prove corruption only if one of them shows that the invalid record had already been durable.
        for later in _records_after(data, offset, salt):
            if later.synced_sequence >= missing:
                raise CorruptLog(
                    path, offset, f"{reason}, in data that was already synced according to record {later.sequence}"
                )
        # A segment is fully synced before the next one is created, so only the last can end in a torn write.
        if not last and not clean:
            raise CorruptLog(path, offset, f"{reason}, but a later segment exists")


def last_entry_after(data: bytes, offset: int) -> int:
    """Return the highest entry index in the valid records after the damage at `offset`, or 0."""
    try:
        salt = decode_header(data, "").salt
    except (CorruptLog, NewerFormat):
        return 0
    newest = 0
    for record in _records_after(data, offset, salt):
        match record.body:
            case Batch(first_index, entries):
                newest = max(newest, first_index + len(entries) - 1)
            case Origin(last_index) | Reset(last_index):
                newest = max(newest, last_index)
    return newest


def _record_at(data: bytes, offset: int, salt: int) -> Record | str:
    """Decode the record at `offset`, or return the reason why it is invalid."""
    body_at = offset + RECORD_HEADER_BYTES
    if body_at > len(data):
        return "truncated record header"
    marker, kind_and_lag, length, sequence, synced_sequence, crc = RECORD_HEADER.unpack_from(data, offset)
    if marker != MARKER:
        return "missing record marker"
    if length > RECORD_BODY_BYTES_MAX or body_at + length > len(data):
        return f"truncated record of {length} bytes"
    body = memoryview(data)[body_at : body_at + length]
    if crc != zlib.crc32(body, zlib.crc32(data[offset : offset + CRC_OFFSET], salt)):
        return "checksum does not match"
    kind = kind_and_lag >> KIND_SHIFT
    if kind not in _DECODERS:
        return f"unknown record type {kind}"
    try:
        return Record(
            sequence, synced_sequence, kind_and_lag & COMMIT_LAG_MAX, _DECODERS[kind].decode(body), body_at + length
        )
    except UNDECODABLE as error:
        return f"malformed record: {error}"


def _records_after(data: bytes, offset: int, salt: int) -> Iterator[Record]:
    """Yield the valid records that follow an invalid one at `offset`."""
    at = data.find(MARKER, offset + 1)
    while at >= 0:
        record = _record_at(data, at, salt)
        if isinstance(record, Record):
            yield record
            at = data.find(MARKER, record.end)
        else:
            at = data.find(MARKER, at + 1)
