"""Durable appends to the newest segment of a write-ahead log. All calls block.

Where the file system allows it, whole blocks are written with `O_DIRECT | O_DSYNC`, in one system call. Elsewhere
each append is a write followed by a sync, which takes twice the CPU time.

Invariants:
- `append` returns only when the data is on the device.
- A direct append rewrites the last partial block, as a write through the page cache does. The block's existing bytes
  stay the same, so an interrupted write can damage only new data.
"""

import errno
import mmap
import os
from pathlib import Path
from typing import Final

from cluster.runtime.platform.files import DIRECT_WRITE_FLAGS
from cluster.storage.segment_files import sync_data, write_at

# A multiple of every device's sector and of the memory page.
BLOCK_BYTES: Final = 4_096
_BUFFER_BYTES: Final = 64 * 1024
# Errors with which a file system rejects direct I/O.
_DIRECT_IO_ERRORS: Final = (errno.EINVAL, errno.ENOTSUP, errno.EOPNOTSUPP)


class SegmentTail:
    """The newest segment, a file of `size` bytes. It holds durable data before `offset`, and zeros from there on."""

    __slots__ = ("_buffer", "_direct", "fd", "number", "offset", "size")

    def __init__(self, path: Path, number: int, size: int, offset: int) -> None:
        """Open and sync the segment. Raises `OSError`."""
        self.number = number
        self.size = size
        self.offset = offset
        # Page-aligned, as direct I/O requires. It starts with the log's last partial block.
        self._buffer = mmap.mmap(-1, _BUFFER_BYTES)
        self.fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)
        # The previous process may have crashed before its sync, leaving recovered data only in the page cache.
        sync_data(self.fd)
        self._direct = False
        block_start = offset - offset % BLOCK_BYTES
        self._buffer[: offset - block_start] = os.pread(self.fd, offset - block_start, block_start)
        if size % BLOCK_BYTES == 0 and block_start < size:
            self._try_direct_io(path, block_start)

    def append(self, data: bytes) -> None:
        """Append `data` durably. Raises `OSError`; the log is then unusable."""
        if self._direct:
            self._append_blocks(data)
        else:
            write_at(self.fd, data, self.offset)
            sync_data(self.fd)
        self.offset += len(data)

    def close(self) -> None:
        os.close(self.fd)

    def _append_blocks(self, data: bytes) -> None:
        begin = self.offset % BLOCK_BYTES
        end = begin + len(data)
        padded_end = -(-end // BLOCK_BYTES) * BLOCK_BYTES
        buffer = self._buffer
        if padded_end > _BUFFER_BYTES:
            buffer = mmap.mmap(-1, padded_end)
            buffer[:begin] = self._buffer[:begin]
        buffer[begin:end] = data
        buffer[end:padded_end] = bytes(padded_end - end)
        _write_blocks(self.fd, buffer, padded_end, self.offset - begin)
        partial_bytes = end % BLOCK_BYTES
        self._buffer[:partial_bytes] = buffer[end - partial_bytes : end]

    def _try_direct_io(self, path: Path, block_start: int) -> None:
        """Switch to direct I/O if rewriting the last block works. File systems may reject the flag or the write."""
        if not DIRECT_WRITE_FLAGS:
            return
        fd = -1
        try:
            fd = os.open(path, os.O_RDWR | os.O_CLOEXEC | DIRECT_WRITE_FLAGS)
            _write_blocks(fd, self._buffer, BLOCK_BYTES, block_start)
        except OSError as error:
            if fd >= 0:
                os.close(fd)
            if error.errno not in _DIRECT_IO_ERRORS:
                os.close(self.fd)
                raise
            return
        os.close(self.fd)
        self.fd = fd
        self._direct = True


def _write_blocks(fd: int, buffer: mmap.mmap, length: int, offset: int) -> None:
    with memoryview(buffer) as view:
        done = 0
        while done < length:
            with view[done:length] as remaining:
                done += os.pwritev(fd, [remaining], offset + done)
