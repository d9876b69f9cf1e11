"""`TreeImage`: saves the directory of a run of servers, and restores it as the simulated programs have seen it."""

import errno
import os
import stat
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from cluster.user_systems.sim.disk.file_table import FileTable

_CHUNK_BYTES: Final = 64 * 1024
_EMPTY_CHUNK: Final = bytes(_CHUNK_BYTES)


class _Entry(NamedTuple):
    name: str  # from the root, with a leading slash
    status: os.stat_result


class TreeImage:
    """Copies `root` to `folder`. No program may have a turn meanwhile."""

    def __init__(self, root: Path, folder: Path) -> None:
        self._root = str(root)
        self._folder = str(folder)
        self._table = FileTable.of_servers(root)
        self._entries = list(_list_entries(self._root, ""))
        self._records = self._table.read_all(entry.status for entry in self._entries)
        _copy_entries(self._entries, self._root, self._folder)

    def restore(self) -> None:
        """Create the root again. The new files get the simulated inode numbers and times of the old ones."""
        _copy_entries(self._entries, self._folder, self._root)
        statuses = (os.lstat(self._root + entry.name) for entry in self._entries)
        self._table.write_all(zip(statuses, self._records, strict=True))


def _list_entries(root: str, name: str) -> Iterator[_Entry]:
    """Yield a directory before its entries."""
    status = os.lstat(root + name)
    yield _Entry(name, status)
    if stat.S_ISDIR(status.st_mode):
        for child in os.listdir(root + name):
            yield from _list_entries(root, f"{name}/{child}")


def _copy_entries(entries: Sequence[_Entry], source_root: str, target_root: str) -> None:
    first_paths: dict[int, str] = {}  # by inode
    for name, status in entries:
        source = source_root + name
        target = target_root + name
        if status.st_ino in first_paths:
            os.link(first_paths[status.st_ino], target, follow_symlinks=False)
        elif stat.S_ISDIR(status.st_mode):
            os.mkdir(target)
        elif stat.S_ISLNK(status.st_mode):
            os.symlink(os.readlink(source), target)
        elif stat.S_ISSOCK(status.st_mode):
            os.mknod(target, status.st_mode)
        else:
            with open(source, "rb", buffering=0) as old, open(target, "xb", buffering=0) as new:
                copy_data(old.fileno(), new.fileno())
        first_paths.setdefault(status.st_ino, target)
    for name, status in reversed(entries):  # a directory's mode can forbid changing its entries
        if not stat.S_ISLNK(status.st_mode):
            os.chmod(target_root + name, stat.S_IMODE(status.st_mode))
        os.utime(target_root + name, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)


def copy_data(source_fd: int, target_fd: int) -> None:
    """Fill an empty file. Holes and zeros take no space in it, since a node's state alone is gigabytes of them."""
    size = os.fstat(source_fd).st_size
    os.ftruncate(target_fd, size)
    for start, end in _list_extents(source_fd, size):
        for offset in range(start, end, _CHUNK_BYTES):
            chunk = os.pread(source_fd, min(_CHUNK_BYTES, end - offset), offset)
            if not _EMPTY_CHUNK.startswith(chunk):
                os.pwrite(target_fd, chunk, offset)


def _list_extents(fd: int, size: int) -> Iterator[tuple[int, int]]:
    end = 0
    while end < size:
        try:
            start = os.lseek(fd, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:  # the rest is a hole
                return
            raise
        end = os.lseek(fd, start, os.SEEK_HOLE)
        yield start, end
