"""Length-prefixed frames and the messages in them. Sans-IO: this module opens no socket.

A frame is the body's length as 4 big-endian bytes, followed by a msgpack body.

Invariant: input is untrusted. Malformed or oversized data raises `ProtocolError` and no other exception.
"""

import struct
from collections.abc import Callable
from typing import Any, Final

import msgspec

from cluster.core.errors import UNDECODABLE, ProtocolError
from cluster.core.types import FRAME_BYTES_MAX

HEADER_BYTES: Final = 4

_length_at: Final = struct.Struct("!I").unpack_from
_encoder: Final = msgspec.msgpack.Encoder()


class Codec[T]:
    """Encodes and decodes the frames of one union of message types, such as `Codec(RaftMessage)`."""

    def __init__(self, union: Any) -> None:
        self._decode: Callable[[bytes | memoryview], T] = msgspec.msgpack.Decoder(union).decode

    def encode(self, message: Any) -> bytes:
        """Return one frame, including its header. Raise `ProtocolError` if it exceeds `FRAME_BYTES_MAX`."""
        body = _encoder.encode(message)
        if len(body) > FRAME_BYTES_MAX:
            raise ProtocolError(f"message of {len(body)} bytes exceeds the limit of {FRAME_BYTES_MAX}")
        return len(body).to_bytes(HEADER_BYTES, "big") + body

    def decode_body(self, body: bytes | memoryview) -> T:
        """Decode one frame body. Raise `ProtocolError` unless it is a message of this union."""
        try:
            return self._decode(body)
        except UNDECODABLE as error:
            raise ProtocolError(f"malformed message: {error}") from error

    def decode_bodies(self, bodies: list[bytes]) -> list[T]:
        """Decode several frame bodies, as `decode_body` does."""
        try:
            return list(map(self._decode, bodies))
        except UNDECODABLE as error:
            raise ProtocolError(f"malformed message: {error}") from error


class FrameSplitter:
    """Splits a byte stream into frame bodies, and buffers a partial frame until the rest arrives."""

    def __init__(self, limit_bytes: int = FRAME_BYTES_MAX) -> None:
        self._buffer = bytearray()
        self._limit_bytes = limit_bytes

    @property
    def buffered_bytes(self) -> int:
        """The size of the buffered partial frame. If it is not zero at the end of a file, the file is truncated."""
        return len(self._buffer)

    def feed(self, data: bytes) -> list[bytes]:
        """Return the bodies that `data` completes. Raise `ProtocolError` as soon as a header exceeds the limit."""
        buffer = self._buffer
        if not buffer:  # fast path: most reads hold whole frames, which are split without copying into the buffer
            if len(data) == HEADER_BYTES + int.from_bytes(data[:HEADER_BYTES], "big") <= self._limit_bytes:
                return [data[HEADER_BYTES:]]
            bodies, end = self._split_frames(data)
            if end < len(data):
                buffer += data[end:]
            return bodies
        buffer += data
        bodies, end = self._split_frames(buffer)
        if end:
            del buffer[:end]
        return bodies

    def _split_frames(self, data: bytes | bytearray) -> tuple[list[bytes], int]:
        """Return the bodies of the complete frames in `data`, and the offset at which the last one ends."""
        bodies: list[bytes] = []
        begin = HEADER_BYTES
        end = 0
        while begin <= len(data):
            (length,) = _length_at(data, end)
            if length > self._limit_bytes:
                raise ProtocolError(f"frame of {length} bytes exceeds the limit of {self._limit_bytes}")
            if begin + length > len(data):
                break
            end = begin + length
            bodies.append(bytes(data[begin:end]))
            begin = end + HEADER_BYTES
        return bodies, end
