"""`MappedCopy`: finds the stores to a memory-mapped file, which no system call reports.

The disk keeps a copy of each such file. Before a sync, a truncation, a removal or a power loss, the sectors that differ
from the copy become one unsynced write. The file is read only while the node waits, because its stores do not.
"""

from typing import Final

from cluster.user_systems.sim.disk.inodes import Pieces, compare_sectors

STORE: Final = "mapped write"  # the call of the `FileOperation` that stands for those sectors
# SQLite rebuilds this index after a crash, and shares it with programs on machines that keep their power.
SCRATCH_SUFFIX: Final = "-shm"
MAPPED_BYTES_MAX: Final = 4 * 1024 * 1024  # without the pieces that are all zeros; each sync reads the whole file


class MappedCopy:
    """The pieces of all versions must begin at the same offsets. A missing piece is all zeros."""

    def __init__(self, pieces: Pieces) -> None:
        self._pieces = pieces

    def truncate(self, size: int) -> None:
        self._pieces = {offset: data[: size - offset] for offset, data in self._pieces.items() if offset < size}

    def update(self, pieces: Pieces) -> tuple[Pieces, Pieces]:
        """Replace the copy, and return the old and the new contents of the sectors that differ."""
        before: Pieces = {}
        after: Pieces = {}
        for offset in sorted(self._pieces.keys() | pieces.keys()):
            old = self._pieces.get(offset, b"")
            new = pieces.get(offset, bytes(len(old)))
            undo, sectors = compare_sectors(old.ljust(len(new), b"\0"), new, offset)
            before |= undo
            after |= sectors
        self._pieces = pieces
        return before, after
