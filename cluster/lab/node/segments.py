"""Manages the files of one write-ahead log: recovery, appends, segment rollover and compaction. All calls block.

A `Persist` is one write request from Raft.

Invariants:
- A damaged log is rejected, with a hint on how to use its readable part.
- A torn write is durably zeroed before anything is appended, so a stale record never follows a new one.
- A snapshot is durable before any record that depends on it. The files that it replaces are deleted last.
- The directory is locked while the log is open.
"""

import fcntl
import os
import secrets
from collections.abc import Callable, Sequence
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Final

import msgspec

from cluster.core.errors import CorruptLog
from cluster.core.raft.ready import Persist
from cluster.lab.node.errors import StorageFailed
from cluster.lab.node.recovered_state import RecoveredState
from cluster.lab.node.segment_tail import SegmentTail
from cluster.storage import segment_files, snapshot_files, wal, wal_replay
from cluster.storage.wal_writer import WalWriter

# Upper bounds on encoding overhead: per `Persist` (headers, hard state, truncation) and per entry (term, kind, length).
_RECORD_OVERHEAD_BYTES: Final = 256
_ENTRY_OVERHEAD_BYTES: Final = 24
_get_data = attrgetter("data")
# `faultline live --data` and `faultline recover` are the commands that open a user's log. Both accept `--damaged`.
_DAMAGED_OPTION_HINT: Final = "use --damaged to continue with the readable part of the log"


class SegmentedLog:
    """An open write-ahead log. `recovered` is the state that it held when it was opened."""

    def __init__(self, directory: Path) -> None:
        """Lock the directory, replay the log and discard a torn write.

        Raises `CorruptLog` if the log is damaged, and `StorageFailed` if the directory is locked or unusable.
        """
        self._directory = directory
        _finish_interrupted_repair(directory)
        self._directory_fd = lock_directory(directory)
        self._tail: SegmentTail
        self._header: wal.SegmentHeader  # of the tail
        try:
            os.fsync(self._directory_fd)  # the previous process may have crashed between a rename and its sync
            replay, segments, snapshot = segment_files.read(directory)
            last_term = replay.entries[-1].term if replay.entries else replay.base_term or 0
            origin = wal.Origin(replay.last_index, last_term, replay.hard)
            needs_reset = replay.reconcile(snapshot, str(directory))  # may raise, so it runs before any file is changed
            torn_bytes = self._open_newest_segment(replay, segments, origin)
            self._last_index_before_segment = dict(replay.origins)  # segment -> the last index before it
            self._oldest_segment = replay.oldest_segment or 1
            if needs_reset and snapshot is not None:
                self._write_and_sync(lambda: self._writer.encode_reset(snapshot.index, snapshot.term))
        except CorruptLog as error:
            os.close(self._directory_fd)
            raise CorruptLog(error.path, error.offset, f"{error.reason}; {_DAMAGED_OPTION_HINT}") from error
        except OSError as error:
            os.close(self._directory_fd)
            raise StorageFailed(f"{error.filename or directory}: {error.strerror}") from error
        except BaseException:
            os.close(self._directory_fd)
            raise
        base = replay.first_index - 1, replay.base_term or 0
        self.recovered = RecoveredState(replay.hard, replay.entries, torn_bytes, snapshot, base, replay.committed)

    def append(self, persists: Sequence[Persist]) -> None:
        """Write `persists` durably and in order. Unless they contain a snapshot, this takes a single write.

        Raises `OSError`; the log is then unusable.
        """
        begin = 0
        last_with_snapshot = None
        for position, persist in enumerate(persists):
            if persist.snapshot is not None:
                # Write the hard state first, so that a snapshot's term never exceeds the persisted term.
                hard_state_only = msgspec.structs.replace(
                    persist, truncate_from=None, entries=(), is_leader_snapshot=False, commit=0
                )
                self._write([*persists[begin:position], hard_state_only])
                snapshot_files.save(self._directory, self._directory_fd, persist.snapshot)
                begin = position
                last_with_snapshot = persist
        self._write(persists[begin:])
        if last_with_snapshot is not None and last_with_snapshot.snapshot is not None:
            snapshot_files.delete_older(self._directory, last_with_snapshot.snapshot.index)
            self._delete_old_segments(last_with_snapshot.keep_from)

    def _write(self, persists: Sequence[Persist]) -> None:
        encode = self._writer.encode_persist
        if len(persists) == 1:
            self._write_and_sync(partial(encode, persists[0]))
        else:
            self._write_and_sync(lambda: b"".join([encode(persist) for persist in persists]))

    def _write_and_sync(self, encode: Callable[[], bytes]) -> None:
        """Write and sync the records that `encode` returns, in a new segment if the current one has no room."""
        writer = self._writer
        tail = self._tail
        sequence = writer.sequence
        origin = writer.origin
        data = encode()
        if not data:
            return
        if (tail.offset == wal.SEGMENT_HEADER_BYTES and tail.number > 1) or tail.offset + len(data) > tail.size:
            writer.rewind(sequence, origin)
            data = writer.encode_origin() + encode()
        if tail.offset + len(data) > tail.size:
            finished = self._header
            self._tail = self._create_segment(tail.number + 1, sequence + 1, len(data))
            tail.close()
            segment_files.mark_has_next_segment(segment_files.segment_path(self._directory, tail.number), finished)
        self._last_index_before_segment.setdefault(self._tail.number, origin.last_index)
        self._tail.append(data)
        writer.mark_synced()

    def _delete_old_segments(self, keep_from: int) -> None:
        """Delete the segments that end before the log index `keep_from`."""
        # Delete the oldest first and sync after each deletion, so that a crash leaves no gap in the log.
        while self._last_index_before_segment.get(self._oldest_segment + 1, keep_from) < keep_from:
            segment_files.segment_path(self._directory, self._oldest_segment).unlink()
            os.fsync(self._directory_fd)
            self._last_index_before_segment.pop(self._oldest_segment, None)
            self._oldest_segment += 1

    def fits_current_segment(self, persists: Sequence[Persist]) -> bool:
        """Return whether `persists` can be written without a new segment or a snapshot, both of which are slow."""
        free_bytes = self._tail.size - self._tail.offset
        for persist in persists:
            if persist.snapshot is not None:
                return False
            entries = persist.entries
            free_bytes -= (
                _RECORD_OVERHEAD_BYTES + sum(map(len, map(_get_data, entries))) + _ENTRY_OVERHEAD_BYTES * len(entries)
            )
        return free_bytes >= 0

    def record_commit(self, commit: int) -> None:
        """Write the commit index at shutdown. Raises `OSError`.

        Do nothing if the index has not advanced since startup, or if the current segment has no room for the record.
        """
        origin = self._writer.origin
        commit_only = [Persist(0, origin.hard, None, origin.last_index + 1, (), commit=commit)]
        if self.recovered.committed[0] < commit <= origin.last_index and self.fits_current_segment(commit_only):
            self._write(commit_only)

    def close(self) -> None:
        """Close the files and release the lock."""
        self._tail.close()
        os.close(self._directory_fd)

    def _open_newest_segment(
        self, replay: wal_replay.Replay, segments: Sequence[segment_files.Segment], origin: wal.Origin
    ) -> int:
        """Open the newest segment, or create the first. Return the size of the torn write that was zeroed."""
        if not segments:
            self._writer = WalWriter(salt=secrets.randbits(32))
            self._tail = self._create_segment(1, 1, 0)
            return 0
        self._writer = WalWriter(replay.salt, replay.sequence, origin)
        segment_files.repair_next_segment_flags(segments)
        newest = segments[-1]
        if newest.torn_bytes:
            segment_files.overwrite(newest.path, bytes(newest.torn_bytes), newest.valid_bytes)
        self._header = newest.header
        self._tail = SegmentTail(newest.path, replay.newest_segment, newest.size, newest.valid_bytes)
        return newest.torn_bytes

    def _create_segment(self, number: int, first_sequence: int, min_free_bytes: int) -> SegmentTail:
        """Durably create a segment with room for `min_free_bytes`. All earlier records must be durable."""
        header = wal.SegmentHeader(number, first_sequence, self._writer.salt)
        path, self._header = segment_files.create(self._directory, self._directory_fd, header, min_free_bytes)
        return SegmentTail(path, number, self._header.length, wal.SEGMENT_HEADER_BYTES)


def has_log(directory: Path) -> bool:
    """Return whether a node started in `directory` would find an existing log."""
    return bool(segment_files.list_segments(directory)) or bool(
        segment_files.list_segments(repaired_log_path(directory))
    )


def repaired_log_path(directory: Path) -> Path:
    """Return where `log_repair` puts a repaired log before it replaces the damaged one."""
    return directory.with_name(f"{directory.name}.mended")


def _finish_interrupted_repair(directory: Path) -> None:
    """Move a repaired log into place if the repair was interrupted after the damaged log was moved away."""
    repaired = repaired_log_path(directory)
    if repaired.exists() and not directory.exists():
        try:
            repaired.rename(directory)
        except OSError as error:
            raise StorageFailed(f"{directory}: {error.strerror}") from error


def lock_directory(directory: Path) -> int:
    """Create and lock `directory`, and return the lock's descriptor. Raise `StorageFailed` if either step fails."""
    try:
        directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        fd = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    except OSError as error:
        raise StorageFailed(f"{directory}: {error.strerror}") from error
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(fd)
        reason = "the log is locked by another process" if isinstance(error, BlockingIOError) else error.strerror
        raise StorageFailed(f"{directory}: {reason}") from error
    return fd
