"""Reads and creates the segments of a write-ahead log, such as `wal-00000001.log`.

A segment is created at its full length and filled with zeros, because a synced write into existing blocks needs no
metadata update. Records then overwrite the zeros. `cluster.storage.wal` defines their format.

A crash may leave the last write incomplete, and that write is discarded. Other damage, such as a shortened or missing
segment, raises `CorruptLog`. A file from a later release raises `NewerFormat`, and an I/O failure raises `OSError`. All
calls block.
"""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import msgspec

from cluster.core.errors import CorruptLog
from cluster.core.raft.messages import Snapshot
from cluster.runtime.platform.files import sync_to_device
from cluster.storage import snapshot_files, wal, wal_replay
from cluster.text.input_files import read_file
from cluster.text.input_limits import NODE_FILE_BYTES_MAX

# The first segment is small, so that fifty nodes can start quickly. Each later one is four times as large as the
# previous one, up to `SEGMENT_BYTES_MAX`.
SEGMENT_BYTES_FIRST: Final = 256 * 1024
SEGMENT_BYTES_MAX: Final = 8 * 1024 * 1024
_NAME: Final = "wal-{:08d}.log"
_PATTERN: Final = "wal-*.log"


class Segment(msgspec.Struct, frozen=True):
    """A segment that has been read.

    Attributes:
        size: The length of the file.
        valid_bytes: The length of the header and the valid records.
        torn_bytes: The length of the incomplete write that follows them, if any.
    """

    path: Path
    header: wal.SegmentHeader
    size: int
    valid_bytes: int
    torn_bytes: int


def segment_path(directory: Path, number: int) -> Path:
    return directory / _NAME.format(number)


def list_segments(directory: Path) -> list[Path]:
    """Return the paths of a log's segments, oldest first."""
    return sorted(directory.glob(_PATTERN))


def read(directory: Path) -> tuple[wal_replay.Replay, list[Segment], Snapshot | None]:
    """Replay a log without changing any file. Return the replayed state, the segments and the newest snapshot.

    The caller must check that the state and the snapshot are consistent (see `wal_replay.Replay.reconcile`).
    """
    snapshot = snapshot_files.read_newest(directory)
    paths = list_segments(directory)
    if snapshot is not None and not paths:
        raise missing_log_error(directory, snapshot)
    replay = wal_replay.Replay()
    return replay, [read_segment(replay, path, last=path == paths[-1]) for path in paths], snapshot


def missing_log_error(directory: Path, snapshot: Snapshot) -> CorruptLog:
    """Build the error for a snapshot without segments. A log always has a segment before its first snapshot."""
    return CorruptLog(
        str(snapshot_files.snapshot_path(directory, snapshot.index)), 0, "this snapshot has no log segments"
    )


def read_segment(replay: wal_replay.Replay, path: Path, *, last: bool) -> Segment:
    """Apply the next segment to `replay`. On `CorruptLog`, `replay` holds the records before the damage."""
    data = read_file(path, NODE_FILE_BYTES_MAX)
    header = wal.decode_header(data, str(path))
    if path.name != _NAME.format(header.number):
        raise CorruptLog(
            str(path), 0, f"the header has segment number {header.number}, which does not match the file name"
        )
    written = replay.apply_segment(data, str(path), last=last)
    # Earlier releases did not store the length. For their segments, the planned length is the minimum.
    expected_length = header.length or _planned_length(header.number)
    if len(data) < expected_length or (header.length and len(data) > expected_length):
        raise CorruptLog(
            str(path), min(len(data), expected_length), f"the file has {len(data)} bytes, expected {expected_length}"
        )
    if last and header.has_next_segment:
        raise CorruptLog(str(path), len(data), "the log continues in another segment file, which is missing")
    return Segment(path, header, len(data), written, len(data[written:].rstrip(b"\x00")))


def _planned_length(number: int) -> int:
    """Return the normal length of segment `number`. A segment is longer if its first write needs more space."""
    return min(SEGMENT_BYTES_MAX, SEGMENT_BYTES_FIRST << 2 * min(number - 1, 9))


def create(
    directory: Path, directory_fd: int, header: wal.SegmentHeader, min_free_bytes: int
) -> tuple[Path, wal.SegmentHeader]:
    """Durably create a segment with room for `min_free_bytes`. Return its path and final header. Raises `OSError`."""
    units = -(-(min_free_bytes + wal.SEGMENT_HEADER_BYTES) // wal.LENGTH_UNIT_BYTES)
    header = msgspec.structs.replace(header, length=max(_planned_length(header.number), units * wal.LENGTH_UNIT_BYTES))
    path = segment_path(directory, header.number)
    # The file is renamed only when it is complete and synced, so a crash cannot leave a short segment.
    temporary_path = path.with_suffix(".new")
    head = header.encode()
    fd = os.open(temporary_path, os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    try:
        write_at(fd, head + bytes(header.length - len(head)), 0)
        os.fsync(fd)
    finally:
        os.close(fd)
    temporary_path.rename(path)
    os.fsync(directory_fd)
    return path, header


def mark_has_next_segment(path: Path, header: wal.SegmentHeader) -> None:
    """Durably set `has_next_segment` in a segment's header, so that the loss of the next segment can be detected.

    Call this after creating the next segment, and before writing any record to that segment.
    """
    # The header fits in one sector, so the write is atomic.
    overwrite(path, msgspec.structs.replace(header, has_next_segment=True).encode(), 0)


def repair_next_segment_flags(segments: Sequence[Segment]) -> None:
    """Set `has_next_segment` on all segments but the last. A crash or an earlier release may have left it unset."""
    for segment in segments[:-1]:
        if not segment.header.has_next_segment:
            mark_has_next_segment(segment.path, segment.header)


def overwrite(path: Path, data: bytes, offset: int) -> None:
    """Write `data` at `offset` and sync it. Raises `OSError`."""
    fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    try:
        write_at(fd, data, offset)
        sync_data(fd)
    finally:
        os.close(fd)


def write_at(fd: int, data: bytes, offset: int) -> None:
    """Write all of `data` at `offset`, continuing after partial writes. Raises `OSError`."""
    view = memoryview(data)
    while view:
        written = os.pwrite(fd, view, offset)
        offset += written
        view = view[written:]


def sync_data(fd: int) -> None:
    """Block until the file's data is on the device."""
    sync_to_device(fd)
