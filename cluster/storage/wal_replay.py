"""Rebuilds a node's Raft state from the records of its write-ahead log (see `wal`). Performs no I/O.

A torn write is expected, and the log then ends just before it. Any other invalid data is corruption, and raises
`CorruptLog`. A parameter named `path` is used only in error messages.
"""

from cluster.core.errors import CorruptLog, NewerFormat
from cluster.core.raft.messages import Entry, HardState, Snapshot
from cluster.storage.wal import (
    SEGMENT_HEADER_BYTES,
    Body,
    Entries,
    Origin,
    Reset,
    Truncation,
    decode_header,
    decode_record,
    iter_records_after,
)


class Replay:
    """Rebuilds a node's durable state from its segments, oldest first.

    `entries[i]` has the Raft index `first_index + i`.
    """

    def __init__(self) -> None:
        self.hard = HardState()
        self.first_index = 1
        self.base_term: int | None = 0  # term of the entry before the first; None if its segment was deleted
        self.entries: list[Entry] = []
        self.sequence = 0
        self.salt = 0
        self.oldest_segment = self.newest_segment = 0  # their numbers
        self.origins: dict[int, int] = {}  # segment -> last index before it, for segments with an origin record
        self._committed = 0

    @property
    def last_index(self) -> int:
        return self.first_index + len(self.entries) - 1

    @property
    def committed(self) -> tuple[int, int]:
        """The index and term of the newest entry that the log records as committed, or (0, 0)."""
        index = self._committed
        if index == self.first_index - 1:
            return (index, self.base_term) if self.base_term else (0, 0)
        return (index, self.entries[index - self.first_index].term) if index >= self.first_index else (0, 0)

    def _matches_entry(self, index: int, term: int) -> bool:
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
        if not self._matches_entry(snapshot.index, snapshot.term):
            self._reset_to_snapshot(snapshot.index, snapshot.term)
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

    def _reset_to_snapshot(self, index: int, term: int) -> None:
        """Discard all entries in favour of a snapshot, and move the commit index to the snapshot's last entry."""
        self._clear_entries(index, term)
        self._committed = index

    def apply_segment(self, data: bytes, path: str, *, last: bool) -> int:
        """Apply the records of one segment, and return the offset after its last valid record.

        `last` is true for the newest segment, the only one that may end in a torn write.
        """
        header = decode_header(data, path)
        if self.newest_segment and header.number != self.newest_segment + 1:
            raise CorruptLog(
                path, 0, f"non-consecutive segments: segment {header.number} follows segment {self.newest_segment}"
            )
        if not self.newest_segment:
            self.oldest_segment = header.number
            if header.number > 1:  # earlier segments were compacted away
                self.sequence = header.first_sequence - 1
        if header.first_sequence != self.sequence + 1:
            raise CorruptLog(
                path, 0, f"the segment starts at record {header.first_sequence}, expected {self.sequence + 1}"
            )
        if self.newest_segment and header.salt != self.salt:
            raise CorruptLog(path, 0, "the segment belongs to another log")
        self.newest_segment = header.number
        self.salt = header.salt
        offset = SEGMENT_HEADER_BYTES
        while offset < len(data):
            record = decode_record(data, offset, header.salt)
            if isinstance(record, str):
                self._check_log_end(data, path, offset, header.salt, record, last)
                break
            if record.sequence != self.sequence + 1:
                raise CorruptLog(path, offset, f"found record {record.sequence}, expected {self.sequence + 1}")
            if offset == SEGMENT_HEADER_BYTES and header.number > 1:
                self._apply_first_record(header.number, record.body, path)
            else:
                self._apply(record.body, path, offset)
            if record.commit_distance:
                self._committed = max(self._committed, self.last_index + 1 - record.commit_distance)
            self.sequence = record.sequence
            offset = record.end
        return offset

    def _apply_first_record(self, number: int, body: Body, path: str) -> None:
        """Apply the first record of segment `number`. Not used for segment 1.

        The record is normally an `Origin`, which summarizes the earlier segments.
        """
        # The `Origin` is required only if the earlier segments have been deleted.
        if not isinstance(body, Origin):
            if number == self.oldest_segment:
                raise CorruptLog(path, SEGMENT_HEADER_BYTES, "the oldest segment has no origin record")
            self._apply(body, path, SEGMENT_HEADER_BYTES)
            return
        if number == self.oldest_segment:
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
            case Entries(first_index, entries):
                if first_index != self.last_index + 1:
                    raise CorruptLog(
                        path, offset, f"non-consecutive index: entry {first_index} follows entry {self.last_index}"
                    )
                self.entries += entries
            case Reset(index, term):
                self._reset_to_snapshot(index, term)
            case Origin():
                raise CorruptLog(path, offset, "origin record in the middle of a segment")

    def _truncate(self, from_index: int, path: str, offset: int) -> None:
        if not 1 <= from_index <= self.last_index + 1 or (from_index < self.first_index and self.oldest_segment == 1):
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
        for later in iter_records_after(data, offset, salt):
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
    except CorruptLog, NewerFormat:
        return 0
    newest = 0
    for record in iter_records_after(data, offset, salt):
        match record.body:
            case Entries(first_index, entries):
                newest = max(newest, first_index + len(entries) - 1)
            case Origin(last_index) | Reset(last_index):
                newest = max(newest, last_index)
    return newest
