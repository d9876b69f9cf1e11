"""The disk model's record of each file, and the functions that apply a power loss to the real files."""

import os
import stat
import tempfile
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from cluster.runtime.platform.file_attributes import write_attributes
from cluster.sim.rng import SeededRng
from cluster.user_systems.sim.setup import FileChange

SECTOR_BYTES: Final = 512
BLOCK_BYTES: Final = 4_096

Names = tuple[str, ...]  # the components of a path
Pieces = dict[int, bytes]  # parts of a file, by offset
CreateRng = Callable[[FileChange], SeededRng]


class Write(NamedTuple):
    """An unsynced change to a file's contents or size."""

    change: FileChange
    old_size: int
    new_size: int
    sectors: Pieces  # the new contents of the overwritten ones
    appended: bytes  # ends at `new_size`, and can follow a hole
    undo: Pieces  # the data that was overwritten or cut off

    @property
    def block_boundaries(self) -> range:
        start = self.new_size - len(self.appended)
        return range((start // BLOCK_BYTES + 1) * BLOCK_BYTES, self.new_size, BLOCK_BYTES)

    @property
    def can_tear(self) -> bool:
        return len(self.sectors) > 1 or bool(self.block_boundaries)


@dataclass(eq=False)
class Inode:
    """A file, a symbolic link or a directory. A pinned directory contains a pinned file, so its own name survives."""

    status: os.stat_result
    is_pinned: bool = False
    size: int = 0
    copy: Pieces = field(default_factory=dict)  # of the contents, from which a removed file is restored
    attributes: dict[str, bytes] = field(default_factory=dict)  # the extended ones, for the same purpose
    record: bytes = b""  # from the `FileTable`, likewise
    writes: deque[Write] = field(default_factory=deque)
    entries: dict[str, Inode] = field(default_factory=dict)
    durable_entries: dict[str, Inode] = field(default_factory=dict)
    former_names: set[str] = field(default_factory=set)
    replacing_rename: int = 0  # the number of the latest rename that put it in the place of another file

    @property
    def file_type(self) -> int:
        return stat.S_IFMT(self.status.st_mode)

    @property
    def file_id(self) -> str:
        return f"{self.status.st_dev}:{self.status.st_ino}"

    def walk(self, names: Names = ()) -> Iterator[tuple[Names, Inode]]:
        """Yield each path in this tree, with a directory before its entries."""
        yield names, self
        for name, inode in self.entries.items():
            yield from inode.walk((*names, name))

    def list_tree(self) -> list[Inode]:
        inodes = [self]
        for inode in inodes:
            inodes.extend(inode.entries.values())
        return list(dict.fromkeys(inodes))

    def set_copy(self, data: bytes) -> None:
        self.copy, self.size = {0: data}, len(data)


def count_bytes(pieces: Pieces) -> int:
    return sum(map(len, pieces.values()))


def compare_sectors(old: bytes, new: bytes, start: int = 0) -> tuple[Pieces, Pieces]:
    """Return the old and the new contents of the sectors that differ. Both versions begin at the offset `start`."""
    overwritten = new[: len(old)]
    before, after = {}, {}
    if not old.startswith(overwritten):
        for offset in range(0, len(overwritten), SECTOR_BYTES):
            sector = overwritten[offset : offset + SECTOR_BYTES]
            if not old.startswith(sector, offset):
                before[start + offset] = old[offset : offset + SECTOR_BYTES]
                after[start + offset] = sector
    return before, after


def revert_data(inode: Inode, path: Path, keep_chance: float, create_rng: CreateRng) -> list[FileChange]:
    """Undo a file's unsynced writes, and apply a random part of them again. Return the incomplete ones."""
    lost = []
    is_size_final = False
    # A write beyond a lost append or truncation went to blocks that the file lacks.
    writable_bytes = max(write.new_size for write in inode.writes)
    with _editing(path, path.lstat()), path.open("r+b", buffering=0) as file:
        fd = file.fileno()
        for write in reversed(inode.writes):
            _write_pieces(fd, write.undo, write.old_size)
        for write in inode.writes:
            rng = create_rng(write.change)
            kept = [offset for offset in write.sectors if offset < writable_bytes and rng.chance(keep_chance)]
            for offset in kept:
                os.pwrite(fd, write.sectors[offset][: writable_bytes - offset], offset)
            size = write.old_size
            if not is_size_final and rng.chance(keep_chance):
                size = rng.choice((*write.block_boundaries, write.new_size))
                _write_pieces(fd, {write.new_size - len(write.appended): write.appended}, size)
            if size != write.new_size:
                is_size_final = True
                writable_bytes = min(writable_bytes, size, write.new_size)
            if size != write.new_size or len(kept) < len(write.sectors):
                is_torn = bool(kept) or size != write.old_size
                lost.append(write.change.as_torn() if is_torn else write.change)
        inode.size = os.fstat(fd).st_size
        if inode.copy:
            inode.set_copy(file.readall())
    inode.writes.clear()
    return lost


def tear_latest_write(inode: Inode, path: Path, rng: SeededRng) -> FileChange:
    """Undo a part of a file's latest write, which must be able to tear. The file's other data becomes durable."""
    write = inode.writes[-1]
    inode.writes.clear()
    with _editing(path, path.lstat()), path.open("r+b", buffering=0) as file:
        if write.block_boundaries:
            inode.size = file.truncate(rng.choice(write.block_boundaries))
        else:
            offsets = rng.sample(list(write.sectors), rng.between(1, len(write.sectors) - 1))
            _write_pieces(file.fileno(), {offset: write.undo[offset] for offset in offsets}, inode.size)
    return write.change.as_torn()


def overwrite(path: Path, pieces: Iterable[tuple[int, bytes]]) -> None:
    """Write data at offsets in a file, without changing its size."""
    status = path.lstat()
    with _editing(path, status), path.open("r+b", buffering=0) as file:
        for offset, data in pieces:
            os.pwrite(file.fileno(), data[: max(0, status.st_size - offset)], offset)


def list_displaced(tree: dict[Names, Inode], other: dict[Names, Inode]) -> list[Names]:
    """Return the paths of `tree` that lead to another inode in `other`, or through another directory."""
    displaced: dict[Names, None] = {}
    for names, inode in tree.items():
        if other.get(names) is not inode or names[:-1] in displaced:
            displaced[names] = None
    return list(displaced)


def rearrange(root: Path, old: dict[Names, Inode], new: dict[Names, Inode]) -> None:
    """Change a real directory tree from one result of `Inode.walk` to another."""
    removed = list_displaced(old, new)
    added = list_displaced(new, old)
    old_names = {inode: names for names, inode in old.items()}
    with tempfile.TemporaryDirectory(dir=root) as staging, ExitStack() as edits:
        for names in sorted({names[:-1] for names in (*removed, *added)} & old.keys() - {()}):
            path = root.joinpath(*names)
            if names not in removed:
                edits.enter_context(_editing(path, path.lstat()))
            elif old[names].file_type == stat.S_IFDIR:
                path.chmod(stat.S_IRWXU)
        staged = {new[names]: Path(staging, str(index)) for index, names in enumerate(added)}
        for inode, path in staged.items():
            if inode not in old_names:
                _restore(inode, path)
            elif inode.file_type != stat.S_IFDIR:
                os.link(root.joinpath(*old_names[inode]), path, follow_symlinks=False)
        for names in reversed(removed):
            (os.rmdir if old[names].file_type == stat.S_IFDIR else os.unlink)(root.joinpath(*names))
        for names in added:
            inode, path = new[names], root.joinpath(*names)
            if inode.file_type == stat.S_IFDIR:
                path.mkdir()
                write_attributes(path, inode.attributes)
                edits.enter_context(_editing(path, inode.status))
            elif os.path.lexists(staged[inode]):
                os.link(staged[inode], path, follow_symlinks=False)
                inode.status = path.lstat()


def _restore(inode: Inode, path: Path) -> None:
    if inode.file_type == stat.S_IFLNK and inode.copy:
        os.symlink(inode.copy[0], path)
        os.utime(path, ns=(inode.status.st_mtime_ns,) * 2, follow_symlinks=False)
    elif inode.file_type == stat.S_IFREG and not inode.is_pinned:
        with path.open("wb") as file, _editing(path, inode.status):
            _write_pieces(file.fileno(), inode.copy, inode.size)
            write_attributes(path, inode.attributes)


def _write_pieces(fd: int, pieces: Pieces, size: int) -> None:
    for offset, data in pieces.items():
        os.pwrite(fd, data, offset)
    os.ftruncate(fd, size)


@contextmanager
def _editing(path: Path, status: os.stat_result) -> Iterator[None]:
    """Make a file or a directory writable, and finally give it the mode and the time in `status`."""
    path.chmod(stat.S_IRWXU)
    yield
    path.chmod(stat.S_IMODE(status.st_mode))
    os.utime(path, ns=(status.st_mtime_ns,) * 2)
