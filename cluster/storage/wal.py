"""Defines the format of a node's write-ahead log, and decodes it. Performs no I/O.

A follower that accepts entries from a new leader writes one record with its new hard state, and then one record with
the entries.

Records are numbered from 1 without gaps. A segment consists of a header, records and then zeros. A record consists of a
header and a msgpack body.

`wal_writer` encodes records, and `wal_replay` rebuilds the state from them.
"""

import struct
import zlib
from collections.abc import Iterator
from enum import IntEnum
from typing import Final

import msgspec

from cluster.core.errors import UNDECODABLE, CorruptLog, NewerFormat
from cluster.core.raft.messages import Entry, HardState

WAL_VERSION: Final = 2
MAGIC: Final = b"FAULTWAL"  # starts each segment
MARKER: Final = b"\xf1\xa7\xc3\x0e"  # starts each record
# Entries are split into records of about this size, which limits the loss from one bad CRC and the reader's memory.
RECORD_BODY_BYTES_TARGET: Final = 1024 * 1024
RECORD_BODY_BYTES_MAX: Final = 4 * 1024 * 1024

# The big-endian fields of a segment header (see `SegmentHeader`), with their sizes in bytes:
# magic 8 | version 2 | flag and length 2 | segment number 8 | first sequence 8 | salt 4 | CRC-32 4
_SEGMENT_HEADER = struct.Struct(">8sHHQQII")
# In "flag and length", the top bit is `has_next_segment`, and the other bits are the file size divided by
# `LENGTH_UNIT_BYTES`. Earlier releases write zero in this field, and ignore it when reading.
LENGTH_UNIT_BYTES: Final = 64 * 1024
_NEXT_SEGMENT_BIT: Final = 1 << 15
# The big-endian fields of a record header (see `Record`), with their sizes in bytes:
# marker 4 | kind 1 | commit distance 3 | body length 4 | sequence 8 | synced sequence 8 | CRC-32 4
# The kind and the commit distance are packed into one integer.
RECORD_HEADER: Final = struct.Struct(">4sIIQQI")
KIND_SHIFT: Final = 24
COMMIT_DISTANCE_MAX: Final = (1 << KIND_SHIFT) - 1
CRC: Final = struct.Struct(">I")
SEGMENT_HEADER_BYTES: Final = _SEGMENT_HEADER.size
RECORD_HEADER_BYTES: Final = RECORD_HEADER.size
CRC_OFFSET = RECORD_HEADER_BYTES - CRC.size


class Kind(IntEnum):
    """The kind of a record, named after the class of its body."""

    HARD_STATE = 1
    ENTRIES = 2
    TRUNCATION = 3
    ORIGIN = 4
    RESET = 5


class Entries(msgspec.Struct, frozen=True, array_like=True):
    """A record body that appends consecutive entries, starting at `first_index`."""

    first_index: int
    entries: tuple[Entry, ...]


class Truncation(msgspec.Struct, frozen=True, array_like=True):
    """A record body that removes the entries from `from_index` on."""

    from_index: int


class Origin(msgspec.Struct, frozen=True, array_like=True):
    """The body of the first record in a segment, from segment 2 on. It summarizes the earlier segments.

    It holds the index and term of their last entry, and the hard state. A replay can thus start at this segment, and
    the earlier ones can be deleted once a snapshot covers their entries.
    """

    last_index: int
    last_term: int
    hard: HardState


class Reset(msgspec.Struct, frozen=True, array_like=True):
    """A record body that discards all entries. The log continues after a snapshot that ends at `index` and `term`."""

    index: int
    term: int


Body = HardState | Entries | Truncation | Origin | Reset
KIND_BY_BODY_TYPE: dict[type, Kind] = {
    HardState: Kind.HARD_STATE,
    Entries: Kind.ENTRIES,
    Truncation: Kind.TRUNCATION,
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
        commit_distance: One more than the number of uncommitted entries in the log after this record is applied. So 1
            means that every entry is committed. 0 means unknown, and is what earlier releases write.
        end: The offset just after the record in its segment.
    """

    sequence: int
    synced_sequence: int
    commit_distance: int
    body: Body
    end: int


class SegmentHeader(msgspec.Struct, frozen=True):
    """The header of a segment.

    Attributes:
        number: The segment's position in the log, from 1.
        first_sequence: The number of its first record.
        salt: A number chosen per log. It seeds each record's CRC, so that client data cannot be mistaken for a record.
        length: The size of the file including the zeros, or 0 if unknown.
        has_next_segment: True if a later segment is known to have been created.
    """

    number: int
    first_sequence: int
    salt: int
    length: int = 0
    has_next_segment: bool = False

    def encode(self) -> bytes:
        units, rest = divmod(self.length, LENGTH_UNIT_BYTES)
        assert not rest, f"a segment of {self.length} bytes"
        flag_and_length = (units if units < _NEXT_SEGMENT_BIT else 0) | (
            _NEXT_SEGMENT_BIT if self.has_next_segment else 0
        )
        head = _SEGMENT_HEADER.pack(
            MAGIC, WAL_VERSION, flag_and_length, self.number, self.first_sequence, self.salt, 0
        )[: -CRC.size]
        return head + CRC.pack(zlib.crc32(head))


def decode_header(data: bytes, path: str) -> SegmentHeader:
    """Decode a segment header. `path` is for error messages.

    Raise `NewerFormat` if it comes from a later release. Raise `CorruptLog` if it is invalid, because a crash never
    leaves a header incomplete.
    """
    if len(data) < SEGMENT_HEADER_BYTES:
        raise CorruptLog(path, 0, "truncated segment header")
    magic, version, flag_and_length, number, first_sequence, salt, crc = _SEGMENT_HEADER.unpack_from(data)
    if magic != MAGIC or crc != zlib.crc32(data[: SEGMENT_HEADER_BYTES - CRC.size]):
        raise CorruptLog(path, 0, "invalid segment header")
    if version > WAL_VERSION:
        raise NewerFormat(path, "log", version, WAL_VERSION)
    if version != WAL_VERSION:
        raise CorruptLog(path, 0, f"unsupported segment version {version}, expected {WAL_VERSION}")
    return SegmentHeader(
        number,
        first_sequence,
        salt,
        flag_and_length % _NEXT_SEGMENT_BIT * LENGTH_UNIT_BYTES,
        flag_and_length >= _NEXT_SEGMENT_BIT,
    )


def decode_record(data: bytes, offset: int, salt: int) -> Record | str:
    """Decode the record at `offset`, or return the reason why it is invalid."""
    body_at = offset + RECORD_HEADER_BYTES
    if body_at > len(data):
        return "truncated record header"
    marker, kind_and_commit, length, sequence, synced_sequence, crc = RECORD_HEADER.unpack_from(data, offset)
    if marker != MARKER:
        return "missing record marker"
    if length > RECORD_BODY_BYTES_MAX or body_at + length > len(data):
        return f"truncated record of {length} bytes"
    body = memoryview(data)[body_at : body_at + length]
    if crc != zlib.crc32(body, zlib.crc32(data[offset : offset + CRC_OFFSET], salt)):
        return "checksum does not match"
    kind = kind_and_commit >> KIND_SHIFT
    if kind not in _DECODERS:
        return f"unknown record type {kind}"
    try:
        return Record(
            sequence,
            synced_sequence,
            kind_and_commit & COMMIT_DISTANCE_MAX,
            _DECODERS[kind].decode(body),
            body_at + length,
        )
    except UNDECODABLE as error:
        return f"malformed record: {error}"


def iter_records_after(data: bytes, offset: int, salt: int) -> Iterator[Record]:
    """Yield the valid records that follow an invalid one at `offset`."""
    at = data.find(MARKER, offset + 1)
    while at >= 0:
        record = decode_record(data, at, salt)
        if isinstance(record, Record):
            yield record
            at = data.find(MARKER, record.end)
        else:
            at = data.find(MARKER, at + 1)
