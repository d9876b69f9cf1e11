"""Reading the lines of an endless HTTP response."""

import asyncio
from contextlib import suppress

import pytest

from cluster.net.http import LineStream

HEAD = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


async def test_cancelled_read_loses_no_data():
    reader = asyncio.StreamReader()
    stream = LineStream(reader, 100)
    lines = []
    for byte in HEAD + b"5\r\none\nt\r\n3\r\nwo\n\r\n":
        reader.feed_data(bytes([byte]))
        with suppress(TimeoutError):
            async with asyncio.timeout(0):
                lines.append(await stream.read_line())
    assert lines == [b"one", b"two"]


@pytest.mark.parametrize("data", [HEAD + b"0\r\n\r\n", HEAD + b"fff\r\n", b"HTTP/1.1 404 Not Found\r\n\r\n"])
async def test_response_without_another_valid_line_is_an_error(data):
    reader = asyncio.StreamReader()
    reader.feed_data(data)
    with pytest.raises(ConnectionError):
        await LineStream(reader, 100).read_line()
