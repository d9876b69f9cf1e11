"""Handles one connection to the supervisor's control socket: the `Hello` handshake, size limits and message dispatch.

The peer is a node, a workload client or an attached client.

Invariants:
- The first frame must be a `Hello`, sent within a deadline. Anything else ends the connection.
- A peer that violates the protocol is disconnected and reported. The supervisor keeps running.
- The data buffered for a peer that does not read is bounded.
"""

import asyncio
from collections.abc import Callable
from typing import Protocol

from cluster.core.errors import ProtocolError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.net.connection import FramedConnection
from cluster.net.wire import CONTROL
from cluster.telemetry.control import ControlMessage, Hello

# Exceeds the number of nodes, workload clients and attached clients in any lab. A connection costs a file descriptor.
CONNECTIONS_MAX = 512
_HELLO_TIMEOUT_S = 2.0
# A `Hello` takes a few hundred bytes. Without this limit, many large partial frames could exhaust the memory.
_BYTES_BEFORE_HELLO_MAX = 4_096
# Limit on an attached client's partial frame. Its longest message is one command line.
_ATTACHED_CLIENT_BYTES_MAX = 16_384
_BUFFER_HIGH_BYTES = 512 * 1024
# A peer that falls this far behind, on top of the kernel's buffers, is not expected to recover.
_BUFFER_MAX_BYTES = 16 * 1024 * 1024


class ConnectionHandler(Protocol):
    """Handles a connection after its `Hello` has identified the peer."""

    def received(self, message: ControlMessage) -> None:
        """Handle a message. Raise `ProtocolError` if this kind of peer may not send it."""
        ...

    def writable(self) -> None:
        """Resume sending: the connection's write buffer has drained."""
        ...

    def ended(self) -> None:
        """Handle the end of the connection."""
        ...


class ControlConnection(FramedConnection[ControlMessage]):
    """The supervisor's end of a control connection.

    Args:
        greet: Returns the handler for a peer's `Hello`, or raises `ProtocolError` to reject the peer.
        on_rejected: Called with the reason whenever the peer is disconnected for misbehaving.
        open_connections: All open connections of the socket. Each connection adds and removes itself.
    """

    def __init__(
        self,
        greet: Callable[[ControlConnection, Hello], ConnectionHandler],
        on_rejected: Callable[[str], None],
        open_connections: set[ControlConnection],
    ) -> None:
        super().__init__(CONTROL)
        self._greet = greet
        self._on_rejected = on_rejected
        self._open_connections = open_connections
        self._handler: ConnectionHandler | None = None
        self._partial_frame_max = _BYTES_BEFORE_HELLO_MAX
        self._hello_timer: asyncio.TimerHandle | None = None

    def send_message(self, message: ControlMessage) -> None:
        self.write(CONTROL.encode(message))

    def write(self, frames: bytes) -> None:
        """Send encoded frames, and disconnect the peer if too much data is buffered for it."""
        if self._transport is None or self.is_closed:
            return
        super().write(frames)
        if self._transport.get_write_buffer_size() > _BUFFER_MAX_BYTES:
            self._reject("a peer stopped reading and was disconnected")

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        assert self._transport is not None
        self._open_connections.add(self)
        if len(self._open_connections) > CONNECTIONS_MAX:
            self._reject(f"connection closed: too many connections (maximum {CONNECTIONS_MAX})")
            return
        self._transport.set_write_buffer_limits(high=_BUFFER_HIGH_BYTES)
        self._hello_timer = asyncio.get_running_loop().call_later(
            _HELLO_TIMEOUT_S, self._reject, f"connection closed: no Hello handshake within {_HELLO_TIMEOUT_S:g} s"
        )

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        if not self.is_closed and self._frames.buffered_bytes > self._partial_frame_max:
            source = "before the Hello handshake" if self._handler is None else "from a client"
            self._reject(f"connection closed: incomplete frame exceeds {self._partial_frame_max} bytes {source}")

    def received(self, message: ControlMessage) -> None:
        if self._handler is not None:
            self._handler.received(message)
            return
        if not isinstance(message, Hello):
            raise ProtocolError(f"unexpected {type(message).__name__} before the Hello handshake")
        self._cancel_hello_timer()
        self._handler = self._greet(self, message)
        # "seat" is the wire name of an attached client.
        self._partial_frame_max = _ATTACHED_CLIENT_BYTES_MAX if message.kind == "seat" else FRAME_BYTES_MAX

    def writable(self) -> None:
        if self._handler is not None:
            self._handler.writable()

    def protocol_failed(self, error: ProtocolError) -> None:
        self._reject(str(error))

    def ended(self) -> None:
        self._cancel_hello_timer()
        self._open_connections.discard(self)
        if self._handler is not None:
            self._handler.ended()

    def _reject(self, reason: str) -> None:
        self._on_rejected(reason)
        self.abort()

    def _cancel_hello_timer(self) -> None:
        if self._hello_timer is not None:
            self._hello_timer.cancel()
            self._hello_timer = None
