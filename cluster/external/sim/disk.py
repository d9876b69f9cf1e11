"""`Disk`: tracks which changes to a node's data directory are durable, and undoes the others at a power loss.

A shim reports only the name and the paths of an operation. The node waits before and after it, while this module reads
those paths, so the real file system decides what the operation did. A change that no operation explains was made by
native code, whose syncs are also invisible. Such a file is *pinned*: its contents and its path always survive.

As in fsync(2), a sync covers one file's contents or one directory's entries. Of the unsynced changes, a power loss can
keep any subset, within limits that Pillai et al. ("All File Systems Are Not Created Equal", OSDI 2014, table 1)
found to hold on most file systems:

- A file's size changes in order. An append can be cut at a block boundary, but leaves no garbage.
- Each overwritten sector is atomic.
- A rename is atomic, and the changes to one name persist in order.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.external.sim.setup import FileChange
from cluster.sim.rng import SeededRng

SECTOR_BYTES: Final = 512
BLOCK_BYTES: Final = 4_096
FILE_BYTES_MAX: Final = 4 * 1024 * 1024  # a larger file is pinned, because every write reads the whole file


class FileOperation(NamedTuple):
    """A call that a shim reported. The paths are relative to the data directory, which is "."."""

    call: str
    paths: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.call} {' to '.join(self.paths)}".encode(errors="replace").decode()


class _Write(NamedTuple):
    change: FileChange
    old_size: int
    new_size: int
    sectors: dict[int, bytes]  # the overwritten ones, by offset
    appended: bytes

    @property
    def block_boundaries(self) -> range:
        return range((self.old_size // BLOCK_BYTES + 1) * BLOCK_BYTES, self.new_size, BLOCK_BYTES)


@dataclass(eq=False)
class _Inode:
    """A file, a symbolic link or a directory. A pinned directory contains a pinned file, so its own name survives."""

    status: os.stat_result
    is_pinned: bool = False
    data: bytes = b""
    durable_data: bytes = b""
    writes: list[_Write] = field(default_factory=list)
    entries: dict[str, _Inode] = field(default_factory=dict)
    durable_entries: dict[str, _Inode] = field(default_factory=dict)

    @property
    def file_type(self) -> int:
        return stat.S_IFMT(self.status.st_mode)

    def sync_data(self) -> None:
        self.durable_data = self.data
        self.writes.clear()


_Entry = tuple[_Inode, str]  # a directory and a name
_Names = tuple[str, ...]  # the components of a path


class _Relink(NamedTuple):
    """An atomic change to directory entries. None removes an entry."""

    change: FileChange
    targets: dict[_Entry, _Inode | None]

    def persist(self) -> None:
        for (directory, name), inode in self.targets.items():
            _set_entry(directory.durable_entries, name, inode)


class Disk:
    """The disk under one data directory. Call `begin` before each operation, and `finish` after it.

    Attributes:
        pinned_paths: The files whose changes could not be followed.
        can_tear: Whether a power loss could keep a part of the latest operation.
    """

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir
        self._root = _Inode(data_dir.stat(), is_pinned=True)
        self._relinks: list[_Relink] = []  # not yet durable, oldest first
        self._has_native_syncs = False
        self.pinned_paths: set[str] = set()
        self.can_tear = False

    def begin(self, operation: FileOperation) -> None:
        if operation.call != "fsync":
            for path in operation.paths:
                self._scan_path(Path(path).parts, None)

    def finish(self, operation: FileOperation, change: FileChange) -> None:
        """Record the effect of an operation, which may have failed."""
        self.can_tear = False
        paths = [Path(path).parts for path in operation.paths]
        match operation.call, paths:
            case "fsync", [names]:
                if inode := self._find(names):
                    inode.sync_data()
                    self._persist(entry for each in self._relinks for entry in each.targets if entry[0] is inode)
            case "sync", _:
                self._persist(entry for each in self._relinks for entry in each.targets)
                for inode in self._list_inodes():
                    inode.sync_data()
            case "mmap" | "sql", [names]:
                self._pin(names)
            case "ctypes", _:
                self._has_native_syncs = True
            case "rename" | "link", [source, target]:
                self._record_new_name(source, target, change)
            case "rename" | "link", [names]:  # the other path is outside the data directory
                self._scan_path(names, None)
            case _, [names]:
                self._scan_path(names, change)

    def keep(self, operation: FileOperation) -> None:
        """Make the latest operation durable, along with the path and the earlier writes that it needs."""
        for path in operation.paths:
            names = Path(path).parts
            self._persist(self._list_entries(names))
            if (inode := self._find(names)) and operation.call not in ("rename", "link"):
                inode.sync_data()

    # ---- observation ------------------------------------------------------------------------------------------------

    def _find(self, names: _Names) -> _Inode | None:
        inode = self._root
        for name in names:
            if name not in inode.entries:
                return None
            inode = inode.entries[name]
        return inode

    def _list_entries(self, names: _Names) -> list[_Entry]:
        """Return the entries along a path, as far as its directories exist."""
        return [(parent, name) for depth, name in enumerate(names) if (parent := self._find(names[:depth]))]

    def _list_inodes(self) -> list[_Inode]:
        inodes = [self._root]
        for inode in inodes:
            inodes.extend(inode.entries.values())
        return list(dict.fromkeys(inodes))

    def _scan_path(self, names: _Names, change: FileChange | None) -> None:
        """Attribute all differences at and below a path to `change`, or to native code if that is None."""
        entries = self._list_entries(names)
        names = names[: len(entries)]  # start at the first unknown component
        inode = self._scan_entry(entries[-1], names, change) if names else self._root
        if inode is None:
            return
        path = self._data_dir.joinpath(*names)
        try:
            if inode.file_type == stat.S_IFDIR:
                for name in sorted({*os.listdir(path), *inode.entries}):
                    self._scan_path((*names, name), change)
            elif inode.is_pinned or self._has_native_syncs or inode.status.st_size > FILE_BYTES_MAX:
                self._pin(names)
            elif inode.file_type == stat.S_IFLNK:
                inode.data = inode.durable_data = os.readlink(bytes(path))
            elif (data := path.read_bytes()) != inode.data:
                if change is None:
                    self._pin(names)
                else:
                    self._record_write(inode, data, change)
        except PermissionError:
            self._pin(names)

    def _scan_entry(self, entry: _Entry, names: _Names, change: FileChange | None) -> _Inode | None:
        directory, name = entry
        known = directory.entries.get(name)
        found = None
        with suppress(OSError):
            found = _Inode(self._data_dir.joinpath(*names).lstat())
        if known and found and known.file_type == found.file_type:
            known.status = found.status
            return known
        if known or found:
            self._relink({entry: found}, change)
        if found and change is None:
            self._pin(names)
        return found

    def _record_write(self, inode: _Inode, data: bytes, change: FileChange) -> None:
        old = inode.data
        overwritten = data[: len(old)]
        sectors = {}
        if not old.startswith(overwritten):
            for offset in range(0, len(overwritten), SECTOR_BYTES):
                sector = overwritten[offset : offset + SECTOR_BYTES]
                if not old.startswith(sector, offset):
                    sectors[offset] = sector
        write = _Write(change, len(old), len(data), sectors, data[len(old) :])
        self.can_tear = len(sectors) > 1 or bool(write.block_boundaries)
        inode.writes.append(write)
        inode.data = data

    def _record_new_name(self, source: _Names, target: _Names, change: FileChange) -> None:
        inode = self._find(source)
        try:
            if inode is None or not os.path.samestat(inode.status, self._data_dir.joinpath(*target).lstat()):
                return
        except OSError:
            return
        targets: dict[_Entry, _Inode | None] = {self._list_entries(target)[-1]: inode}
        if not os.path.lexists(self._data_dir.joinpath(*source)):
            targets[self._list_entries(source)[-1]] = None
        self._relink(targets, change)
        if inode.is_pinned:
            self._pin(target)

    def _relink(self, targets: dict[_Entry, _Inode | None], change: FileChange | None) -> None:
        replaced = [directory.entries[name] for directory, name in targets if name in directory.entries]
        for (directory, name), inode in targets.items():
            _set_entry(directory.entries, name, inode)
        if change is None or self._has_native_syncs or any(inode.is_pinned for inode in replaced):
            self._persist(targets)
            for (directory, name), inode in targets.items():
                _set_entry(directory.durable_entries, name, inode)
        else:
            self._relinks.append(_Relink(change, targets))

    def _pin(self, names: _Names) -> None:
        entries = self._list_entries(names)
        self._persist(entries)
        for directory, _ in entries:
            directory.is_pinned = True
        if inode := self._find(names):
            inode.is_pinned = True
            inode.sync_data()
            if inode.file_type != stat.S_IFDIR:
                self.pinned_paths.add("/".join(names).encode(errors="replace").decode())

    def _persist(self, entries: Iterable[_Entry]) -> None:
        """Make the changes to these entries durable, and the earlier changes that those depend on."""
        needed = set(entries)
        durable = []
        pending = []
        for relink in reversed(self._relinks):
            if needed.isdisjoint(relink.targets):
                pending.append(relink)
            else:
                durable.append(relink)
                needed.update(relink.targets)
        for relink in reversed(durable):
            relink.persist()
        self._relinks = pending[::-1]

    # ---- power loss -------------------------------------------------------------------------------------------------

    def lose_power(self, keep_chance: float, create_rng: Callable[[FileChange], SeededRng]) -> list[FileChange]:
        """Rewrite the data directory of a stopped node. Return the changes that were lost or torn, oldest first."""
        self._scan_path((), None)
        _remove_contents(self._root, self._data_dir)
        lost = []
        stale: set[_Entry] = set()
        for relink in self._relinks:
            if stale.isdisjoint(relink.targets) and create_rng(relink.change).chance(keep_chance):
                relink.persist()
            else:
                stale.update(relink.targets)
                lost.append(relink.change)
        self._relinks.clear()
        self.can_tear = False
        _revert_entries(self._root)
        for inode in self._list_inodes():
            lost += _revert_data(inode, keep_chance, create_rng)
        _create_contents(self._root, self._data_dir, {})
        return sorted(dict.fromkeys(lost), key=lambda change: change.number)


def _set_entry(entries: dict[str, _Inode], name: str, inode: _Inode | None) -> None:
    if inode is None:
        entries.pop(name, None)
    else:
        entries[name] = inode


def _revert_entries(directory: _Inode) -> None:
    directory.entries = dict(directory.durable_entries)
    for inode in directory.entries.values():
        _revert_entries(inode)


def _revert_data(inode: _Inode, keep_chance: float, create_rng: Callable[[FileChange], SeededRng]) -> list[FileChange]:
    """Apply a random part of the unsynced writes to the durable data, and return the incomplete writes."""
    data = bytearray(inode.durable_data)
    lost = []
    is_size_final = False
    writable_bytes = FILE_BYTES_MAX  # a write beyond a lost append or truncation went to blocks that the file lacks
    for write in inode.writes:
        rng = create_rng(write.change)
        kept = [offset for offset in write.sectors if offset < writable_bytes and rng.chance(keep_chance)]
        for offset in kept:
            sector = write.sectors[offset][: writable_bytes - offset]
            data[offset : offset + len(sector)] = sector
        size = write.old_size
        if not is_size_final and rng.chance(keep_chance):
            size = rng.choice((*write.block_boundaries, write.new_size))
            data += write.appended
            del data[size:]
        if size != write.new_size:
            is_size_final = True
            writable_bytes = min(writable_bytes, size, write.new_size)
        if size != write.new_size or len(kept) < len(write.sectors):
            is_torn = bool(kept) or size != write.old_size
            lost.append(replace(write.change, text=f"{write.change.text} (torn)") if is_torn else write.change)
    inode.data = bytes(data)
    inode.sync_data()
    return lost


def _remove_contents(directory: _Inode, path: Path) -> None:
    path.chmod(stat.S_IRWXU)
    for name, inode in directory.entries.items():
        if inode.file_type == stat.S_IFDIR:
            _remove_contents(inode, path / name)
            if not inode.is_pinned:
                (path / name).rmdir()
        elif not inode.is_pinned:
            (path / name).unlink()


def _create_contents(directory: _Inode, parent: Path, created: dict[_Inode, Path]) -> None:
    for name, inode in directory.entries.items():
        path = parent / name
        if inode.file_type == stat.S_IFDIR:
            path.mkdir(exist_ok=True)
            _create_contents(inode, path, created)
        elif inode.is_pinned:
            continue
        elif inode.file_type == stat.S_IFLNK:
            os.symlink(inode.data, path)
        elif inode in created:
            path.hardlink_to(created[inode])
        else:
            path.write_bytes(inode.data)
            path.chmod(stat.S_IMODE(inode.status.st_mode))
            created[inode] = path
        os.utime(path, ns=(inode.status.st_mtime_ns,) * 2, follow_symlinks=False)
    parent.chmod(stat.S_IMODE(directory.status.st_mode))
