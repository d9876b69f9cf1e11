"""Encodes Raft's write requests (`Persist`) as write-ahead log records. `cluster.storage.wal` describes the format.

Every segment after the first starts with an `Origin` record, which summarizes the earlier segments: it holds the hard
state, and the index and term of the last entry.
"""

import zlib
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Final

import msgspec

from cluster.core.raft.messages import Entry, HardState
from cluster.core.raft.ready import Persist
from cluster.storage.wal import (
    COMMIT_DISTANCE_MAX,
    CRC,
    CRC_OFFSET,
    KIND_BY_BODY_TYPE,
    KIND_SHIFT,
    MARKER,
    RECORD_BODY_BYTES_MAX,
    RECORD_BODY_BYTES_TARGET,
    RECORD_HEADER,
    Body,
    Entries,
    Origin,
    Reset,
    Truncation,
)

_encode: Final = msgspec.msgpack.Encoder().encode
_get_data: Final = attrgetter("data")
_EMPTY: Final = Origin(0, 0, HardState())


class WalWriter:
    """Encodes the records of one log. The caller writes the returned bytes to disk.

    Attributes:
        salt: The log's seed for the CRC of each record.
        sequence: The sequence number of the last encoded record.
        origin: The summary of all records encoded so far, with which the next segment would start.
    """

    def __init__(self, salt: int, sequence: int = 0, origin: Origin = _EMPTY) -> None:
        # All segments of a log share one salt, because a batch is encoded before its segment is chosen.
        self.salt = salt
        self.sequence = sequence
        self.origin = origin  # the first record of the next segment
        self._synced = sequence

    def encode_persist(self, persist: Persist) -> bytes:
        """Encode the records of one `Persist`, hard state first."""
        self._update_origin(persist)
        commit_distance = self.origin.last_index + 1 - persist.commit
        if not (persist.commit and 0 < commit_distance <= COMMIT_DISTANCE_MAX):
            commit_distance = 0
        entries = persist.entries
        plain = persist.hard_state is None and persist.truncate_from is None and not persist.is_leader_snapshot
        if (
            plain and entries and _data_bytes(entries) <= RECORD_BODY_BYTES_TARGET
        ):  # by far the most frequent: one record
            return self._encode_record(Entries(persist.first_index, entries), commit_distance)
        bodies = list(_record_bodies(persist))
        last = len(bodies) - 1  # `commit_distance` is relative to the final log end, so only the last record carries it
        return b"".join(
            [
                self._encode_record(body, commit_distance if position == last else 0)
                for position, body in enumerate(bodies)
            ]
        )

    def encode_reset(self, index: int, term: int) -> bytes:
        """Encode the record that discards all entries. The log continues after a snapshot at `index` and `term`."""
        data = self._encode_record(Reset(index, term))
        self.origin = Origin(index, term, self.origin.hard)
        return data

    def encode_origin(self) -> bytes:
        """Encode the `Origin` record that starts every segment after the first."""
        return self._encode_record(self.origin)

    def mark_synced(self) -> None:
        """Mark all records encoded so far as durable. Later records store the last durable sequence number."""
        self._synced = self.sequence

    def rewind(self, sequence: int, origin: Origin) -> None:
        """Restore an earlier `sequence` and `origin`, because the records encoded since then were not written."""
        self.sequence = sequence
        self.origin = origin

    def _update_origin(self, persist: Persist) -> None:
        index = self.origin.last_index
        term = self.origin.last_term
        hard = persist.hard_state or self.origin.hard
        if persist.is_leader_snapshot and persist.snapshot is not None:
            index = persist.snapshot.index
            term = persist.snapshot.term
        if persist.entries:
            index = persist.first_index + len(persist.entries) - 1
            term = persist.entries[-1].term
        self.origin = Origin(index, term, hard)

    def _encode_record(self, body: Body, commit_distance: int = 0) -> bytes:
        """Encode the next record. `commit_distance` is `last log index + 1 - commit index`, or 0 if that is unknown."""
        data = _encode(body)
        assert len(data) <= RECORD_BODY_BYTES_MAX, f"a record of {len(data)} bytes could not be read back"
        self.sequence += 1
        kind = KIND_BY_BODY_TYPE[type(body)] << KIND_SHIFT
        head = RECORD_HEADER.pack(MARKER, kind | commit_distance, len(data), self.sequence, self._synced, 0)[
            :CRC_OFFSET
        ]
        return b"".join((head, zlib.crc32(data, zlib.crc32(head, self.salt)).to_bytes(CRC.size, "big"), data))


def _data_bytes(entries: Sequence[Entry]) -> int:
    return sum(map(len, map(_get_data, entries)))


def _record_bodies(persist: Persist) -> Iterator[Body]:
    # The hard state comes first, so the log never holds entries from a term higher than the stored term. A crash in
    # between leaves a newer term with an older log, which is safe in Raft.
    if persist.hard_state is not None:
        yield persist.hard_state
    if persist.is_leader_snapshot and persist.snapshot is not None:
        yield Reset(persist.snapshot.index, persist.snapshot.term)
    if persist.truncate_from is not None:
        yield Truncation(persist.truncate_from)
    first = 0
    size = 0
    for position, entry in enumerate(persist.entries):
        if size and size + len(entry.data) > RECORD_BODY_BYTES_TARGET:
            yield Entries(persist.first_index + first, persist.entries[first:position])
            first = position
            size = 0
        size += len(entry.data)
    if persist.entries:
        yield Entries(persist.first_index + first, persist.entries[first:])
