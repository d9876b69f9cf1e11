"""Bounds the results that faultline keeps without being asked: run directories, recordings and saved drills.

Invariants:
- The results that passed and all others have a quota each, so a pass never displaces the evidence of a failure.
- The newest result of each kind is kept, however large it is.
- A result is neither counted nor deleted while a process holds a shared `flock` on it. The kernel releases the lock if
  that process dies.
"""

import fcntl
import os
import re
import stat
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
lazy import shutil

import msgspec


class _Quota(msgspec.Struct):
    count: int = 0
    size_bytes: int = 0


@contextmanager
def in_use(path: Path) -> Iterator[None]:
    """Protect a result from `remove_oldest` for the duration of the block. Do nothing if it cannot be opened."""
    with _lock(path, fcntl.LOCK_SH):
        yield


def list_results(folder: Path, name: re.Pattern[str]) -> list[Path]:
    """Return the entries of `folder` whose whole name matches, in descending order. A link is never faultline's."""
    return sorted(
        (path for path in folder.glob("*") if name.fullmatch(path.name) and not path.is_symlink()), reverse=True
    )


def remove_oldest(
    newest_first: Iterable[Path], has_passed: Callable[[Path], bool], count_max: int, bytes_max: int = sys.maxsize
) -> list[Path]:
    """Delete the files or directories that exceed the limits of their kind, and return their paths."""
    passed = _Quota()
    others = _Quota()
    removed = []
    for path in newest_first:
        with _lock(path, fcntl.LOCK_EX | fcntl.LOCK_NB) as is_unused:
            if not is_unused:
                continue
            used = passed if has_passed(path) else others
            size_bytes = _measure_bytes(path)
            has_space = used.count == 0 or used.size_bytes + size_bytes <= bytes_max
            if used.count < count_max and has_space:
                used.count += 1
                used.size_bytes += size_bytes
            elif remove(path):
                removed.append(path)
    return removed


def remove(path: Path) -> bool:
    """Delete a file or a directory, if there is one. Return whether it is gone."""
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        with suppress(OSError):
            path.unlink()
    return not path.exists()


@contextmanager
def _lock(path: Path, operation: int) -> Iterator[bool]:
    """Try to hold a `flock` during the block, and yield whether that succeeded."""
    with ExitStack() as stack:
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
            stack.callback(os.close, descriptor)
            fcntl.flock(descriptor, operation)
        except OSError:
            is_held = False
        else:
            is_held = True
        yield is_held


def _measure_bytes(path: Path) -> int:
    total = 0
    for file in (path, *path.rglob("*")):
        with suppress(OSError):  # another process has just deleted it
            status = file.lstat()
            total += status.st_size if stat.S_ISREG(status.st_mode) else 0
    return total
