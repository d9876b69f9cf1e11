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
- A move between directories leaves a durable file with one of its two names.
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


class OutsideFile(NamedTuple):
    """A file outside the data directory, after a write or a sync. `old_size` is None after a sync."""

    file_id: str  # DEVICE:INODE
    old_size: int | None
    size: int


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
    former_names: set[str] = field(default_factory=set)

    @property
    def file_type(self) -> int:
        return stat.S_IFMT(self.status.st_mode)

    @property
    def file_id(self) -> str:
        return f"{self.status.st_dev}:{self.status.st_ino}"

    def list_tree(self) -> list[_Inode]:
        inodes = [self]
        for inode in inodes:
            inodes.extend(inode.entries.values())
        return list(dict.fromkeys(inodes))

    def sync_data(self) -> None:
        self.durable_data = self.data
        self.writes.clear()


_Entry = tuple[_Inode, str]  # a directory and a name
_Names = tuple[str, ...]  # the components of a path


class _Relink(NamedTuple):
    """An atomic change to directory entries. None removes an entry. Earlier changes to `needs` persist first."""

    change: FileChange
    targets: dict[_Entry, _Inode | None]
    needs: list[_Entry]

    def persist(self) -> None:
        for (directory, name), inode in self.targets.items():
            _set_entry(directory.durable_entries, name, inode)


class Disk:
    """The disk under one data directory. Call `begin` before each operation, and `finish` after it.

    Attributes:
        pinned_paths: The files whose changes could not be followed.
        can_tear: Whether a power loss could keep a part of the latest operation.
    """

    def __init__(self, data_dir: Path, *, follows_moves: bool = True) -> None:
        self._data_dir = data_dir
        self._follows_moves = follows_moves
        self._outside_sizes: dict[str, tuple[int, int]] = {}  # file ID -> the durable and the current size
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
                for inode in self._root.list_tree():
                    inode.sync_data()
                self._outside_sizes = {file_id: (size, size) for file_id, (_, size) in self._outside_sizes.items()}
            case "mmap" | "sql", [names]:
                self._pin(names)
            case "ctypes", _:
                self._has_native_syncs = True
            case "rename" | "link", [source, target]:
                self._record_new_name(source, target, change)
            case _, [names] if self.is_outside_move(operation):
                self._record_outside_move(names, change)
            case "rename" | "link", [names]:
                self._scan_path(names, None)
            case _, [names]:
                self._scan_path(names, change)

    def is_outside_move(self, operation: FileOperation) -> bool:
        """Return whether an operation moves or links a file into or out of the data directory.

        `finish` then records only the file's durable data. Call it again with a write, which accounts for the rest.
        """
        return self._follows_moves and operation.call in ("rename", "link") and len(operation.paths) == 1

    def record_outside(self, file: OutsideFile) -> None:
        """Track how much of a file is durable, in case the node moves it into the data directory."""
        file_id, old_size, size = file
        if old_size is not None:
            durable_size, _ = self._outside_sizes.get(file_id, (old_size, 0))
            self._outside_sizes[file_id] = min(durable_size, old_size), size
            return
        self._outside_sizes[file_id] = size, size
        for inode in self._root.list_tree():
            if inode.file_id == file_id:  # it has a name here too
                inode.sync_data()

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
        parents: list[_Entry] = []
        if not os.path.lexists(self._data_dir.joinpath(*source)):
            targets[self._list_entries(source)[-1]] = None
            if source[:-1] != target[:-1] and _holds_durably(self._root, set(inode.list_tree())):
                parents = self._list_entries(target[:-1])  # the file must not vanish with a new directory
        self._relink(targets, change, parents)
        if inode.is_pinned:
            self._pin(target)

    def _record_outside_move(self, names: _Names, change: FileChange) -> None:
        path = self._data_dir.joinpath(*names)
        known = self._find(names)
        if not os.path.lexists(path) or (known and os.path.samestat(known.status, path.lstat())):
            self._scan_path(names, change)  # nothing has moved in
        else:
            self._relink({self._list_entries(names)[-1]: self._read_durable_part(path)}, change)

    def _read_durable_part(self, path: Path) -> _Inode:
        inode = _Inode(path.lstat())
        durable_size, size = self._outside_sizes.pop(inode.file_id, (0, 0))
        with suppress(PermissionError):  # the next scan pins it
            if inode.file_type == stat.S_IFDIR:
                inode.entries = {each.name: self._read_durable_part(each) for each in sorted(path.iterdir())}
                inode.durable_entries = dict(inode.entries)
            elif inode.file_type == stat.S_IFREG and inode.status.st_size in (0, size) and size <= FILE_BYTES_MAX:
                inode.data = inode.durable_data = path.read_bytes()[:durable_size]
            else:
                inode.is_pinned = inode.file_type != stat.S_IFLNK
        return inode

    def _relink(
        self, targets: dict[_Entry, _Inode | None], change: FileChange | None, parents: Iterable[_Entry] = ()
    ) -> None:
        replaced = [directory.entries[name] for directory, name in targets if name in directory.entries]
        # A directory's removal must not persist before the moves that emptied it.
        removed = [each for inode in replaced if inode not in targets.values() for each in inode.list_tree()]
        emptied = [(directory, name) for directory in removed for name in directory.former_names]
        needs = [*parents, *emptied] if self._follows_moves else []
        for (directory, name), inode in targets.items():
            _set_entry(directory.entries, name, inode)
            if inode is None:
                directory.former_names.add(name)
        if change is None or self._has_native_syncs or any(inode.is_pinned for inode in replaced):
            self._persist((*targets, *needs))
            for (directory, name), inode in targets.items():
                _set_entry(directory.durable_entries, name, inode)
        else:
            self._relinks.append(_Relink(change, targets, needs))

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
                needed.update(relink.targets, relink.needs)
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
            if stale.isdisjoint((*relink.targets, *relink.needs)) and create_rng(relink.change).chance(keep_chance):
                relink.persist()
            else:
                stale.update(relink.targets)
                lost.append(relink.change)
        self._relinks.clear()
        self._outside_sizes.clear()
        self.can_tear = False
        _revert_entries(self._root)
        for inode in self._root.list_tree():
            lost += _revert_data(inode, keep_chance, create_rng)
        _create_contents(self._root, self._data_dir, {})
        return sorted(dict.fromkeys(lost), key=lambda change: change.number)


def _set_entry(entries: dict[str, _Inode], name: str, inode: _Inode | None) -> None:
    if inode is None:
        entries.pop(name, None)
    else:
        entries[name] = inode


def _holds_durably(directory: _Inode, inodes: set[_Inode]) -> bool:
    return any(each in inodes or _holds_durably(each, inodes) for each in directory.durable_entries.values())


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
        inode.status = path.lstat()
    parent.chmod(stat.S_IMODE(directory.status.st_mode))
