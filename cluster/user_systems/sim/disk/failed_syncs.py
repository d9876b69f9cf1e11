"""`FailedPages`: the pages of one file that a failed sync left unwritten.

Linux marks such a page clean. Reads still return the new data, but no later sync writes it, unless the program first
writes to that page again (Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC 2020). After a
power loss, the page has its old contents, with zeros in place of appended data.

This model loses a page only after a *retry*: a successful sync by the process that saw the failure, through the same
descriptor, or through any if it had no other. Any other sync saves the page, for two reasons:

- Linux would report the failure to each other open descriptor too, whereas the runtime reports it only once.
- Exiting is the accepted response to the failure, although recovery then reads unwritten data from the page cache.
  Losing that data would fail nearly every server, and hide the bugs that their authors can fix.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.user_systems.sim.disk.inodes import BLOCK_BYTES, Write, overwrite
from cluster.user_systems.sim.setup import FileChange

_ANY_FD: Final = -1


class SyncResult(NamedTuple):
    """The end of a sync. `start` differs after each restart of the node.

    `is_only_fd` is 1 if the sync failed, and the process had no other descriptor of the file.
    """

    errno: int = 0
    start: int = 0
    pid: int = 0
    fd: int = 0
    is_only_fd: int = 0


@dataclass
class _Page:
    change: FileChange  # the first that did not reach the disk
    start: int
    undo: list[tuple[int, bytes]] = field(default_factory=list)  # oldest first
    descriptors: set[tuple[int, int]] = field(default_factory=set)  # those that saw a failure, with their process
    is_retried: bool = False


class FailedPages:
    def __init__(self) -> None:
        self._pages: dict[int, _Page] = {}  # by index

    def record_failure(self, writes: Iterable[Write], number: int, result: SyncResult) -> None:
        """Add the pages of the unsynced `writes`. Those after the change `number` came during the sync."""
        pages: dict[int, _Page] = {}
        for write in writes:
            if write.new_size < write.old_size:
                pages = {index: page for index, page in pages.items() if index < write.new_size // BLOCK_BYTES}
                continue
            for offset, old in _split_undo(write):
                index = offset // BLOCK_BYTES
                if write.change.number > number:
                    pages.pop(index, None)
                else:
                    pages.setdefault(index, _Page(write.change, result.start)).undo.append((offset, old))
        self._pages = pages | self._pages
        for page in self._pages.values():
            page.descriptors.add((result.pid, _ANY_FD if result.is_only_fd else result.fd))

    def record_success(self, result: SyncResult) -> None:
        for index, page in list(self._pages.items()):
            if page.descriptors & {(result.pid, result.fd), (result.pid, _ANY_FD)}:
                page.is_retried = True
            elif not page.is_retried or page.start == result.start:  # a restart does not make up for a retry
                del self._pages[index]

    def record_rewrite(self, start: int, end: int) -> None:
        """Forget the pages in a range of bytes. A write makes a whole page dirty, even if it changes nothing."""
        if self._pages and start < end:
            for index in range(start // BLOCK_BYTES, (end - 1) // BLOCK_BYTES + 1):
                self._pages.pop(index, None)

    def revert(self, path: Path) -> list[FileChange]:
        """Give the retried pages the contents that the disk has, and return the lost changes."""
        pages = [page for page in self._pages.values() if page.is_retried]
        overwrite(path, (piece for page in pages for piece in reversed(page.undo)))
        return [replace(page.change, text=f"{page.change.text} (its fsync failed)") for page in pages]


def _split_undo(write: Write) -> Iterator[tuple[int, bytes]]:
    """Yield what the disk has in place of a write's data, in pieces that each lie within a page."""
    yield from write.undo.items()
    if write.appended:
        start = write.new_size - len(write.appended)
        for end in (*write.block_boundaries, write.new_size):
            yield start, bytes(end - start)
            start = end
