"""The files of one write-ahead log and its snapshots: recovery, appending, rolling over, clearing away. Blocking.

Law 1: a log that is not whole is refused, with the way to have the rest of it nevertheless.
Law 2: what lies behind the end of the log is zeroed, durably, before the log goes on: no stale record may ever follow a
       new one.
Law 3: a snapshot is durable before anything that rests on it, and what it makes needless goes last.
Law 4: one process at a time: the directory is locked for as long as this one lives.
"""

from __future__ import annotations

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
from cluster.node.failures import StorageFailed
from cluster.node.recovered import Recovered
from cluster.node.tail import Tail
from cluster.storage import segment_files, snapshot_files, wal
from cluster.storage.wal_writer import WalWriter

# What a `Persist` and an entry take at most besides the entry's data: headers, hard state, truncation; term, kind, length.
_RECORD_ROOM: Final = 256
_ENTRY_ROOM: Final = 24
_data = attrgetter("data")
# An option of whatever opens a log for a person: `live --data` and `recover`.
_DAMAGED_OPTION_HINT: Final = "use --damaged to continue with the readable part of the log"


class Segments:
    """An open log, ready to go on."""

    def __init__(self, directory: Path) -> None:
        """Lock the directory, read all of it, mend its end. Raises `CorruptLog` or `StorageFailed`."""
        self._directory = directory
        _finish_interrupted_repair(directory)
        self._directory_fd = lock(directory)
        self._tail: Tail
        self._header: wal.SegmentHeader  # of the tail
        try:
            os.fsync(self._directory_fd)  # names, too: a former life can have died between a rename and this
            replay, held, snapshot = segment_files.read(directory)
            last_term = replay.entries[-1].term if replay.entries else replay.base_term or 0
            origin = wal.Origin(replay.last_index, last_term, replay.hard)
            begins_anew = replay.meet(snapshot, str(directory))  # before anything is changed: it may refuse
            cut_bytes = self._open_newest_segment(replay, held, origin)
            self._last_index_before_segment = dict(replay.origins)  # segment -> the last index before it
            self._oldest_segment = replay.oldest or 1
            if begins_anew and snapshot is not None:
                self._write_and_sync(lambda: self._writer.reset(snapshot.index, snapshot.term))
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
        self.recovered = Recovered(replay.hard, replay.entries, cut_bytes, snapshot, base, replay.committed)

    def append(self, persists: Sequence[Persist]) -> None:
        """Make these durable, in order; without a snapshot among them that is one write.

        Raises `OSError`; the log is then unusable.
        """
        begin = 0
        last = None
        for at, persist in enumerate(persists):
            if persist.snapshot is not None:
                # The term first: no snapshot may be of a term that the node has not heard of.
                term = msgspec.structs.replace(persist, truncate_from=None, entries=(), installed=False, commit=0)
                self._write([*persists[begin:at], term])
                snapshot_files.save(self._directory, self._directory_fd, persist.snapshot)
                begin = at
                last = persist
        self._write(persists[begin:])
        if last is not None and last.snapshot is not None:
            snapshot_files.forget_older(self._directory, last.snapshot.index)
            self._forget_segments(last.keep_from)

    def _write(self, persists: Sequence[Persist]) -> None:
        encode = self._writer.records
        if len(persists) == 1:
            self._write_and_sync(partial(encode, persists[0]))
        else:
            self._write_and_sync(lambda: b"".join([encode(persist) for persist in persists]))

    def _write_and_sync(self, encode: Callable[[], bytes]) -> None:
        """Write and sync what `encode` makes of the writer, in a new segment if this one has no room for it."""
        writer = self._writer
        tail = self._tail
        sequence = writer.sequence
        origin = writer.origin
        data = encode()
        if not data:
            return
        if (tail.offset == wal.SEGMENT_HEADER_BYTES and tail.number > 1) or tail.offset + len(data) > tail.size:
            writer.rewind(sequence, origin)
            data = writer.opening() + encode()
        if tail.offset + len(data) > tail.size:
            finished = self._header
            self._tail = self._create_segment(tail.number + 1, sequence + 1, len(data))
            tail.close()
            segment_files.mark_followed(segment_files.path_of(self._directory, tail.number), finished)
        self._last_index_before_segment.setdefault(self._tail.number, origin.last_index)
        self._tail.append(data)
        writer.all_synced()

    def _forget_segments(self, keep_from: int) -> None:
        """Oldest first, each durably before the next, so that what is left never has a gap."""
        while self._last_index_before_segment.get(self._oldest_segment + 1, keep_from) < keep_from:
            segment_files.path_of(self._directory, self._oldest_segment).unlink()
            os.fsync(self._directory_fd)
            self._last_index_before_segment.pop(self._oldest_segment, None)
            self._oldest_segment += 1

    def fits(self, persists: Sequence[Persist]) -> bool:
        """Whether the open segment surely has room for these: a new one, or a snapshot, is long in the making."""
        room = self._tail.size - self._tail.offset
        for persist in persists:
            if persist.snapshot is not None:
                return False
            entries = persist.entries
            room -= _RECORD_ROOM + sum(map(len, map(_data, entries))) + _ENTRY_ROOM * len(entries)
        return room >= 0

    def record_commit(self, commit: int) -> None:
        """Nothing more comes, and entries up to `commit` are known to be committed: the log says so if it did not. Raises `OSError`."""
        origin = self._writer.origin
        last_words = [Persist(0, origin.hard, None, origin.last_index + 1, (), commit=commit)]
        if self.recovered.committed[0] < commit <= origin.last_index and self.fits(last_words):
            self._write(last_words)

    def close(self) -> None:
        """Give the files and the lock back."""
        self._tail.close()
        os.close(self._directory_fd)

    def _open_newest_segment(
        self, replay: wal.Replay, held: Sequence[segment_files.Segment], origin: wal.Origin
    ) -> int:
        """Open the newest segment, or the first one ever; returns how many bytes of an unfinished write were zeroed."""
        if not held:
            self._writer = WalWriter(salt=secrets.randbits(32))
            self._tail = self._create_segment(1, 1, 0)
            return 0
        self._writer = WalWriter(replay.salt, replay.sequence, origin)
        segment_files.mark_all_followed(held)
        newest = held[-1]
        if newest.cut_bytes:
            segment_files.overwrite(newest.path, bytes(newest.cut_bytes), newest.written)  # Law 2
        self._header = newest.header
        self._tail = Tail(newest.path, replay.segments, newest.size, newest.written)
        return newest.cut_bytes

    def _create_segment(self, number: int, first_sequence: int, room_bytes: int) -> Tail:
        """A new segment with room for `room_bytes`, durable with its name. All records before it are durable, too."""
        header = wal.SegmentHeader(number, first_sequence, self._writer.salt)
        path, self._header = segment_files.create(self._directory, self._directory_fd, header, room_bytes)
        return Tail(path, number, self._header.length, wal.SEGMENT_HEADER_BYTES)


def has_log(directory: Path) -> bool:
    """Whether a node that starts here goes on with one."""
    return bool(segment_files.segments_in(directory)) or bool(segment_files.segments_in(repaired_log_path(directory)))


def repaired_log_path(directory: Path) -> Path:
    """Where a new log waits that is to take the place of a damaged one (`mending`)."""
    return directory.with_name(f"{directory.name}.mended")


def _finish_interrupted_repair(directory: Path) -> None:
    """Finish a mending that was broken off when the damaged log had just left."""
    waiting = repaired_log_path(directory)
    if waiting.exists() and not directory.exists():
        try:
            waiting.rename(directory)
        except OSError as error:
            raise StorageFailed(f"{directory}: {error.strerror}") from error


def lock(directory: Path) -> int:
    """A descriptor of the directory that holds its lock. Raises `StorageFailed`."""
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
