"""Reads the usable part of a damaged write-ahead log, for `log_repair` and `disaster_recovery`.

Damage splits the log into undamaged *stretches*. A stretch is usable only if no earlier entry is missing: either it is
at the beginning of the log, or a snapshot covers all entries before it. The usable stretch that reaches the highest
index is recovered.

For example, if entry 50 of 100 is damaged and there is no snapshot, entries 1 to 49 are recovered.

The log's directory is not modified, and must not be in use.
"""

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from cluster.core.errors import CorruptLog
from cluster.core.raft.messages import Snapshot
from cluster.lab.node.recovered_state import RecoveredState
from cluster.lab.node.segments import lock_directory
from cluster.storage import segment_files, snapshot_files, wal_replay
from cluster.text.input_files import read_file
from cluster.text.input_limits import NODE_FILE_BYTES_MAX


class SalvagedLog(msgspec.Struct, frozen=True):
    """The readable part of a log.

    Attributes:
        damage: One line for each damaged place.
        last_seen: The highest index found anywhere in the files, whether or not it was recovered.
    """

    recovered_log: RecoveredState
    damage: tuple[str, ...]
    last_seen: int


def salvage(directory: Path) -> SalvagedLog:
    """Lock a log's directory and read as much of the log as is usable.

    Raises `CorruptLog` if nothing is usable. May also raise `NewerFormat`, `StorageFailed` or `OSError`.
    """
    directory_fd = lock_directory(directory)
    try:
        return _read_damaged_log(directory)
    finally:
        os.close(directory_fd)


def _read_damaged_log(directory: Path) -> SalvagedLog:
    damage: list[CorruptLog] = []
    snapshot = _readable_snapshot(directory, damage)
    paths = segment_files.list_segments(directory)
    if snapshot is not None and not paths:
        damage.append(segment_files.missing_log_error(directory, snapshot))
    intact_parts = list(_undamaged_replays(paths, damage))
    last_seen = max([*(replay.last_index for replay, _ in intact_parts), *map(_last_index_after_damage, damage)])
    best = None
    cut_bytes = 0
    first_error = None
    for replay, torn_bytes in intact_parts:
        try:
            replay.reconcile(snapshot, str(directory))
        except CorruptLog as error:
            first_error = first_error or error
            continue
        if best is None or replay.last_index > best.last_index:
            best = replay
            cut_bytes = torn_bytes
    if best is None:
        raise first_error or CorruptLog(str(directory), 0, "no part of the log is readable")
    base = best.first_index - 1, best.base_term or 0
    recovered_log = RecoveredState(best.hard, best.entries, cut_bytes, snapshot, base, best.committed)
    return SalvagedLog(recovered_log, tuple(map(str, damage)), max(last_seen, best.last_index))


def _readable_snapshot(directory: Path, damage: list[CorruptLog]) -> Snapshot | None:
    """Return the newest intact snapshot, or None. Append the errors of damaged snapshots to `damage`.

    There can be several snapshots, because the old one is deleted only after the new one has been written.
    """
    for path in reversed(snapshot_files.list_snapshots(directory)):
        try:
            return snapshot_files.decode(read_file(path, NODE_FILE_BYTES_MAX), str(path))
        except CorruptLog as error:
            damage.append(error)
    return None


def _undamaged_replays(paths: Sequence[Path], damage: list[CorruptLog]) -> Iterator[tuple[wal_replay.Replay, int]]:
    """Replay the log's files, and yield `(stretch, torn_bytes)` for each stretch.

    `torn_bytes` is the size of the incomplete write at the end of the stretch, or 0 if there is none.

    After damage, append the error to `damage` and start a new stretch with the next file.
    """
    replay = wal_replay.Replay()
    cut_bytes = 0
    for path in paths:
        try:
            cut_bytes = segment_files.read_segment(replay, path, last=path == paths[-1]).torn_bytes
        except CorruptLog as error:
            damage.append(error)
            yield replay, 0
            replay = wal_replay.Replay()
    yield replay, cut_bytes


def _last_index_after_damage(damage: CorruptLog) -> int:
    """Return the highest index that is still readable after the damage in the same file, or 0."""
    path = Path(damage.path)
    return wal_replay.last_entry_after(read_file(path, NODE_FILE_BYTES_MAX), damage.offset) if path.is_file() else 0
