"""`AttachServer`, the base class of the socket servers that UI clients attach to.

Labs, incident runs and drills each have such a server. The base class accepts connections, tracks the attached clients
and disconnects them. Each subclass defines its own messages and its policy for a client that reads slowly.
"""

import asyncio
import socket
from collections.abc import Callable
from typing import Protocol


class Closable(Protocol):
    """The part of a client that the server needs in order to disconnect it."""

    def close(self) -> None:
        """Disconnect after sending the buffered data."""

    def abort(self) -> None:
        """Disconnect immediately."""


class AttachServer[Client: Closable]:
    """A bounded set of attached clients, with an optional listening socket.

    A subclass checks `full` before it admits a client, and calls `detach` when a client's connection ends.

    Attributes:
        clients: The attached clients, oldest first. The tuple is replaced on every change, so clients may detach
            while a caller iterates over it.
    """

    def __init__(self, clients_max: int) -> None:
        self.clients: tuple[Client, ...] = ()
        self._clients_max = clients_max
        self._listener: asyncio.Server | None = None
        self._empty = asyncio.Event()
        self._empty.set()

    async def listen(self, accept: Callable[[], asyncio.Protocol], address: str | socket.socket) -> None:
        """Accept connections on a Unix socket, given as a path or as a bound socket."""
        loop = asyncio.get_running_loop()
        if isinstance(address, str):
            self._listener = await loop.create_unix_server(accept, address)
        else:
            self._listener = await loop.create_unix_server(accept, sock=address)

    def stop_listening(self) -> None:
        """Stop accepting connections. Attached clients stay connected."""
        if self._listener is not None:
            self._listener.close()
            self._listener = None

    @property
    def full(self) -> bool:
        return len(self.clients) >= self._clients_max

    def attach(self, client: Client) -> None:
        self.clients = (*self.clients, client)
        self._empty.clear()

    def detach(self, client: Client) -> None:
        """Remove a client. Do nothing if it is not attached."""
        self.clients = tuple(other for other in self.clients if other is not client)
        if not self.clients:
            self._empty.set()

    def close_clients(self) -> None:
        """Start closing every connection and return immediately. Buffered data is still sent in the background."""
        for client in self.clients:
            client.close()

    async def disconnect_clients(self, within_s: float) -> None:
        """Close every connection and wait until all have ended. Abort those that are still open after `within_s`."""
        self.close_clients()
        try:
            await asyncio.wait_for(self._empty.wait(), within_s)
        except TimeoutError:
            for client in self.clients:
                client.abort()
