"""Removes the System V shared memory segment that a killed PostgreSQL server leaves behind.

A segment lasts until the next boot, and macOS allows only 32. Linux and macOS share the calls and constants used here.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import Final
lazy import ctypes

_LOCK_FILE: Final = "postmaster.pid"
_DATA_DIR_LINE: Final = 1
_SEGMENT_LINE: Final = 6
_IPC_RMID: Final = 0


def remove_leaked_segments(root: Path) -> None:
    """Remove the segment of each PostgreSQL data directory under `root`. Call this just before deleting `root`."""
    for directory, _, files in os.walk(root):
        if _LOCK_FILE in files:
            with suppress(OSError, ValueError, IndexError):  # the server was killed before it completed the file
                _remove_segment(Path(directory))


def _remove_segment(data_dir: Path) -> None:
    lines = (data_dir / _LOCK_FILE).read_bytes().splitlines()
    if not data_dir.samefile(os.fsdecode(lines[_DATA_DIR_LINE])):
        return  # a copy of another server's directory names that server's segment
    key, segment = map(int, lines[_SEGMENT_LINE].split())
    libc = ctypes.CDLL(None)
    # The kernel reuses IDs, so the key must match too.
    if libc.shmget(ctypes.c_int(key), ctypes.c_size_t(0), 0) == segment:
        libc.shmctl(segment, _IPC_RMID, None)
