"""Accepts TCP connections, authenticates them with the run's secret, and turns them into peer or client sessions.

In the handshake, the node sends a nonce, the other side responds with a `Proof` that it has the secret, and the node
confirms with `Accepted`.

Invariants:
- A new connection must send its proof as one small frame, within two seconds. Larger frames are accepted only after
  authentication.
- Malformed, oversized, unauthenticated or excess input closes the connection, is counted, and has no other effect.
- The other side must send nothing but its proof until the node has sent `Accepted`.
"""

import asyncio
import secrets
import socket
from collections.abc import Callable
from typing import Final, Protocol, cast

import msgspec

from cluster.core.errors import ProtocolError
from cluster.core.types import NodeId
from cluster.lab.node.warning_log import WarningLog
from cluster.net import wire
from cluster.net.framing import FrameSplitter
from cluster.runtime.platform.sockets import set_connection_option

CONNECTIONS_MAX: Final = 512
# Above this many unauthenticated connections, the oldest is closed. A real peer authenticates within milliseconds and
# must not be locked out by idle connections.
UNAUTHENTICATED_MAX: Final = 64
HANDSHAKE_TIMEOUT_S: Final = 2.0
HANDSHAKE_BYTES_MAX: Final = 1_024
NONCE_BYTES: Final = 16


class Identity(msgspec.Struct, frozen=True):
    """A node's name and epoch, with the addresses and shared secret of its lab."""

    node: NodeId
    epoch: int
    members: dict[NodeId, int]  # node -> port
    secret: bytes
    host: str = "127.0.0.1"


class Session(Protocol):
    """The handler of an authenticated connection."""

    def on_frames(self, bodies: list[bytes]) -> None:
        """Handle the frames from one read. Raises `ProtocolError` for a frame that is invalid for this session."""
        ...

    def on_backpressure(self, paused: bool) -> None:
        """Handle the start or end of write backpressure."""
        ...

    def on_disconnect(self) -> None:
        """Handle the loss of the connection."""
        ...


OpenSession = Callable[[wire.Proof, asyncio.Transport], Session]


class ConnectionRegistry:
    """Tracks and limits the connections of one port.

    `openers` maps each `Proof.kind` ("peer" or "client") to the function that creates the session for it.
    """

    def __init__(self, identity: Identity, openers: dict[str, OpenSession], warnings: WarningLog) -> None:
        self.identity = identity
        self.openers = openers
        self.warnings = warnings
        self.connections: set[InboundConnection] = set()
        self._unauthenticated: dict[InboundConnection, None] = {}  # oldest first
        self._closed = False

    def register(self, connection: InboundConnection) -> bool:
        """Register a connection, evicting the oldest unauthenticated one if necessary.

        Return False if all slots are held by authenticated connections, or if the registry is closed: a connection
        may have been accepted just before the port was closed.
        """
        if self._closed:
            return False
        if len(self._unauthenticated) >= UNAUTHENTICATED_MAX or len(self.connections) >= CONNECTIONS_MAX:
            self.warnings.add("crowded", "too many connections: closed the oldest unauthenticated one")
            oldest = next(iter(self._unauthenticated), None)
            if oldest is None:
                return False
            self.unregister(oldest)
            oldest.abort()
        self.connections.add(connection)
        self._unauthenticated[connection] = None
        return True

    def mark_authenticated(self, connection: InboundConnection) -> None:
        self._unauthenticated.pop(connection, None)

    def unregister(self, connection: InboundConnection) -> None:
        self.connections.discard(connection)
        self._unauthenticated.pop(connection, None)

    def abort_all(self) -> None:
        for connection in list(self.connections):
            connection.abort()

    def close(self) -> None:
        self._closed = True
        self.abort_all()


class InboundConnection(asyncio.Protocol):
    """An accepted connection. It performs the handshake, then forwards frames to its session."""

    def __init__(self, registry: ConnectionRegistry) -> None:
        self._registry = registry
        self._splitter = FrameSplitter(HANDSHAKE_BYTES_MAX)
        self._nonce = secrets.token_bytes(NONCE_BYTES)
        self._session: Session | None = None
        self._is_rejected = False  # once set, further data is ignored
        self._transport: asyncio.Transport
        self._deadline: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass
        if not self._registry.register(self):
            self.abort()
            return
        set_nodelay(transport)
        self._deadline = asyncio.get_running_loop().call_later(HANDSHAKE_TIMEOUT_S, self._proof_timed_out)
        transport.write(wire.HANDSHAKE.encode(wire.Challenge(wire.WIRE_VERSION, self._nonce)))

    def data_received(self, data: bytes) -> None:
        if self._is_rejected:
            return
        try:
            bodies = self._splitter.feed(data)
            if self._session is None:
                self._accept_proof(bodies)
            else:
                self._session.on_frames(bodies)
        except ProtocolError as error:
            self._registry.warnings.add("garbage", f"connection closed: {error}")
            self.abort()

    def pause_writing(self) -> None:
        if self._session is not None:
            self._session.on_backpressure(True)

    def resume_writing(self) -> None:
        if self._session is not None:
            self._session.on_backpressure(False)

    def connection_lost(self, error: Exception | None) -> None:
        self._registry.unregister(self)
        self._stop_deadline()
        if self._session is not None:
            self._session.on_disconnect()

    def abort(self) -> None:
        """Close the connection immediately and discard buffered output."""
        self._is_rejected = True
        self._transport.abort()

    def _accept_proof(self, bodies: list[bytes]) -> None:
        """Verify that the only frame so far is a valid proof, and open the session."""
        if not bodies:
            return
        proof = wire.HANDSHAKE.decode_body(bodies[0])
        if not isinstance(proof, wire.Proof):
            raise ProtocolError(f"expected an authentication proof, got {type(proof).__name__}")
        wire.check_proof(self._registry.identity.secret, self._nonce, proof)
        if len(bodies) > 1 or self._splitter.buffered_bytes:
            raise ProtocolError(f"{proof.kind} {proof.name!r} sent data before the handshake finished")
        opener = self._registry.openers.get(proof.kind)
        if opener is None:
            raise ProtocolError(f"unknown connection type {proof.kind!r}")
        self._session = opener(proof, self._transport)
        self._splitter = FrameSplitter()
        self._registry.mark_authenticated(self)
        self._stop_deadline()
        self._transport.write(wire.HANDSHAKE.encode(wire.Accepted(self._registry.identity.node)))

    def _stop_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None

    def _proof_timed_out(self) -> None:
        self._registry.warnings.add("silent", f"connection closed: not authenticated within {HANDSHAKE_TIMEOUT_S:g} s")
        self.abort()


def set_nodelay(transport: asyncio.Transport) -> None:
    """Set TCP_NODELAY. Nagle's algorithm would delay a heartbeat until the previous one was acknowledged."""
    connection = transport.get_extra_info("socket")
    if connection is not None and connection.family in (socket.AF_INET, socket.AF_INET6):
        set_connection_option(connection, socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
