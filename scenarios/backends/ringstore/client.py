"""The client of the ring store, faultline's built-in Cassandra-style database.

Each node has a URL of the form `store://:SECRET@127.0.0.1:PORT/PROCESS`, where PROCESS is the node's name.

Requests are never retried. If no response arrives, the outcome is "unknown" for a write that was sent, and "fail"
for any other request.
"""

import asyncio
from collections.abc import Iterable
from typing import Any, cast
from urllib.parse import urlsplit

from cluster.core.errors import ProtocolError, UsageError
from cluster.core.ringstore.messages import Reply, Request, Write
from cluster.core.types import Micros
from cluster.net import wire
from cluster.net.framing import FrameSplitter
from scenarios.backends.ringstore.protocol import REPLY, REQUEST, ClientRequest

HOST = "127.0.0.1"


def format_node_url(process: str, port: int, secret: bytes) -> str:
    return f"store://:{secret.hex()}@{HOST}:{port}/{process}"


class StoreClient:
    """A client that connects to each node in `urls` on first use. `name` is the name of the client."""

    def __init__(self, urls: Iterable[str], name: str) -> None:
        self._name = name
        self._node_addresses = dict(map(_parse_node_url, urls))
        self._connections: dict[str, _Connection] = {}
        self._last_request_id = 0

    @property
    def nodes(self) -> tuple[str, ...]:
        return tuple(self._node_addresses)

    async def request(self, node: str, request: Request, timeout_us: Micros) -> Reply:
        """Send a request to the coordinator `node`. Errors are returned as replies. The timeout includes connecting."""
        sent = False
        try:
            async with asyncio.timeout(timeout_us / 1e6):
                connection = await self._connect(node)
                self._last_request_id += 1
                response = connection.send(self._last_request_id, request)
                sent = True
                return await response
        except TimeoutError:
            error = f"{node}: request timed out"
        except OSError as failure:
            error = f"{node}: cannot connect: {failure.strerror or failure}"
        except ProtocolError as failure:
            error = f"{node}: {failure}"
        return Reply("unknown" if sent and isinstance(request, Write) else "fail", error)

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()

    async def _connect(self, node: str) -> _Connection:
        """Return an authenticated connection to `node`, connecting first if necessary."""
        connection = self._connections.get(node)
        if connection is None or connection.closed:
            port, secret = self._node_addresses[node]
            connection = self._connections[node] = _Connection(self._name, secret)
            new_connection = connection
            try:
                await asyncio.get_running_loop().create_connection(lambda: new_connection, HOST, port)
            except OSError, asyncio.CancelledError:
                new_connection.connection_lost(None)  # the next request reconnects
                raise
        await asyncio.shield(connection.accepted)
        return connection


class _Connection(asyncio.Protocol):
    """An authenticated TCP connection to one node."""

    def __init__(self, name: str, secret: bytes) -> None:
        self._name = name
        self._secret = secret
        self._frames = FrameSplitter()
        self._transport: asyncio.Transport | None = None
        self._waiting: dict[int, asyncio.Future[Reply]] = {}
        self.accepted: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.closed = False

    def send(self, id: int, request: Request) -> asyncio.Future[Reply]:
        assert self._transport is not None, "a request needs an accepted connection"
        self._transport.write(REQUEST.encode(ClientRequest(id, request)))
        response = self._waiting[id] = asyncio.get_running_loop().create_future()
        response.add_done_callback(lambda _: self._waiting.pop(id, None))
        return response

    def close(self) -> None:
        self.closed = True
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._frames.feed(data):
                if self.accepted.done():
                    reply = REPLY.decode_body(body)
                    if (response := self._waiting.get(reply.id)) is not None and not response.done():
                        response.set_result(reply.reply)
                else:
                    self._continue_handshake(wire.HANDSHAKE.decode_body(body))
        except ProtocolError:
            self.close()

    def connection_lost(self, error: Exception | None) -> None:
        """Fail the handshake and all pending requests."""
        self.closed = True
        futures: list[asyncio.Future[Any]] = [self.accepted, *self._waiting.values()]
        for waiting in futures:
            if not waiting.done():
                waiting.set_exception(ProtocolError("the connection was lost"))
                waiting.exception()  # mark as retrieved, because the caller may have stopped waiting

    def _continue_handshake(self, message: wire.Handshake) -> None:
        assert self._transport is not None
        if isinstance(message, wire.Challenge):
            proof = wire.prove(self._secret, message.nonce, "client", self._name, 0)
            self._transport.write(wire.HANDSHAKE.encode(proof))
        elif isinstance(message, wire.Accepted):
            self.accepted.set_result(None)


def _parse_node_url(url: str) -> tuple[str, tuple[int, bytes]]:
    parts = urlsplit(url)
    if parts.scheme != "store" or parts.port is None or parts.password is None:
        raise UsageError(f"invalid store node address {url!r}: expected store://:SECRET@{HOST}:PORT/PROCESS")
    return parts.path.removeprefix("/"), (parts.port, bytes.fromhex(parts.password))
