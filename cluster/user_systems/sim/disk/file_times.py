"""Sets the modification times in a node's data directory to virtual times, between the node's turns.

The operating system gives a changed file the real time, which is years after any virtual time. Until that time is
replaced here, the shims report it as the time of the current turn.
"""

import os
import stat
import time
from collections.abc import Iterable
from contextlib import suppress

from cluster.user_systems.sim.disk.model import FileOperation

_REAL_WITHIN_S = 86_400  # the shims use the same rule


def stamp_changes(data_dir: str, operations: Iterable[FileOperation], now_ns: int) -> None:
    """Stamp the files and directories that these operations may have changed."""
    for call, paths in {(operation.call, operation.paths) for operation in operations}:
        for path in paths if call != "fsync" else ():
            stamp(os.path.join(data_dir, path), now_ns)
            while path and call != "write":
                path = os.path.dirname(path)
                stamp(os.path.join(data_dir, path), now_ns, is_recursive=False)


def stamp(path: str, now_ns: int, *, is_recursive: bool = True) -> None:
    """Replace a real modification time with `now_ns`, rounded down to milliseconds."""
    with suppress(OSError):  # the node can remove or protect its files
        status = os.lstat(path)
        if abs(status.st_mtime - time.time()) < _REAL_WITHIN_S:
            os.utime(path, ns=(now_ns // 10**6 * 10**6,) * 2, follow_symlinks=False)
        if is_recursive and stat.S_ISDIR(status.st_mode):
            for name in os.listdir(path):
                stamp(os.path.join(path, name), now_ns)
