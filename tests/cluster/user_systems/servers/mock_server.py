"""A loopback server that sends fixed responses."""

import asyncio
from contextlib import asynccontextmanager, suppress


@asynccontextmanager
async def responding(*responses: bytes, closes: bool = True):
    """Yield the server's port and the list of the requests that it has received. The last response is repeated."""
    requests = []
    writers = []
    handlers = []

    async def handle(reader, writer):
        writers.append(writer)
        handlers.append(asyncio.current_task())
        with suppress(ConnectionError):
            while request := await reader.read(65_536):
                requests.append((len(writers), request))
                writer.write(responses[min(len(requests), len(responses)) - 1])
                if closes:
                    break
        writer.close()

    async with await asyncio.start_server(handle, "127.0.0.1", 0) as server:
        try:
            yield server.sockets[0].getsockname()[1], requests
        finally:
            for writer in writers:
                writer.close()
            await asyncio.gather(*handlers)


def http_response(body: bytes, status: int = 200) -> bytes:
    return b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body)
