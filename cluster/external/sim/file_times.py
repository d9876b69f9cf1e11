"""Sets the modification times in a node's data directory to virtual times, between the node's turns.

The operating system gives a changed file the real time, which is years after any virtual time. Until that time is
replaced here, the shims report it as the time of the current turn.
"""

from __future__ import annotations

import os
import stat
import time
from contextlib import suppress

from cluster.core.types import MS, Micros

_REAL_WITHIN_S = 86_400  # the shims use the same rule
_EXACT_FILES_MAX = 32


class FileClock:
    """The clock of one node's files, with a resolution of 1 ms.

    Attributes:
        next_scan_us: When `stamp_changes` is next due. A large directory is too slow to scan after every turn.
    """

    def __init__(self, data_dir: str, epoch_ns: int) -> None:
        self._data_dir = data_dir
        self._epoch_ns = epoch_ns
        self.next_scan_us: Micros = 0

    def stamp_changes(self, turn_us: Micros) -> None:
        """Give the time of the latest turn to the files that have changed since the last scan."""
        stamp_ns = (self._epoch_ns + turn_us * 1_000) // 10**6 * 10**6
        paths = [self._data_dir]
        for path in paths:
            with suppress(OSError):  # the node can remove or protect its files
                status = os.lstat(path)
                if abs(status.st_mtime - time.time()) < _REAL_WITHIN_S:
                    os.utime(path, ns=(stamp_ns, stamp_ns), follow_symlinks=False)
                if stat.S_ISDIR(status.st_mode):
                    paths.extend(os.path.join(path, name) for name in os.listdir(path))
        self.next_scan_us = turn_us + (len(paths) - _EXACT_FILES_MAX) * MS
