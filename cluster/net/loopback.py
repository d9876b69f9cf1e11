"""A TCP connection to a server, by default on the loopback interface, for probes and workload clients."""

import asyncio

from cluster.net.dials import OWN_DIALS
from cluster.server_file.addresses import LOOPBACK


class InvalidResponse(OSError):
    """A server's response does not follow the protocol that the client speaks."""


class Connection:
    """A stream connection that reports every failure as an `OSError`, under both asyncio and uvloop."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader = reader
        self._writer = writer

    @classmethod
    async def open(cls, port: int, host: str = LOOPBACK) -> Connection:
        OWN_DIALS.begin(port)
        reader, writer = await asyncio.open_connection(host, port)
        OWN_DIALS.finish(port, writer.transport)
        return cls(reader, writer)

    @property
    def is_open(self) -> bool:
        return not self.reader.at_eof() and not self._writer.is_closing()

    def send(self, data: bytes) -> None:
        if self._writer.is_closing():  # uvloop would raise RuntimeError
            raise ConnectionResetError("connection closed by the server")
        self._writer.write(data)

    def close(self) -> None:
        """Close the connection at once, even if the server is not reading."""
        self._writer.transport.abort()
