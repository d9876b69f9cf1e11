"""A client's connection to one node, with pipelined requests.

Invariants:
- The outcome is "fail" only if the request certainly had no effect: it was never sent, or the node rejected it.
- A request that was sent but got no response is "unknown", however the connection ended.
- A request is sent at most once.
"""

import asyncio
from typing import Final, cast

from cluster.core.errors import ProtocolError
from cluster.core.kv.ops import Operation, Reply, Watch
from cluster.core.types import Micros
from cluster.lab.workload.watch_stream import WatchStream
from cluster.net import wire
from cluster.net.framing import FrameSplitter

HOST: Final = "127.0.0.1"
INFLIGHT_MAX: Final = 1_024


class Connection:
    """A connection to the node at `port`. It connects on demand, and reconnects after a loss."""

    def __init__(self, name: str, port: int, secret: bytes) -> None:
        self.name = name
        self.port = port
        self._secret = secret
        self._node_connection: _NodeConnection | None = None
        self._connecting = asyncio.Lock()
        self._next_id = 0

    @property
    def connected(self) -> bool:
        return self._node_connection is not None and self._node_connection.is_open

    async def request(self, operation: Operation, timeout_us: Micros) -> Reply:
        """Send a request and return its reply; errors become replies too. The timeout includes connecting."""
        sent = False
        try:
            async with asyncio.timeout(timeout_us / 1e6):
                connection = await self._connect()
                if len(connection.pending) >= INFLIGHT_MAX:
                    return Reply("fail", error="too many requests in flight")
                self._next_id += 1
                reply_future = connection.send_request(self._next_id, operation)
                sent = True
                return await reply_future
        except TimeoutError:
            return Reply("unknown", error="timeout") if sent else Reply("fail", error="connection timed out")
        except OSError as error:
            return Reply("fail", error=f"cannot connect: {error.strerror or error}")
        except ProtocolError as error:
            return Reply("fail", error=str(error))

    async def watch(self, watch: Watch, timeout_us: Micros) -> WatchStream:
        """Start a watch. If connecting fails, the returned stream ends at once with an unknown outcome."""
        try:
            async with asyncio.timeout(timeout_us / 1e6):
                connection = await self._connect()
                self._next_id += 1
                return connection.watch(self._next_id, watch)
        except TimeoutError:
            return _ended_stream("connection timed out")
        except (OSError, ProtocolError) as error:
            return _ended_stream(f"cannot connect: {error}")

    def close(self) -> None:
        """Close the connection. Pending requests end with the outcome "unknown"."""
        if self._node_connection is not None:
            self._node_connection.close()
            self._node_connection = None

    async def _connect(self) -> _NodeConnection:
        """Return the open connection, connecting if necessary. Raise `OSError` or `ProtocolError` if that fails."""
        async with self._connecting:
            if self._node_connection is None or not self._node_connection.is_open:
                connection = _NodeConnection(self.name, self._secret)
                try:
                    await asyncio.get_running_loop().create_connection(lambda: connection, HOST, self.port)
                    await connection.accepted
                except BaseException:
                    connection.close()
                    raise
                self._node_connection = connection
            return self._node_connection


class _NodeConnection(asyncio.Protocol):
    """One TCP connection, from the handshake to its end."""

    def __init__(self, name: str, secret: bytes) -> None:
        self._name = name
        self._secret = secret
        self._splitter = FrameSplitter()
        self._transport: asyncio.Transport | None = None
        self.accepted: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.pending: dict[int, asyncio.Future[Reply]] = {}
        self.streams: dict[int, WatchStream] = {}

    @property
    def is_open(self) -> bool:
        """Whether the handshake is complete and the connection is still open."""
        return self._transport is not None and self.accepted.done() and not self._transport.is_closing()

    def send_request(self, request_id: int, operation: Operation) -> asyncio.Future[Reply]:
        """Send one request. Raises `ProtocolError`, with nothing sent, when it is too large."""
        frame = wire.CLIENT.encode(wire.ClientRequest(request_id, operation))
        assert self._transport is not None, "a request needs an accepted connection"
        reply_future: asyncio.Future[Reply] = asyncio.get_running_loop().create_future()
        self.pending[request_id] = reply_future
        # This also runs if the caller times out, so a late reply is ignored.
        reply_future.add_done_callback(lambda _: self.pending.pop(request_id, None))
        self._transport.write(frame)
        return reply_future

    def watch(self, request_id: int, watch: Watch) -> WatchStream:
        stream = self.streams[request_id] = WatchStream(request_id, lambda operation: self._send(request_id, operation))
        self._send(request_id, watch)
        return stream

    def _send(self, request_id: int, operation: Operation) -> None:
        """Send a request that belongs to a watch, without awaiting a reply.

        If the connection is closed, nothing is sent. The watch's stream reports the lost connection.
        """
        if self._transport is not None:
            self._transport.write(wire.CLIENT.encode(wire.ClientRequest(request_id, operation)))

    def close(self) -> None:
        if self._transport is not None:
            self._transport.abort()
        self._fail(ProtocolError("connection closed"))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport = cast(asyncio.Transport, transport)  # uvloop's is no subclass

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._splitter.feed(data):
                if self.accepted.done():
                    for reply in wire.decode_replies(body):
                        self._handle_reply(reply)
                else:
                    self._handle_handshake(wire.HANDSHAKE.decode_body(body))
        except ProtocolError as error:
            self._fail(error)
            self.close()

    def connection_lost(self, error: Exception | None) -> None:
        self._transport = None
        self._fail(ProtocolError("the node closed the connection"))

    def _handle_handshake(self, message: wire.Handshake) -> None:
        assert self._transport is not None
        if isinstance(message, wire.Challenge):
            proof = wire.prove(self._secret, message.nonce, "client", self._name, 0)
            self._transport.write(wire.HANDSHAKE.encode(proof))
        elif isinstance(message, wire.Accepted):
            self.accepted.set_result(None)
        else:
            raise ProtocolError("unexpected authentication proof from a node")

    def _handle_reply(self, message: wire.ClientReply) -> None:
        stream = self.streams.get(message.id)
        if stream is not None and not stream.feed(message.reply):
            del self.streams[message.id]
        reply_future = self.pending.pop(message.id, None)
        if reply_future is not None and not reply_future.done():
            reply_future.set_result(message.reply)

    def _fail(self, error: ProtocolError) -> None:
        """Fail a pending handshake with `error`, and end all pending requests and streams as "unknown"."""
        if not self.accepted.done():
            self.accepted.set_exception(error)
            self.accepted.exception()  # mark it as retrieved, because there may be no waiter left
        pending = self.pending
        self.pending = {}
        for reply_future in pending.values():
            if not reply_future.done():
                reply_future.set_result(Reply("unknown", error="connection lost"))
        streams = self.streams
        self.streams = {}
        for stream in streams.values():
            stream.feed(Reply("unknown", error="connection lost"))


def _ended_stream(reason: str) -> WatchStream:
    stream = WatchStream(0, lambda operation: None)
    stream.feed(Reply("unknown", error=reason))
    return stream
