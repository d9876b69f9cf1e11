"""`Relay`: a TCP relay on loopback that can stop forwarding without closing anything, as a lost network does."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from urllib.parse import urlsplit


class Relay:
    """Forwards connections to the server of a link.

    Attributes:
        url: The link, through the relay.
    """

    def __init__(self, server_port: int) -> None:
        self._server_port = server_port
        self._is_up = asyncio.Event()
        self._is_up.set()
        self._live: set[asyncio.StreamReader] = set()
        self._writers: list[asyncio.StreamWriter] = []
        self.url = ""

    def cut(self) -> None:
        """Discard the further data of every open connection for ever, and delay new connections until `restore`."""
        self._is_up.clear()
        self._live.clear()

    def restore(self) -> None:
        self._is_up.set()

    def close(self) -> None:
        self.restore()
        for writer in self._writers:
            writer.transport.abort()

    async def serve(self, from_browser: asyncio.StreamReader, to_browser: asyncio.StreamWriter) -> None:
        self._writers.append(to_browser)
        await self._is_up.wait()
        if to_browser.is_closing():
            return
        from_server, to_server = await asyncio.open_connection("127.0.0.1", self._server_port)
        self._writers.append(to_server)
        self._live |= {from_browser, from_server}
        await asyncio.gather(self._forward(from_browser, to_server), self._forward(from_server, to_browser))

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while data := await reader.read(65_536):
                if reader in self._live and not writer.is_closing():
                    writer.write(data)
        if reader in self._live:
            writer.close()


@asynccontextmanager
async def run_relay(url: str) -> AsyncIterator[Relay]:
    """Relay the link `url` for the duration of the block."""
    port = urlsplit(url).port
    assert port is not None
    relay = Relay(port)
    async with await asyncio.start_server(relay.serve, "127.0.0.1", 0) as server:
        relay.url = url.replace(f":{port}/", f":{server.sockets[0].getsockname()[1]}/")
        try:
            yield relay
        finally:
            server.close()
            relay.close()
