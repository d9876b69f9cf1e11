"""Deletes the oldest run directories when their number or total size exceeds a limit.

Invariants:
- Only directories whose name matches that of a run directory are deleted.
- A directory is kept while a process holds a shared `flock` on it. The kernel releases the lock if that process dies.
"""

import fcntl
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

KEPT_MAX = 200  # run directories
KEPT_BYTES_MAX = 1024**3
_RUN_DIR_NAME = re.compile(r"\d{8}-\d{6}\.\d{3}-[a-z0-9-]+-(broken|canonical)(-changed)?\Z")


@contextmanager
def in_use(run_dir: Path) -> Iterator[None]:
    """Protect a run directory from pruning for the duration of the block. Do nothing if it cannot be opened."""
    try:
        descriptor = os.open(run_dir, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError:
        yield
        return
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH)
        yield
    finally:
        os.close(descriptor)


def prune(runs_dir: Path, kept_max: int = KEPT_MAX, kept_bytes_max: int = KEPT_BYTES_MAX) -> list[Path]:
    """Delete the oldest run directories until both limits are met, and return their paths."""
    count = 0
    size = 0
    removed = []
    for run_dir in sorted(_list_run_dirs(runs_dir), key=lambda path: path.name, reverse=True):
        count = count + 1
        size = size + _total_size_bytes(run_dir)
        if (count > kept_max or size > kept_bytes_max) and _remove_if_unused(run_dir):
            removed.append(run_dir)
    return removed


def _list_run_dirs(runs_dir: Path) -> list[Path]:
    return [
        path
        for path in runs_dir.iterdir()
        if _RUN_DIR_NAME.match(path.name) and path.is_dir() and not path.is_symlink()
    ]


def _total_size_bytes(run_dir: Path) -> int:
    """Return the total size of the files in bytes, ignoring files that another process deletes meanwhile."""
    total = 0
    for folder, _, files in os.walk(run_dir):
        for file in files:
            try:
                total += os.lstat(os.path.join(folder, file)).st_size
            except FileNotFoundError:
                continue
    return total


def _remove_if_unused(run_dir: Path) -> bool:
    """Delete a run directory. Return False if it is in use or cannot be deleted."""
    try:
        descriptor = os.open(run_dir, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError:
        return False
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        shutil.rmtree(run_dir, ignore_errors=True)
    except BlockingIOError:
        return False
    finally:
        os.close(descriptor)
    return not run_dir.exists()
