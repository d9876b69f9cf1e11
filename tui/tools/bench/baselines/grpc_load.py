"""A minimal gRPC load generator, with which `bench raft` measures etcd for comparison with faultline.

It keeps a fixed number of put calls in flight over one HTTP/2 connection. Each call occupies a *slot*, and a slot
starts its next call as soon as the previous one ends.

A general-purpose gRPC client uses more CPU per call than etcd does. To use less, this one encodes its requests in
advance, and parses responses only far enough to detect the end of a call (RFC 9113 §4–6).

Invariant: a call waits until it fits in the server's connection-level flow-control window.
"""

import asyncio
import struct
import time
from collections import deque
from typing import Final, cast

from cluster.lab.node.listener import set_nodelay
from tui.tools.bench.baselines.interface import LoadCounter, encode_requests

_PREFACE: Final = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
# HTTP/2 frame types.
_DATA = 0
_HEADERS = 1
_RST_STREAM = 3
_SETTINGS = 4
_PING = 6
_GOAWAY = 7
_WINDOW_UPDATE = 8
# HTTP/2 frame flags.
_END_STREAM = 1
_ACK = 1
_END_HEADERS = 4
_INITIAL_WINDOW_SIZE: Final = 4  # the identifier of the setting
_WINDOW_DEFAULT: Final = 65_535
_WINDOW_MAX: Final = 2**31 - 1
_FRAME_HEADER_BYTES: Final = 9


class GrpcLoad(asyncio.Protocol):
    """One connection with `slot_count` calls in flight. A call that ends without a response counts as failed."""

    def __init__(self, path: bytes, slot_count: int, counter: LoadCounter) -> None:
        self._headers = _encode_headers(path)
        self._counter = counter
        self._messages = encode_requests(
            slot_count, lambda slot, key, value: _encode_grpc_message(encode_put_request(key.encode(), value.encode()))
        )
        self._next_request = [0] * slot_count
        self._calls: dict[int, _Call] = {}
        self._waiting: deque[int] = deque()  # slots blocked by flow control
        self._stream = -1
        self._window = _WINDOW_DEFAULT
        self._buffer = b""
        self._transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        set_nodelay(self._transport)
        settings = _encode_frame(_SETTINGS, 0, 0, struct.pack(">HI", _INITIAL_WINDOW_SIZE, _WINDOW_MAX))
        widen = _encode_frame(_WINDOW_UPDATE, 0, 0, struct.pack(">I", _WINDOW_MAX - _WINDOW_DEFAULT))
        self._transport.write(_PREFACE + settings + widen)

    def begin(self) -> None:
        self._transport.write(b"".join(self._start_call(slot) for slot in range(len(self._messages))))

    def close(self) -> None:
        self._transport.abort()

    def data_received(self, data: bytes) -> None:
        buffer = self._buffer + data if self._buffer else data
        out: list[bytes] = []
        at = 0
        end = len(buffer)
        while end - at >= _FRAME_HEADER_BYTES:
            length = buffer[at] << 16 | buffer[at + 1] << 8 | buffer[at + 2]
            after = at + _FRAME_HEADER_BYTES + length
            if after > end:
                break
            stream = int.from_bytes(buffer[at + 5 : at + 9], "big") & _WINDOW_MAX
            self._handle_frame(buffer[at + 3], buffer[at + 4], stream, buffer[at + _FRAME_HEADER_BYTES : after], out)
            at = after
        self._buffer = buffer[at:]
        if out:
            self._transport.write(b"".join(out))

    def _handle_frame(self, kind: int, flags: int, stream: int, payload: bytes, outgoing_frames: list[bytes]) -> None:
        if kind in (_DATA, _HEADERS, _RST_STREAM):
            call = self._calls.get(stream)
            if call is not None:
                call.has_response = call.has_response or kind == _DATA
                if kind == _RST_STREAM or flags & _END_STREAM:
                    self._finish_call(stream, call, outgoing_frames)
        elif kind == _WINDOW_UPDATE and stream == 0:
            self._window += int.from_bytes(payload, "big")
            while self._waiting and (frames := self._start_call(self._waiting.popleft())):
                outgoing_frames.append(frames)
        elif kind in (_SETTINGS, _PING) and not flags & _ACK:
            outgoing_frames.append(_encode_frame(kind, _ACK, 0, payload if kind == _PING else b""))
        elif kind == _GOAWAY:
            self._transport.abort()

    def _finish_call(self, stream: int, call: _Call, outgoing_frames: list[bytes]) -> None:
        del self._calls[stream]
        self._counter.record(call.has_response, time.perf_counter_ns() - call.sent_ns)
        if self._counter.running:
            outgoing_frames.append(self._start_call(call.slot))

    def _start_call(self, slot: int) -> bytes:
        """Return the frames of the slot's next call, or b"" if flow control makes the call wait."""
        messages = self._messages[slot]
        message = messages[self._next_request[slot]]
        if len(message) > self._window:
            self._waiting.append(slot)
            return b""
        self._window -= len(message)
        self._next_request[slot] = (self._next_request[slot] + 1) % len(messages)
        self._stream = stream = self._stream + 2
        self._calls[stream] = _Call(slot)
        return _encode_frame(_HEADERS, _END_HEADERS, stream, self._headers) + _encode_frame(
            _DATA, _END_STREAM, stream, message
        )


class _Call:
    __slots__ = ("has_response", "sent_ns", "slot")

    def __init__(self, slot: int) -> None:
        self.slot = slot
        self.sent_ns = time.perf_counter_ns()
        self.has_response = False


def _encode_frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def _encode_headers(path: bytes) -> bytes:
    """Encode the headers of a gRPC request for `path` with HPACK."""
    # Each field is a static table entry or a literal without indexing (RFC 7541 §6.2.2), so no dynamic table is needed.
    # In the static table (appendix A), 3 is `:method: POST` and 6 is `:scheme: http`. 4, 1 and 31 are the names
    # `:path`, `:authority` and `content-type`.
    fields = (
        bytes([0x80 | 3, 0x80 | 6, 4]) + _encode_hpack_literal(path) + bytes([1]) + _encode_hpack_literal(b"localhost")
    )
    fields += bytes([0x0F, 31 - 15]) + _encode_hpack_literal(b"application/grpc")
    return fields + bytes([0]) + _encode_hpack_literal(b"te") + _encode_hpack_literal(b"trailers")


def _encode_hpack_literal(text: bytes) -> bytes:
    assert len(text) < 127, "longer ones need a length of several bytes"
    return bytes([len(text)]) + text


def _encode_grpc_message(message: bytes) -> bytes:
    return struct.pack(">BI", 0, len(message)) + message


def encode_put_request(key: bytes, value: bytes) -> bytes:
    """Encode etcd's `PutRequest`. Field 1 is the key and field 2 the value, both of protobuf wire type 2."""
    return b"".join(
        bytes([number << 3 | 2]) + _encode_varint(len(field)) + field for number, field in ((1, key), (2, value))
    )


def _encode_varint(value: int) -> bytes:
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*out, value])
