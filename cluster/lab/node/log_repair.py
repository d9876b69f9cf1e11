"""Implements `--damaged`: replaces a damaged write-ahead log with its readable part, so that the node can start.

Invariants:
- The damaged files are kept under another name.
- The new log is complete before the damaged one is moved away. If the process crashes before the new log is moved into
  place, `SegmentedLog` finishes the move at the next start. A crash therefore never leaves the node without a log.
- The new log's term is one higher than the last readable term, because the node's last vote may have been lost.
"""

import os
import shutil
from itertools import count
from pathlib import Path

from cluster.core.raft.messages import HardState
from cluster.core.raft.ready import Persist
from cluster.lab.node.errors import StorageFailed
from cluster.lab.node.recovered_state import RecoveredState
from cluster.lab.node.salvage import SalvagedLog, salvage
from cluster.lab.node.segments import SegmentedLog, repaired_log_path


def repair_log(directory: Path) -> tuple[SalvagedLog, Path | None]:
    """Repair a damaged log. Return the readable part and the new path of the damaged files (None if undamaged).

    Raises `CorruptLog` if nothing is readable. May also raise `NewerFormat` or `StorageFailed`.
    """
    try:
        salvaged = salvage(directory)
        return salvaged, _replace_damaged_log(directory, salvaged.recovered_log) if salvaged.damage else None
    except OSError as error:
        raise StorageFailed(f"{error.filename or directory}: {error.strerror}") from error


def _replace_damaged_log(directory: Path, recovered_log: RecoveredState) -> Path:
    """Write the repaired log beside the damaged one, swap them, and return the damaged log's new path."""
    unfinished_log = directory.with_name(f"{directory.name}.mending")
    repaired_log = repaired_log_path(directory)
    for leftover in (unfinished_log, repaired_log):
        shutil.rmtree(leftover, ignore_errors=True)  # from an interrupted repair
    _write_repaired_log(unfinished_log, recovered_log)
    unfinished_log.rename(repaired_log)
    names = (directory.with_name(f"{directory.name}.damaged-{number}") for number in count(1))
    damaged_log = next(path for path in names if not path.exists())
    directory.rename(damaged_log)
    repaired_log.rename(directory)
    parent_fd = os.open(directory.parent, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(parent_fd)
    finally:
        os.close(parent_fd)
    return damaged_log


def _write_repaired_log(directory: Path, recovered_log: RecoveredState) -> None:
    log = SegmentedLog(directory)
    try:
        hard = HardState(recovered_log.hard.term + 1)
        first = recovered_log.base[0] + 1
        entries = recovered_log.entries
        snapshot = recovered_log.snapshot
        if snapshot is not None:
            entries = entries[snapshot.index + 1 - first :]
            first = snapshot.index + 1
            log.append([Persist(1, hard, None, first, (), snapshot, is_leader_snapshot=True, keep_from=first)])
        log.append([Persist(2, hard, None, first, tuple(entries), commit=recovered_log.committed[0])])
    finally:
        log.close()
