"""The router's ends of one node process's stdin, stdout and stderr. No operation blocks.

The router reads messages from the sender's stdout, and writes them to the receiver's stdin. If a node *floods* the
router with messages, the router stops reading from that node for a while.
"""

import array
import fcntl
import math
import os
import termios
from collections import deque
from typing import Final, NamedTuple

from cluster.core.types import Micros
from cluster.user_systems.protocol.message import LineSplitter
from cluster.user_systems.router.launcher import Handover

# The most bytes to transfer per pipe and loop iteration, so that a flooding node delays the others only briefly.
READ_BYTES_MAX: Final = 16 * 1024
# After the router resumes reading from a node that flooded it, this lower limit applies for one second.
FLOOD_READ_BYTES_MAX: Final = 1024
WRITE_BYTES_MAX: Final = 64 * 1024
# `NodePipes` logs its writes to stdin, to measure the age of unread input. It prunes the log after this many writes.
_PRUNE_INTERVAL_WRITES = 1_024


class PipeDescriptors(NamedTuple):
    """The file descriptors that a new node process passes to the router.

    The router keeps `stdin_read`, because some operating systems report a pipe's unread bytes only on the read end.
    """

    stdin_read: int
    stdin_write: int
    stdout_read: int
    stderr_read: int
    sync_listener: int | None = None


class NodePipes:
    """The pipes of one node process. `process` is the message with which the process passed them to the router."""

    def __init__(self, process: Handover, descriptors: PipeDescriptors) -> None:
        self.node = process.node
        self.epoch = process.epoch
        self.pid = process.pid
        self._stdin_read, self.stdin, self.stdout, self.stderr, self.sync_listener = descriptors
        for descriptor in (self.stdin, self.stdout, self.stderr):
            os.set_blocking(descriptor, False)
        self.splitter = LineSplitter()
        self.is_connected = True  # stdin is open
        self.flooding_until_us: Micros = 0
        self._writes: deque[tuple[Micros, bytes]] = deque()  # the newest writes, which may be unread
        self._writes_bytes = 0
        self._prune_at_length = _PRUNE_INTERVAL_WRITES

    def write(self, buffer: bytearray, now_us: Micros) -> bytes:
        """Write as much of `buffer` as fits to stdin, and return the written bytes."""
        data = bytes(buffer[:WRITE_BYTES_MAX])
        try:
            data = data[: os.write(self.stdin, data)]
        except BlockingIOError:
            return b""
        self._writes.append((now_us, data))
        self._writes_bytes += len(data)
        if len(self._writes) > self._prune_at_length or self._writes_bytes > 4 * WRITE_BYTES_MAX:
            self._prune_consumed_writes(count_unread_bytes(self._stdin_read))
            self._prune_at_length = len(self._writes) + _PRUNE_INTERVAL_WRITES
        return data

    def _prune_consumed_writes(self, unread_bytes: int) -> None:
        """Forget the logged writes that the node has fully read. `unread_bytes` are still in the stdin pipe."""
        while self._writes and self._writes_bytes - len(self._writes[0][1]) >= unread_bytes:
            self._writes_bytes -= len(self._writes.popleft()[1])

    def unread_input(self, now_us: Micros) -> tuple[int, Micros]:
        """Return the number of lines in the stdin pipe, and the time since the oldest was written."""
        unread_bytes = count_unread_bytes(self._stdin_read)
        self._prune_consumed_writes(unread_bytes)
        if not self._writes:
            return 0, 0
        unread = b"".join(data for _, data in self._writes)[-unread_bytes:]
        return unread.count(b"\n"), now_us - self._writes[0][0]

    def close_stdin(self) -> None:
        self.is_connected = False
        os.close(self._stdin_read)
        os.close(self.stdin)


def read_available(descriptor: int, bytes_max: int = READ_BYTES_MAX) -> bytes | None:
    """Return some data, b"" at the end of the stream, or None if nothing is available."""
    try:
        return os.read(descriptor, bytes_max)
    except BlockingIOError:
        return None


def count_reads(descriptor: int) -> int:
    """Return how many calls of `read_available` consume the data that is in a pipe now."""
    return math.ceil(count_unread_bytes(descriptor) / READ_BYTES_MAX)


def count_unread_bytes(descriptor: int) -> int:
    count = array.array("i", [0])
    fcntl.ioctl(descriptor, termios.FIONREAD, count)
    return count[0]
