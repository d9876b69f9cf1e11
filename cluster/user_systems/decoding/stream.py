"""One direction of a connection, which a generator reads as if it could block.

The generator yields whenever it needs more data, so a decoder never sees how the data was split. It raises `ValueError`
if the data makes no sense.
"""

from collections.abc import Generator
from typing import Final

type Reading[T] = Generator[None, None, T]

KEPT_BYTES_MAX: Final = 16 * 1024  # of one message or value; enough for an ORM's statement with its column list
_LINE_BYTES_MAX = 64 * 1024  # Redis has this limit for an inline command, and HTTP servers have lower ones


class Stream:
    def __init__(self) -> None:
        self.buffer = bytearray()
        self.is_closed = False

    def peek(self) -> Reading[bytes]:
        """Return the next byte, without consuming it."""
        while not self.buffer:
            yield
        return bytes(self.buffer[:1])

    def peek_line(self) -> Reading[bytes]:
        while (end := self.buffer.find(b"\n", 0, _LINE_BYTES_MAX)) < 0:
            if len(self.buffer) >= _LINE_BYTES_MAX:
                raise ValueError("line too long")
            yield
        return bytes(self.buffer[: end + 1])

    def read_line(self) -> Reading[bytes]:
        line = yield from self.peek_line()
        del self.buffer[: len(line)]
        return line.rstrip(b"\r\n")

    def read(self, size: int) -> Reading[bytes]:
        """Consume `size` bytes, and return the first `KEPT_BYTES_MAX` of them."""
        if size < 0:
            raise ValueError("negative size")
        kept_size = min(size, KEPT_BYTES_MAX)
        while len(self.buffer) < kept_size:
            yield
        kept = bytes(self.buffer[:kept_size])
        while len(self.buffer) < size:
            size -= len(self.buffer)
            self.buffer.clear()
            yield
        del self.buffer[:size]
        return kept

    def read_terminated(self, size: int) -> Reading[bytes]:
        """Like `read`, but also consume the line ending that must follow."""
        kept = yield from self.read(size)
        if (yield from self.read(2)) != b"\r\n":
            raise ValueError("wrong size")
        return kept

    def read_until_closed(self) -> Reading[bytes]:
        while not self.is_closed:
            yield
            del self.buffer[KEPT_BYTES_MAX:]
        return (yield from self.read(len(self.buffer)))
