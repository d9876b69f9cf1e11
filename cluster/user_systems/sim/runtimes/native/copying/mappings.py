"""Finds the memory of a process that a fork does not simply copy."""

import mmap
import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from cluster.user_systems.sim.runtimes.native.copying.open_files import (
    DELETED_MARK,
    FileRecorder,
    UnnamedFile,
    create_memory_file,
    save_in_memory,
)
from cluster.user_systems.sim.runtimes.native.copying.remote import PASSED_FD, Call, CopyFailed, RemoteProcess

_REGION: Final = re.compile(
    r"^(\w+)-(\w+) (\S{4}) (\w+) \S+ (\d+) *(.*)\n(?:.*\n)*?VmFlags: (.*)$",
    re.MULTILINE,
)
_PROTECTIONS: Final = {"r": mmap.PROT_READ, "w": mmap.PROT_WRITE, "x": mmap.PROT_EXEC}
# By the flags in /proc/PID/smaps. V8 keeps its heap from a child, and OpenSSL has a page wiped to notice a fork.
_FORK_ADVICE: Final = {"dc": mmap.MADV_DONTFORK, "wf": 18}
_UNSEEN_BYTES_MAX: Final = 1 << 30  # saving shared memory without a descriptor touches every page


class Region(NamedTuple):
    start: int
    size: int
    permissions: str  # such as "rw-s"
    offset: int
    inode: int
    path: str
    flags: Sequence[str]

    @property
    def protection(self) -> int:
        return sum(_PROTECTIONS.get(letter, 0) for letter in self.permissions)


class SharedRegion(NamedTuple):
    """A copy maps this from its own file. Without `unnamed`, that has the region's path."""

    region: Region
    unnamed: UnnamedFile | None


class Advice(NamedTuple):
    """The arguments of madvise. The next number reverses the advice."""

    start: int
    size: int
    number: int


def list_regions(pid: int) -> list[Region]:
    regions = []
    text = os.fsdecode(Path(f"/proc/{pid}/smaps").read_bytes())
    for start, end, permissions, offset, inode, path, flags in _REGION.findall(text):
        size = int(end, 16) - int(start, 16)
        regions.append(Region(int(start, 16), size, permissions, int(offset, 16), int(inode), path, flags.split()))
    return regions


def list_fork_advice(regions: Sequence[Region]) -> list[Advice]:
    """Return the ranges that a child would lack or find empty. Neighbours are joined, since V8 has thousands."""
    ranges: list[Advice] = []
    for flag, number in _FORK_ADVICE.items():
        for region in regions:
            if flag not in region.flags or region.path.startswith("[v"):  # the kernel's own pages, such as [vvar]
                continue
            last = ranges[-1] if ranges else None
            if last and (last.start + last.size, last.number) == (region.start, number):
                ranges[-1] = last._replace(size=last.size + region.size)
            else:
                ranges.append(Advice(region.start, region.size, number))
    return ranges


class MemoryRecorder:
    """Records the shared memory of one node. `root` is the directory of which each copy has its own."""

    def __init__(self, files: FileRecorder, root: Path) -> None:
        self._files = files
        self._root = root
        self._unseen: dict[tuple[str, int], UnnamedFile] = {}  # those that no process has open
        self._saved: set[tuple[UnnamedFile, int, int]] = set()

    def record(self, process: RemoteProcess, regions: Sequence[Region]) -> Iterator[SharedRegion]:
        """Call this once the files of all processes are recorded."""
        programs = {region.path for region in regions if "x" in region.permissions}
        for region in regions:
            is_unnamed = region.path.endswith(DELETED_MARK)
            is_in_root = region.path.startswith(f"{self._root}/")
            if region.permissions.endswith("s") and (is_unnamed or is_in_root):
                yield SharedRegion(region, self._find_unnamed(process, region) if is_unnamed else None)
            elif is_in_root and region.path not in programs:  # a copy would see the original's later writes
                raise CopyFailed("a program has a private mapping of a file in its data")

    def _find_unnamed(self, process: RemoteProcess, region: Region) -> UnnamedFile:
        key = region.path, region.inode
        if key in self._files.unnamed:
            return self._files.unnamed[key]
        if key not in self._unseen:
            self._unseen[key] = UnnamedFile(create_memory_file())
        file = self._unseen[key]
        if (file, region.offset, region.size) not in self._saved:
            self._saved.add((file, region.offset, region.size))
            _save_region(process, region, file.saved_fd)
        return file

    def compact(self) -> None:
        """Drop the empty pages, which each copy would otherwise read again. Call this last."""
        for file in self._unseen.values():
            compacted_fd = save_in_memory(file.saved_fd)
            os.dup2(compacted_fd, file.saved_fd, inheritable=False)
            os.close(compacted_fd)


def _save_region(process: RemoteProcess, region: Region, fd: int) -> None:
    if region.size > _UNSEEN_BYTES_MAX:
        raise CopyFailed(f"a program has over {_UNSEEN_BYTES_MAX >> 30} GiB of shared memory")
    written = process.call(Call.PWRITE, PASSED_FD, region.start, region.size, region.offset, passing=fd)
    if written != region.size:
        raise CopyFailed("a program's shared memory cannot be read")
