"""`NativeDisk`: the disk model for the native runtime, which reports the range of each write and the end of each sync.

Only unsynced changes are in memory, so files can have any size. A mapped file is the exception (see `mappings`).

Servers rely on more than POSIX promises. For example, etcd never syncs the directory in which it creates `member`.
A *lenient* disk adds what ext4, XFS and btrfs have in common:

- A sync of a file or a directory also covers its path.
- Unsynced changes to directories persist in order.
- The kernel writes old changes back by itself.
"""

import errno
import os
import stat
import sys
from collections import OrderedDict, deque
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from cluster.core.types import SECOND, Micros
from cluster.user_systems.sim.disk.failed_syncs import FailedPages, SyncResult
from cluster.user_systems.sim.disk.file_table import FileTable
from cluster.user_systems.sim.disk.inodes import (
    SECTOR_BYTES,
    CreateRng,
    Inode,
    Names,
    Pieces,
    Write,
    compare_sectors,
    count_bytes,
    list_displaced,
    tear_latest_write,
)
from cluster.user_systems.sim.disk.mappings import MAPPED_BYTES_MAX, SCRATCH_SUFFIX, STORE, MappedCopy
from cluster.user_systems.sim.disk.model import Disk, Entry, FileOperation, Target, display_path
from cluster.user_systems.sim.setup import FileChange

# For writes, and again for removed files. It fits the old and the new contents of a 16 MiB log segment.
UNSYNCED_BYTES_MAX: Final = 48 * 1024 * 1024
_WRITE_OVERHEAD_BYTES: Final = 1_024  # about the size of a write's Python objects
_RELINKS_MAX: Final = 1_000  # a sync visits each
_WRITE_BACK_US: Final = 35 * SECOND  # Linux's default dirty_expire_centisecs plus dirty_writeback_centisecs
_ZEROS: Final = bytes(64 * 1024)
_DATA_CALLS: Final = ("write", "truncate", "allocate")


class _Sync(NamedTuple):
    """A sync in progress, which covers the changes before its own number. Without an inode, it covers all files."""

    number: int
    inode: Inode | None
    entries: list[Entry]


class NativeDisk(Disk):
    """A disk on which the present contents of the data directory are durable.

    Before each operation and each power loss, pass the results of `find_stores` to `finish`.
    """

    def __init__(self, data_dir: Path, file_table: FileTable, *, is_lenient: bool = False) -> None:
        super().__init__(data_dir)
        self._root = _read_tree(str(data_dir))
        self._is_lenient = self._orders_relinks = is_lenient
        self._file_table = file_table
        self._mapped: dict[Inode, MappedCopy] = {}
        self._stores: dict[FileOperation, tuple[Inode, Pieces, Pieces]] = {}  # with the old and the new sectors
        self._failed: dict[Inode, FailedPages] = {}
        self.has_lost_failed_pages = False  # in the latest power loss
        self._syncs: dict[int, _Sync] = {}  # by thread
        self._unsynced: OrderedDict[FileChange, tuple[deque[Write], int]] = OrderedDict()  # its file's log, its cost
        self._unsynced_bytes = 0
        # The current operation's file, and the data that it can destroy. That is None if it is too large to keep.
        self._names: Names = ()
        self._old: Pieces | None = None

    def begin(self, operation: FileOperation) -> None:
        self._names = self._locate(operation)
        self._old = {}
        try:
            if operation.call in _DATA_CALLS:
                self._begin_write(operation.call, operation.target)
            elif operation.call not in ("fsync", "sync"):
                super().begin(operation)
                if operation.call == "mmap":
                    self._follow_mapping()
                if operation.call in ("remove", "rename"):
                    self._copy_before_removal(is_tree=self.is_outside_move(operation))
        except PermissionError:
            self._pin(self._names)
        except FileNotFoundError:  # another program has removed it
            self._scan_path(self._names, None)

    def finish(self, operation: FileOperation, change: FileChange) -> None:
        if operation.call == STORE:
            self._finish_store(operation, change)
            return
        self.can_tear = False
        inode = self._find(self._names)
        if operation.call in ("fsync", "sync"):
            self._begin_sync(operation, inode, change)
        elif operation.call not in _DATA_CALLS:
            self._finish_relink(operation, inode, change)
        elif inode and inode.file_type == stat.S_IFREG and not inode.is_pinned:
            try:
                self._finish_write(inode, operation.target, change)
            except PermissionError:
                self._pin(self._names)
        else:
            self._scan_path(self._names, None)
        self.write_back(change.at_us)

    def _locate(self, operation: FileOperation) -> Names:
        """Return the operation's last path. If an open file has lost that name, return another of its names."""
        names = () if operation.paths[-1] == "." else tuple(operation.paths[-1].removesuffix("/.").split("/"))
        if number := operation.target.unnamed_inode:
            return next((other for other, inode in self._root.walk() if inode.status.st_ino == number), names)
        return names

    def _to_path(self, names: Names) -> str:
        return "/".join((str(self._data_dir), *names))  # pathlib would double the cost of a write

    def _scan_directory(self, inode: Inode, names: Names, change: FileChange | None) -> None:
        if not inode.entries:  # otherwise it is known, and each of its files is checked when it changes
            super()._scan_directory(inode, names, change)

    def _scan_file(self, inode: Inode, names: Names, _change: FileChange | None) -> None:
        if inode.status.st_size != inode.size:
            self._pin(names)

    def _save_metadata(self, inode: Inode, path: Path) -> None:
        super()._save_metadata(inode, path)
        inode.record = self._file_table.read(inode.status)

    # ---- writes -----------------------------------------------------------------------------------------------------

    def _begin_write(self, call: str, target: Target) -> None:
        inode, path = self._find(self._names), self._to_path(self._names)
        if inode is None or inode.is_pinned or inode.file_type != stat.S_IFREG:
            return
        data, size = _read_sectors(path, target)
        if size != inode.size:
            self._pin(self._names)
        elif inode in self._mapped and call == "write" and target.offset + target.length > size:
            self._give_up_mapping(self._names)  # stores could change the appended data before `finish` reads it
        elif call == "truncate":
            self._old = _read_sparse(path, target.offset)
        else:
            self._old = {target.offset: data} if target.length <= UNSYNCED_BYTES_MAX else None

    def _finish_write(self, inode: Inode, target: Target, change: FileChange) -> None:
        if inode in self._mapped and target.length:  # `find_stores` will find it
            return
        data, size = _read_sectors(self._to_path(self._names), target)
        old, self._old = self._old, {}
        if inode in self._mapped:
            self._mapped[inode].truncate(size)
        if failed := self._failed.get(inode):
            failed.record_rewrite(target.offset, inode.size if size < inode.size else target.offset + target.length)
        if old is None:
            self._sync_writes(inode.writes, change.number)
            inode.size = size
            return
        start = target.offset - target.offset % SECTOR_BYTES
        undo, sectors = (old, {}) if size < inode.size else compare_sectors(old.get(target.offset, b""), data, start)
        if sectors or size != inode.size:
            appended = data[max(0, inode.size - start) :]
            write = Write(change, inode.size, size, sectors, appended, undo)
            self._add_write(inode, write)
            self._count_unsynced(inode, write)

    def _count_unsynced(self, inode: Inode, write: Write) -> None:
        cost = _WRITE_OVERHEAD_BYTES + count_bytes(write.undo) + count_bytes(write.sectors) + len(write.appended)
        self._unsynced[write.change] = inode.writes, cost
        self._unsynced_bytes += cost

    # ---- mapped files -----------------------------------------------------------------------------------------------

    def _follow_mapping(self) -> None:
        inode = self._find(self._names)
        if inode is None or inode in self._mapped or inode.file_type != stat.S_IFREG:
            return
        if inode.is_pinned or self._names[-1].endswith(SCRATCH_SUFFIX):
            return
        if (pieces := self._read_mapped(self._names)) is not None:
            present = set(self._root.list_tree())
            self._mapped = {each: copy for each, copy in self._mapped.items() if each in present}
            self._mapped[inode] = MappedCopy(pieces)
            self._failed.pop(inode, None)

    def _read_mapped(self, names: Names) -> Pieces | None:
        pieces = _read_sparse(self._to_path(names), 0)
        if pieces is not None and count_bytes(pieces) <= MAPPED_BYTES_MAX:
            return pieces
        self._give_up_mapping(names)
        return None

    def _give_up_mapping(self, names: Names) -> None:
        self._pin(names)
        self.untested_paths.add(display_path(names))

    def find_stores(self, operation: FileOperation | None) -> list[FileOperation]:
        """Return a write for each changed mapped file that an operation concerns. None concerns all files."""
        if not self._mapped or (operation and operation.call not in ("fsync", "sync", "truncate", "remove", "rename")):
            return []
        start = self._locate(operation) if operation else ()
        top = self._find(start)
        for names, inode in list(top.walk(start)) if top else ():
            if inode in self._mapped:
                self._compare_mapped(names, inode)
        return list(self._stores)

    def _compare_mapped(self, names: Names, inode: Inode) -> None:
        self._scan_path(names, None)
        if inode.is_pinned or self._find(names) is not inode:
            return
        try:
            pieces = self._read_mapped(names)
        except PermissionError:
            self._give_up_mapping(names)
            return
        if pieces is not None:
            undo, sectors = self._mapped[inode].update(pieces)
            if sectors:
                self._stores[FileOperation(STORE, ("/".join(names),))] = inode, undo, sectors

    def _finish_store(self, operation: FileOperation, change: FileChange) -> None:
        inode, undo, sectors = self._stores.pop(operation)
        write = Write(change, inode.size, inode.size, sectors, b"", undo)
        inode.writes.append(write)
        self._count_unsynced(inode, write)

    # ---- directories ------------------------------------------------------------------------------------------------

    def _copy_before_removal(self, *, is_tree: bool) -> None:
        top = self._find(self._names)
        if top is None or (top.file_type == stat.S_IFDIR and not is_tree):
            return
        if top.status.st_nlink > 1 and sum(inode is top for _, inode in self._root.walk()) > 1:
            return  # another name keeps the data
        for names, inode in top.walk(self._names):
            if inode.file_type == stat.S_IFREG and not inode.is_pinned:
                if (copy := _read_sparse(self._to_path(names), 0)) is None:
                    self._old = None
                inode.copy = copy or {}

    def _finish_relink(self, operation: FileOperation, previous: Inode | None, change: FileChange) -> None:
        if operation.call == "mmap" and previous in self._mapped:
            return
        if operation.call == "mmap" or (operation.call == "link" and previous and self.is_outside_move(operation)):
            self._pin(self._names)  # writes through a name outside the data directory are not reported either
            return
        super().finish(operation, change)
        entries = self._list_entries(self._names)[-1:]
        if self._old is None:
            self._persist(entries)
        if previous and previous is self._find(self._names) and operation.call in ("remove", "rename"):  # it failed
            _drop_copies(previous)
        while len(self._relinks) > _RELINKS_MAX or sum(each.held_bytes for each in self._relinks) > UNSYNCED_BYTES_MAX:
            self._relinks.pop(0).persist()
        for directory, _ in self._list_entries(Path(operation.paths[0]).parts):
            if len(directory.former_names) > 3 * _RELINKS_MAX:  # a relink has at most two names
                directory.former_names &= {name for each in self._relinks for _, name in each.targets}

    # ---- durability -------------------------------------------------------------------------------------------------

    def _begin_sync(self, operation: FileOperation, inode: Inode | None, change: FileChange) -> None:
        is_total = operation.call == "sync"
        entries = self._list_entries(self._names) if self._is_lenient else []
        if inode and inode.file_type == stat.S_IFDIR:
            entries += [entry for each in self._relinks for entry in each.targets if is_total or entry[0] is inode]
        self._syncs[operation.target.thread] = _Sync(change.number, None if is_total else inode or self._root, entries)

    def complete_sync(self, thread: int, result: SyncResult) -> None:
        """Make durable the changes from before the start of a thread's latest sync, unless it has failed."""
        number, inode, entries = self._syncs.pop(thread)
        if result.errno:
            # The right response, storing the same data again, would be invisible in a mapping.
            if inode and inode.writes and inode not in self._mapped:
                self._failed.setdefault(inode, FailedPages()).record_failure(inode.writes, number, result)
            return
        if inode in self._failed:
            self._failed[inode].record_success(result)
        self._persist(entries, before=number)
        for writes in [inode.writes] if inode else [writes for writes, _ in self._unsynced.values()]:
            self._sync_writes(writes, number)

    def _sync_writes(self, writes: deque[Write], last_number: int) -> None:
        while writes and writes[0].change.number <= last_number:
            self._forget(writes.popleft().change)

    def _forget(self, change: FileChange) -> None:
        if change in self._unsynced:
            self._unsynced_bytes -= self._unsynced.pop(change)[1]

    def write_back(self, now_us: Micros) -> None:
        """Make the oldest changes durable, while they take too much memory or have expired."""
        expired_us = now_us - _WRITE_BACK_US if self._is_lenient else -1
        while self._relinks and self._relinks[0].change.at_us <= expired_us:
            self._relinks.pop(0).persist()
        while self._unsynced:
            change, (writes, _) = next(iter(self._unsynced.items()))
            if change.at_us > expired_us and self._unsynced_bytes <= UNSYNCED_BYTES_MAX:
                break
            self._sync_writes(writes, change.number)
            self._forget(change)  # pinning or keeping may have emptied the log

    def keep_all(self) -> None:
        self.write_back(sys.maxsize)
        self._failed.clear()

    def list_unsynced(self) -> list[FileChange]:
        return [*self._unsynced, *(each.change for each in self._relinks)]

    def tear(self, create_rng: CreateRng) -> list[FileChange]:
        """Before a power loss, save only a part of the latest operation. Return it, or nothing if it cannot tear."""
        self._scan_path(self._names, None)
        inode = self._find(self._names)
        if not (self.can_tear and inode and inode.writes):  # a sync or the kernel may have saved it since
            return []
        self._persist(self._list_entries(self._names))
        return [tear_latest_write(inode, self._data_dir.joinpath(*self._names), create_rng(inode.writes[-1].change))]

    def lose_power(self, keep_chance: float, create_rng: CreateRng) -> list[FileChange]:
        self.has_lost_failed_pages = False
        lost = super().lose_power(keep_chance, create_rng)
        self._mapped.clear()
        self._failed.clear()
        self._unsynced.clear()
        self._unsynced_bytes = 0
        return lost

    def _scan_before_power_loss(self) -> None:
        """Look for unreported changes only in the files and directories that can be reverted."""
        moved = {inode for each in self._relinks for top in each.targets.values() if top for inode in top.list_tree()}
        parents = {directory for each in self._relinks for directory, _ in each.targets}
        for names, inode in list(self._root.walk()):
            if inode.writes or inode in moved or inode in self._failed:
                self._scan_path(names, None)
            if inode in parents or (inode in moved and inode.file_type == stat.S_IFDIR):
                with suppress(OSError):
                    for name in sorted(inode.entries.keys() ^ os.listdir(self._to_path(names))):
                        self._scan_path((*names, name), None)

    def _revert_file(self, inode: Inode, names: Names, keep_chance: float, create_rng: CreateRng) -> list[FileChange]:
        lost = super()._revert_file(inode, names, keep_chance, create_rng)
        if inode in self._failed and not inode.is_pinned:
            unwritten = self._failed.pop(inode).revert(self._data_dir.joinpath(*names))
            self.has_lost_failed_pages |= bool(unwritten)
            lost += unwritten
        return lost

    def _rearrange(self, old: dict[Names, Inode], new: dict[Names, Inode]) -> None:
        super()._rearrange(old, new)
        for names in list_displaced(new, old):
            self._file_table.write(self._data_dir.joinpath(*names), new[names].record)
        _drop_copies(self._root)


def _drop_copies(top: Inode) -> None:
    for inode in top.list_tree():
        if inode.copy and inode.file_type == stat.S_IFREG:
            inode.copy = {}


def _read_tree(root: str) -> Inode:
    known: dict[str, Inode] = {}

    def read(path: str) -> Inode:
        status = os.lstat(path)
        inode = Inode(status, size=status.st_size)
        if inode.file_type == stat.S_IFDIR:
            with suppress(PermissionError):
                inode.entries = {name: read(f"{path}/{name}") for name in sorted(os.listdir(path))}
            inode.durable_entries = dict(inode.entries)
        return known.setdefault(inode.file_id, inode)

    return read(root)


def _read_sectors(path: str, target: Target) -> tuple[bytes, int]:
    """Return the whole sectors that a call can change, and the file's size."""
    start = target.offset - target.offset % SECTOR_BYTES
    end = target.offset + target.length
    fd = os.open(path, os.O_RDONLY)
    try:
        size = os.lseek(fd, 0, os.SEEK_END)
        has_data = start < size and 0 < target.length <= UNSYNCED_BYTES_MAX
        return os.pread(fd, end + -end % SECTOR_BYTES - start, start) if has_data else b"", size
    finally:
        os.close(fd)


def _read_sparse(path: str, start: int) -> Pieces | None:
    """Return the pieces from `start` on that are not all zeros, or None if they are too large to keep."""
    pieces: Pieces = {}
    with open(path, "rb", buffering=0) as file:
        while len(pieces) * len(_ZEROS) <= UNSYNCED_BYTES_MAX:
            try:  # Skip whole pieces, so that the result does not depend on where the file system has holes.
                start += (file.seek(start, os.SEEK_DATA) - start) // len(_ZEROS) * len(_ZEROS)
            except OSError as error:
                if error.errno == errno.ENXIO:
                    return pieces
                raise
            if not _ZEROS.startswith(data := os.pread(file.fileno(), len(_ZEROS), start)):
                pieces[start] = data
            start += len(_ZEROS)
    return None
