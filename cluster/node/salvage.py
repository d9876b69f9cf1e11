"""What can still be read of a damaged log, for whoever wants it nevertheless.

Law 1: nothing is changed, and the directory must not be in use.
Law 2: a log counts up to its first damage. What stands behind it counts only if a snapshot has everything before that: no entry is
       ever applied without those before it.
Law 3: what was left out is told: where the damage is, and how far the log went as far as one can see.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from cluster.core.errors import CorruptLog
from cluster.core.raft.messages import Snapshot
from cluster.node.recovered import Recovered
from cluster.node.segments import lock
from cluster.storage import segment_files, snapshot_files, wal
from cluster.text.input_files import read_file
from cluster.text.input_limits import NODE_FILE_BYTES_MAX


class Salvaged(msgspec.Struct, frozen=True):
    """`damage`: one line for each place. `last_seen`: the newest entry of which there is a trace, whether or not it is in
    `recovered_log`.
    """

    recovered_log: Recovered
    damage: tuple[str, ...]
    last_seen: int


def salvage(directory: Path) -> Salvaged:
    """Raises `CorruptLog` when nothing before the damage is there, `NewerFormat`, `StorageFailed` or `OSError`."""
    directory_fd = lock(directory)
    try:
        return _read_damaged_log(directory)
    finally:
        os.close(directory_fd)


def _read_damaged_log(directory: Path) -> Salvaged:
    damage: list[CorruptLog] = []
    snapshot = _readable_snapshot(directory, damage)
    paths = segment_files.segments_in(directory)
    if snapshot is not None and not paths:
        damage.append(segment_files.missing_log_error(directory, snapshot))
    stretches = list(_undamaged_replays(paths, damage))
    last_seen = max([*(replay.last_index for replay, _ in stretches), *map(_last_index_after_damage, damage)])
    best = None
    cut_bytes = 0
    refused = None
    for replay, torn_bytes in stretches:
        try:
            replay.meet(snapshot, str(directory))
        except CorruptLog as error:
            refused = refused or error
            continue
        if best is None or replay.last_index > best.last_index:
            best = replay
            cut_bytes = torn_bytes
    if best is None:
        raise refused or CorruptLog(str(directory), 0, "no part of the log is readable")
    base = best.first_index - 1, best.base_term or 0
    recovered_log = Recovered(best.hard, best.entries, cut_bytes, snapshot, base, best.committed)
    return Salvaged(recovered_log, tuple(map(str, damage)), max(last_seen, best.last_index))


def _readable_snapshot(directory: Path, damage: list[CorruptLog]) -> Snapshot | None:
    """The newest that is whole: an older one is left when its successor was just made."""
    for path in reversed(snapshot_files.snapshots_in(directory)):
        try:
            return snapshot_files.decode(read_file(path, NODE_FILE_BYTES_MAX), str(path))
        except CorruptLog as error:
            damage.append(error)
    return None


def _undamaged_replays(paths: Sequence[Path], damage: list[CorruptLog]) -> Iterator[tuple[wal.Replay, int]]:
    """What can be read in one go, and the bytes of an unfinished write at its end; after each damage it begins anew with the next file."""
    replay = wal.Replay()
    cut_bytes = 0
    for path in paths:
        try:
            cut_bytes = segment_files.read_segment(replay, path, last=path == paths[-1]).cut_bytes
        except CorruptLog as error:
            damage.append(error)
            yield replay, 0
            replay = wal.Replay()
    yield replay, cut_bytes


def _last_index_after_damage(damage: CorruptLog) -> int:
    """The newest entry of which the damaged file still speaks, beyond what can be read."""
    path = Path(damage.path)
    return wal.last_entry_after(read_file(path, NODE_FILE_BYTES_MAX), damage.offset) if path.is_file() else 0
