"""A minimal HTTP/1.1 client for servers on the loopback interface. It has no TLS and follows no redirects."""

import asyncio
import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import NamedTuple

from cluster.net.loopback import Connection, InvalidResponse
from cluster.server_file.addresses import LOOPBACK, format_address

_HEADERS_MAX = 200
_STATUS_LINE = re.compile(rb"HTTP/1\.([01]) ([0-9]{3})")


class Response(NamedTuple):
    """A response. `is_reusable` is true if the connection can carry another request."""

    status: int
    body: bytes
    is_reusable: bool


async def fetch(port: int, path: str, body: bytes | None, bytes_max: int, host: str = LOOPBACK) -> Response:
    """Send one request on a new connection, and read its response. Raise `OSError` on failure. There is no timeout."""
    with closing(await Connection.open(port, host)) as connection:
        connection.send(build_request(port, path, body, host))
        return await read_response(connection.reader, bytes_max)


def build_request(port: int, path: str, body: bytes | None = None, host: str = LOOPBACK, method: str = "POST") -> bytes:
    """Return a GET request, or a request with `method` if there is a body."""
    if body is None:
        return f"GET {path} HTTP/1.1\r\nHost: {format_address(host, port)}\r\n\r\n".encode()
    head = f"{method} {path} HTTP/1.1\r\nHost: {format_address(host, port)}\r\nContent-Type: application/json\r\n"
    return f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body


def build_stream_request(port: int, path: str, host: str) -> bytes:
    """Return the head of a POST request whose body follows in chunks, while the response is being read."""
    # If it may reuse the connection, Go's server waits for the end of the body before it responds.
    fields = "Content-Type: application/json\r\nTransfer-Encoding: chunked\r\nConnection: close"
    return f"POST {path} HTTP/1.1\r\nHost: {format_address(host, port)}\r\n{fields}\r\n\r\n".encode()


def build_chunk(data: bytes) -> bytes:
    return b"%x\r\n%b\r\n" % (len(data), data)


async def read_response(reader: asyncio.StreamReader, bytes_max: int) -> Response:
    """Read one response, and truncate its body to `bytes_max`. Raise `OSError` if it is incomplete or not HTTP."""
    with _translate_errors():
        return await _read_response(reader, bytes_max)


@contextmanager
def _translate_errors() -> Iterator[None]:
    try:
        yield
    except asyncio.IncompleteReadError:
        raise ConnectionResetError("connection closed by the server") from None
    except ValueError, asyncio.LimitOverrunError:
        raise InvalidResponse("the response is not valid HTTP") from None


class LineStream:
    """Reads the lines of an endless, chunked response. A read that is cancelled loses no data."""

    def __init__(self, reader: asyncio.StreamReader, bytes_max: int) -> None:
        self._reader = reader
        self._bytes_max = bytes_max
        self._head = b""
        self._chunk_bytes = 0
        self._buffer = b""

    async def read_line(self) -> bytes:
        """Return the next line. Raise `OSError` if the response has ended, or is not a stream."""
        with _translate_errors():
            self._head = self._head or await self._reader.readuntil(b"\r\n\r\n")
            if b"chunked" not in self._head.lower():
                raise ConnectionError(f"no stream: {self._head.splitlines()[0].decode(errors='replace')}")
            while b"\n" not in self._buffer:
                self._chunk_bytes = self._chunk_bytes or await _read_chunk_size(self._reader)
                if not 0 < self._chunk_bytes <= self._bytes_max - len(self._buffer):
                    raise ConnectionResetError("a line is too long" if self._chunk_bytes else "the stream has ended")
                self._buffer += (await self._reader.readexactly(self._chunk_bytes + 2)).removesuffix(b"\r\n")
                self._chunk_bytes = 0
        line, _, self._buffer = self._buffer.partition(b"\n")
        return line


async def _read_response(reader: asyncio.StreamReader, bytes_max: int) -> Response:
    status_line = _STATUS_LINE.match(await reader.readuntil(b"\n"))
    if status_line is None:
        raise ValueError("invalid status line")
    status = int(status_line[2])
    headers = await _read_headers(reader)
    is_reusable = status_line[1] == b"1" and headers.get(b"connection") != b"close"
    if headers.get(b"transfer-encoding") == b"chunked":
        body = await _read_chunks(reader, bytes_max)
    elif b"content-length" in headers or status in (204, 304):
        body = await reader.readexactly(min(int(headers.get(b"content-length", 0)), bytes_max))
    else:
        body = await _read_until_closed(reader, bytes_max)
        is_reusable = False
    return Response(status, body, is_reusable and len(body) < bytes_max)


async def _read_headers(reader: asyncio.StreamReader) -> dict[bytes, bytes]:
    headers: dict[bytes, bytes] = {}
    for _ in range(_HEADERS_MAX):
        line = (await reader.readuntil(b"\n")).strip().lower()
        if not line:
            return headers
        name, _colon, value = line.partition(b":")
        headers[name] = value.strip()
    raise ValueError("too many headers")


async def _read_chunk_size(reader: asyncio.StreamReader) -> int:
    return int((await reader.readuntil(b"\n")).partition(b";")[0], 16)


async def _read_chunks(reader: asyncio.StreamReader, bytes_max: int) -> bytes:
    body = bytearray()
    while size := await _read_chunk_size(reader):
        body += await reader.readexactly(min(size, bytes_max - len(body)))
        if len(body) == bytes_max:
            return bytes(body)
        await reader.readuntil(b"\n")
    await _read_headers(reader)  # the trailers
    return bytes(body)


async def _read_until_closed(reader: asyncio.StreamReader, bytes_max: int) -> bytes:
    try:
        return await reader.readexactly(bytes_max)
    except asyncio.IncompleteReadError as end:
        return end.partial
