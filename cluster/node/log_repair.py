"""A damaged log gives way to what can be read of it, when its owner asks for that: the node then starts, and knows less.

Law 1: the damaged files stay, under another name.
Law 2: the new log is whole before the damaged one leaves its place. Who dies between the two leaves the place to the new one, which the
       next start puts there (`Segments`): a node without a log would begin as if it had never been.
Law 3: how it voted last may be among what was lost. So it begins with a term in which it has not voted, as far as its log can tell.
"""

from __future__ import annotations

import os
import shutil
from itertools import count
from pathlib import Path

from cluster.core.raft.messages import HardState
from cluster.core.raft.ready import Persist
from cluster.node.failures import StorageFailed
from cluster.node.recovered import Recovered
from cluster.node.salvage import Salvaged, salvage
from cluster.node.segments import Segments, repaired_log_path


def mend(directory: Path) -> tuple[Salvaged, Path | None]:
    """What could be read, and where the damaged files are now; None when nothing was damaged, and nothing done.

    Raises `CorruptLog` when nothing can be read, `NewerFormat` or `StorageFailed`.
    """
    try:
        salvaged = salvage(directory)
        return salvaged, _replace_damaged_log(directory, salvaged.recovered_log) if salvaged.damage else None
    except OSError as error:
        raise StorageFailed(f"{error.filename or directory}: {error.strerror}") from error


def _replace_damaged_log(directory: Path, recovered_log: Recovered) -> Path:
    """Law 2."""
    unfinished_log = directory.with_name(f"{directory.name}.mending")
    repaired_log = repaired_log_path(directory)
    for left in (unfinished_log, repaired_log):
        shutil.rmtree(left, ignore_errors=True)  # of an attempt that was broken off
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


def _write_repaired_log(directory: Path, recovered_log: Recovered) -> None:
    log = Segments(directory)
    try:
        hard, first, entries = HardState(recovered_log.hard.term + 1), recovered_log.base[0] + 1, recovered_log.entries
        snapshot = recovered_log.snapshot
        if snapshot is not None:
            entries, first = entries[snapshot.index + 1 - first :], snapshot.index + 1
            log.append([Persist(1, hard, None, first, (), snapshot, installed=True, keep_from=first)])
        log.append([Persist(2, hard, None, first, tuple(entries), commit=recovered_log.committed[0])])
    finally:
        log.close()
