"""`Disk`: tracks which changes to a node's data directory are durable, and undoes the others at a power loss.

Killing a process loses none of its writes, because the kernel still has them, so a crash cannot reveal a missing fsync.
The node therefore uses real files, while this model keeps an undo log beside them: the unsynced `Write`s of each
`Inode`, and a `_Relink` for each unsynced change to a name. A sync removes records from that log. A power loss undoes
the remaining ones in the real directory, except for a random part that is taken to have reached the disk.

For example, a node replaces its durable file `state`, and syncs nothing:

    create tmp           A `_Relink` gives the name `tmp` to a new inode.
    write tmp            That inode gets a `Write`, which records that its size was 0.
    rename tmp to state  One `_Relink` removes `tmp`, and gives the name `state` to the inode.

If a power loss discards the creation, it also discards the rename, which changes the same name. Without the rename,
`state` has its old contents. But the write is independent of both, so the rename can survive without it, and leave
`state` empty. Syncing `tmp` before the rename rules that out. Syncing the directory afterwards rules out the old file.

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

import math
import os
import stat
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.runtime.platform.file_attributes import read_attributes
from cluster.user_systems.sim.disk.inodes import (
    CreateRng,
    Inode,
    Names,
    Write,
    compare_sectors,
    count_bytes,
    list_displaced,
    rearrange,
    revert_data,
)
from cluster.user_systems.sim.setup import FileChange

FILE_BYTES_MAX: Final = 4 * 1024 * 1024  # a shim's larger file is pinned, because every write reads the whole file


class Target(NamedTuple):
    """What only the native runtime reports about a call. The offset of a truncation is the new size."""

    offset: int = 0
    length: int = 0
    unnamed_inode: int = 0  # set if the name by which the file was opened has been removed
    thread: int = 0


class FileOperation(NamedTuple):
    """A call that a node reported. The paths are relative to the data directory, which is "."."""

    call: str
    paths: tuple[str, ...]
    target: Target = Target()

    def __str__(self) -> str:
        return f"{self.call} {' to '.join(self.paths)}".encode(errors="replace").decode()


class OutsideFile(NamedTuple):
    """A file outside the data directory, after a write or a sync. `old_size` is None after a sync."""

    file_id: str  # DEVICE:INODE
    old_size: int | None
    size: int


Entry = tuple[Inode, str]  # a directory and a name


@dataclass(slots=True)
class _Relink:
    """An atomic change to directory entries. None removes an entry. Earlier changes to `needs` persist first."""

    change: FileChange
    targets: dict[Entry, Inode | None]
    needs: list[Entry]
    held_bytes: int  # in the copies of the files that it removes
    next_resize: tuple[Inode, int] | None = None  # the first later change of a file's size, by its number

    def persist(self) -> None:
        for (directory, name), inode in self.targets.items():
            _set_entry(directory.durable_entries, name, inode)


class Disk:
    """The disk under one data directory. Call `begin` before each operation, and `finish` after it.

    Attributes:
        pinned_paths: The files whose changes could not be followed.
        untested_paths: Those of them that the native runtime knows to be mapped, and to need syncs.
        can_tear: Whether a power loss could keep a part of the latest operation.
    """

    def __init__(self, data_dir: Path, *, follows_moves: bool = True) -> None:
        self._data_dir = data_dir
        self._follows_moves = follows_moves
        self._outside_sizes: dict[str, tuple[int, int]] = {}  # file ID -> the durable and the current size
        self._root = Inode(data_dir.stat(), is_pinned=True)
        self._relinks: list[_Relink] = []  # not yet durable, oldest first
        self._orders_relinks = False
        self._has_native_syncs = False
        self.pinned_paths: set[str] = set()
        self.untested_paths: set[str] = set()
        self.can_tear = False

    def begin(self, operation: FileOperation) -> None:
        if operation.call != "fsync":
            for path in operation.paths:
                self._scan_path(Path(path).parts, None)
        if operation.call in ("remove", "rename"):
            last = Path(operation.paths[-1]).parts
            if top := self._find(last):
                for names, inode in top.walk(last):
                    self._save_metadata(inode, self._data_dir.joinpath(*names))

    def finish(self, operation: FileOperation, change: FileChange) -> None:
        """Record the effect of an operation, which may have failed."""
        self.can_tear = False
        paths = [Path(path).parts for path in operation.paths]
        match operation.call, paths:
            case "fsync", [names]:
                if inode := self._find(names):
                    inode.writes.clear()
                    self._persist(entry for each in self._relinks for entry in each.targets if entry[0] is inode)
            case "sync", _:
                self._persist(entry for each in self._relinks for entry in each.targets)
                for inode in self._root.list_tree():
                    inode.writes.clear()
                self._outside_sizes = {file_id: (size, size) for file_id, (_, size) in self._outside_sizes.items()}
            case "mmap" | "sql", [names]:
                self._pin(names)
            case "ctypes", _:
                self.expect_native_syncs()
            case "rename" | "link", [source, target]:
                self._record_new_name(source, target, change)
            case _, [names] if self.is_outside_move(operation):
                self._record_outside_move(names, change)
            case "rename" | "link", [names]:
                self._scan_path(names, None)
            case _, [names]:
                self._scan_path(names, change)

    def expect_native_syncs(self) -> None:
        """Pin every file from now on, because native code may sync it unobserved."""
        self._has_native_syncs = True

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
                inode.writes.clear()

    def keep(self, operation: FileOperation) -> None:
        """Make the latest operation durable, along with the path and the earlier writes that it needs."""
        for path in operation.paths:
            names = Path(path).parts
            self._persist(self._list_entries(names))
            if (inode := self._find(names)) and operation.call not in ("rename", "link"):
                inode.writes.clear()

    # ---- observation ------------------------------------------------------------------------------------------------

    def _find(self, names: Names) -> Inode | None:
        inode = self._root
        for name in names:
            if name not in inode.entries:
                return None
            inode = inode.entries[name]
        return inode

    def _list_entries(self, names: Names) -> list[Entry]:
        """Return the entries along a path, as far as its directories exist."""
        return [(parent, name) for depth, name in enumerate(names) if (parent := self._find(names[:depth]))]

    def _scan_path(self, names: Names, change: FileChange | None) -> None:
        """Attribute all differences at and below a path to `change`, or to native code if that is None."""
        entries = self._list_entries(names)
        names = names[: len(entries)]  # start at the first unknown component
        inode = self._scan_entry(entries[-1], names, change) if names else self._root
        if inode is None:
            return
        try:
            if inode.file_type == stat.S_IFDIR:
                self._scan_directory(inode, names, change)
            elif inode.is_pinned or self._has_native_syncs:
                self._pin(names)
            elif inode.file_type == stat.S_IFLNK:
                inode.set_copy(os.readlink(bytes(self._data_dir.joinpath(*names))))
            else:
                self._scan_file(inode, names, change)
        except PermissionError:
            self._pin(names)

    def _scan_directory(self, inode: Inode, names: Names, change: FileChange | None) -> None:
        for name in sorted({*os.listdir(self._data_dir.joinpath(*names)), *inode.entries}):
            self._scan_path((*names, name), change)

    def _scan_file(self, inode: Inode, names: Names, change: FileChange | None, /) -> None:
        old = inode.copy.get(0, b"")
        data = self._data_dir.joinpath(*names).read_bytes() if inode.status.st_size <= FILE_BYTES_MAX else None
        if data == old:
            return
        if data is None or change is None:
            self._pin(names)
            return
        undo, sectors = compare_sectors(old, data)
        undo[len(data)] = old[len(data) :]
        self._add_write(inode, Write(change, len(old), len(data), sectors, data[len(old) :], undo))
        inode.set_copy(data)

    def _scan_entry(self, entry: Entry, names: Names, change: FileChange | None) -> Inode | None:
        directory, name = entry
        known = directory.entries.get(name)
        found = None
        with suppress(OSError):
            found = Inode(self._data_dir.joinpath(*names).lstat())
        if known and found and known.file_type == found.file_type:
            known.status = found.status
            return known
        if known or found:
            self._relink({entry: found}, change)
        if found and change is None:
            self._pin(names)
        return found

    def _save_metadata(self, inode: Inode, path: Path) -> None:
        """Remember what a power loss needs, besides the contents, to create a file or a directory again."""
        with suppress(OSError):
            inode.attributes = read_attributes(path)
            if stat.S_IFMT((status := path.lstat()).st_mode) == inode.file_type:
                inode.status = status

    def _add_write(self, inode: Inode, write: Write) -> None:
        self.can_tear = write.can_tear
        if write.new_size != write.old_size:
            for relink in takewhile(lambda each: not each.next_resize, reversed(self._relinks)):
                relink.next_resize = inode, write.change.number
        inode.writes.append(write)
        inode.size = write.new_size

    def _record_new_name(self, source: Names, target: Names, change: FileChange) -> None:
        inode = self._find(source)
        try:
            if inode is None or not os.path.samestat(inode.status, self._data_dir.joinpath(*target).lstat()):
                return
        except OSError:
            return
        targets: dict[Entry, Inode | None] = {self._list_entries(target)[-1]: inode}
        parents: list[Entry] = []
        if not os.path.lexists(self._data_dir.joinpath(*source)):
            targets[self._list_entries(source)[-1]] = None
            if source[:-1] != target[:-1] and _holds_durably(self._root, set(inode.list_tree())):
                parents = self._list_entries(target[:-1])  # the file must not vanish with a new directory
        if self._find(target):
            inode.replacing_rename = change.number
        self._relink(targets, change, parents)
        if inode.is_pinned:
            self._pin(target)

    def _record_outside_move(self, names: Names, change: FileChange) -> None:
        path = self._data_dir.joinpath(*names)
        known = self._find(names)
        if not os.path.lexists(path) or (known and os.path.samestat(known.status, path.lstat())):
            self._scan_path(names, change)  # nothing has moved in
        else:
            self._relink({self._list_entries(names)[-1]: self._read_durable_part(path)}, change)

    def _read_durable_part(self, path: Path) -> Inode:
        inode = Inode(path.lstat())
        durable_size, size = self._outside_sizes.pop(inode.file_id, (0, 0))
        with suppress(PermissionError):  # the next scan pins it
            if inode.file_type == stat.S_IFDIR:
                inode.entries = {each.name: self._read_durable_part(each) for each in sorted(path.iterdir())}
                inode.durable_entries = dict(inode.entries)
            elif inode.file_type == stat.S_IFREG and inode.status.st_size in (0, size) and size <= FILE_BYTES_MAX:
                inode.set_copy(path.read_bytes()[:durable_size])
            else:
                inode.is_pinned = inode.file_type != stat.S_IFLNK
        return inode

    def _relink(
        self, targets: dict[Entry, Inode | None], change: FileChange | None, parents: Iterable[Entry] = ()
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
            if self._orders_relinks and change and self._relinks:  # an unreported change has no place in the order
                needs += self._relinks[-1].targets
            self._persist((*targets, *needs))
            for (directory, name), inode in targets.items():
                _set_entry(directory.durable_entries, name, inode)
        else:
            self._relinks.append(_Relink(change, targets, needs, sum(count_bytes(each.copy) for each in removed)))

    def _pin(self, names: Names) -> None:
        entries = self._list_entries(names)
        self._persist(entries)
        for directory, _ in entries:
            directory.is_pinned = True
        if inode := self._find(names):
            inode.is_pinned = True
            inode.writes.clear()
            if inode.file_type != stat.S_IFDIR:
                self.pinned_paths.add(display_path(names))

    def _persist(self, entries: Iterable[Entry], before: float = math.inf) -> None:
        """Make the changes to these entries durable, and the earlier changes that those depend on."""
        needed = set(entries)
        durable: list[_Relink] = []
        pending = []
        for relink in reversed(self._relinks):
            is_needed = (self._orders_relinks and durable) or not needed.isdisjoint(relink.targets)
            if not is_needed or relink.change.number >= before:
                pending.append(relink)
            else:
                durable.append(relink)
                needed.update(relink.targets, relink.needs)
        for relink in reversed(durable):
            relink.persist()
        self._relinks = pending[::-1]

    # ---- power loss -------------------------------------------------------------------------------------------------

    def lose_power(self, keep_chance: float, create_rng: CreateRng) -> list[FileChange]:
        """Rewrite the data directory of a stopped node. Return the changes that were lost or torn, oldest first."""
        self._scan_before_power_loss()
        lost_relinks: list[_Relink] = []
        stale: set[Entry] = set()
        for relink in self._relinks:
            can_persist = not stale if self._orders_relinks else stale.isdisjoint((*relink.targets, *relink.needs))
            if can_persist and create_rng(relink.change).chance(keep_chance):
                relink.persist()
            else:
                stale.update(relink.targets)
                lost_relinks.append(relink)
        self._relinks.clear()
        self._outside_sizes.clear()
        self.can_tear = False
        self._revert_names()
        lost: list[FileChange] = []
        lost_numbers = {each.change.number for each in lost_relinks}
        for names, inode in self._root.walk():
            had_data = inode.size > 0
            if changes := self._revert_file(inode, names, keep_chance, create_rng):
                emptied = display_path(names) if had_data and not inode.size else ""
                renamed = 0 if inode.replacing_rename in lost_numbers else inode.replacing_rename
                lost += (
                    replace(each, emptied=emptied, ext4_rule="replace" if each.number < renamed else "")
                    for each in changes
                )
        lost_numbers.update(each.number for each in lost)
        lost[:0] = (_describe_lost_relink(each, lost_numbers) for each in lost_relinks)
        return sorted(dict.fromkeys(lost), key=lambda change: change.number)

    def _revert_file(self, inode: Inode, names: Names, keep_chance: float, create_rng: CreateRng) -> list[FileChange]:
        return revert_data(inode, self._data_dir.joinpath(*names), keep_chance, create_rng) if inode.writes else []

    def _scan_before_power_loss(self) -> None:
        self._scan_path((), None)

    def _revert_names(self) -> None:
        old = dict(self._root.walk())
        _revert_entries(self._root)
        self._data_dir.chmod(stat.S_IMODE(self._data_dir.stat().st_mode) | stat.S_IRWXU)
        self._rearrange(old, dict(self._root.walk()))

    def _rearrange(self, old: dict[Names, Inode], new: dict[Names, Inode]) -> None:
        renamed = {new[names] for names in list_displaced(new, old)}
        for names, inode in old.items():
            if inode in renamed:
                self._save_metadata(inode, self._data_dir.joinpath(*names))
        rearrange(self._data_dir, old, new)


def display_path(names: Names) -> str:
    return "/".join(names).encode(errors="replace").decode()


def _describe_lost_relink(relink: _Relink, lost_numbers: set[int]) -> FileChange:
    if relink.next_resize is None:
        return relink.change
    inode, number = relink.next_resize
    # A file that has lost its name is not reverted, and so still has its unsynced writes.
    is_saved = number not in lost_numbers and all(write.change.number != number for write in inode.writes)
    return replace(relink.change, ext4_rule="journal") if is_saved else relink.change


def _set_entry(entries: dict[str, Inode], name: str, inode: Inode | None) -> None:
    if inode is None:
        entries.pop(name, None)
    else:
        entries[name] = inode


def _holds_durably(directory: Inode, inodes: set[Inode]) -> bool:
    return any(each in inodes or _holds_durably(each, inodes) for each in directory.durable_entries.values())


def _revert_entries(directory: Inode) -> None:
    directory.entries = dict(directory.durable_entries)
    for inode in directory.entries.values():
        _revert_entries(inode)
