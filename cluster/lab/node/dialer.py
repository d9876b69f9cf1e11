"""The outgoing TCP connection to one peer: connect, authenticate, and reconnect after a failure.

A connection carries messages in one direction only; the peer replies on its own outgoing connection. Retries back off
from 10 ms to 500 ms with jitter, so that a restarted node is not hit by all its peers at once.
"""

import asyncio
from typing import Final, cast

from cluster.core.errors import ProtocolError
from cluster.core.types import NodeId, Rng
from cluster.lab.node.listener import HANDSHAKE_BYTES_MAX, HANDSHAKE_TIMEOUT_S, Identity, set_nodelay
from cluster.lab.node.send_queue import SendQueue
from cluster.lab.node.warning_log import WarningLog
from cluster.net import wire
from cluster.net.framing import FrameSplitter

BACKOFF_MIN_S: Final = 0.010
BACKOFF_MAX_S: Final = 0.500
# High-water mark of asyncio's write buffer. The kernel's buffer is additional.
BUFFER_BYTES_HIGH: Final = 256 * 1024


class Dialer:
    """Maintains the connection to `peer` for its `SendQueue`."""

    def __init__(self, identity: Identity, peer: NodeId, warnings: WarningLog, rng: Rng) -> None:
        self.peer = peer
        self.send_queue = SendQueue()
        self._identity = identity
        self._warnings = warnings
        self._rng = rng
        self._redial_requested = asyncio.Event()

    def redial_now(self) -> None:
        """Skip the current backoff, because the peer is known to be up."""
        self._redial_requested.set()

    async def run(self) -> None:
        """Connect and reconnect until cancelled."""
        backoff_s = BACKOFF_MIN_S
        try:
            while True:
                if await self._attempt():
                    backoff_s = BACKOFF_MIN_S
                await self._back_off(backoff_s * (0.5 + self._rng.random()))
                backoff_s = min(2 * backoff_s, BACKOFF_MAX_S)
        finally:
            self.send_queue.disconnect()

    async def _attempt(self) -> bool:
        """Run one connection until it closes. Return whether the peer accepted the handshake."""
        loop = asyncio.get_running_loop()
        connection = OutboundConnection(self, self._identity, self._warnings)
        self._redial_requested.clear()
        try:
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_S):
                await loop.create_connection(lambda: connection, self._identity.host, self._identity.members[self.peer])
        except OSError, TimeoutError:
            return False  # the peer is down; the caller retries
        try:
            await connection.gone
        finally:
            connection.transport.abort()
        return connection.accepted

    async def _back_off(self, delay_s: float) -> None:
        try:
            async with asyncio.timeout(delay_s):
                await self._redial_requested.wait()
        except TimeoutError:
            return


class OutboundConnection(asyncio.Protocol):
    """One connection of a `Dialer`. It performs the connecting side of the handshake."""

    def __init__(self, dialer: Dialer, identity: Identity, warnings: WarningLog) -> None:
        self._dialer = dialer
        self._identity = identity
        self._warnings = warnings
        self._splitter = FrameSplitter(HANDSHAKE_BYTES_MAX)
        self._deadline: asyncio.TimerHandle | None = None
        self.transport: asyncio.Transport
        self.gone: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.accepted = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass
        transport.set_write_buffer_limits(high=BUFFER_BYTES_HIGH)
        set_nodelay(transport)
        self._deadline = asyncio.get_running_loop().call_later(HANDSHAKE_TIMEOUT_S, transport.abort)

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._splitter.feed(data):
                self._handle_handshake(wire.HANDSHAKE.decode_body(body))
        except ProtocolError as error:
            self._warnings.add("garbage", f"connection to {self._dialer.peer} closed: {error}")
            self.transport.abort()

    def pause_writing(self) -> None:
        if self.accepted:
            self._dialer.send_queue.is_full = True

    def resume_writing(self) -> None:
        if self.accepted:
            self._dialer.send_queue.is_full = False
            self._dialer.send_queue.flush()

    def connection_lost(self, error: Exception | None) -> None:
        self._cancel_deadline()
        if self.accepted:
            self._dialer.send_queue.disconnect()
        if not self.gone.done():
            self.gone.set_result(None)

    def _handle_handshake(self, message: wire.Handshake) -> None:
        identity = self._identity
        if isinstance(message, wire.Challenge) and not self.accepted:
            proof = wire.prove(identity.secret, message.nonce, "peer", identity.node, identity.epoch)
            self.transport.write(wire.HANDSHAKE.encode(proof))
        elif isinstance(message, wire.Accepted) and not self.accepted and message.name == self._dialer.peer:
            self._cancel_deadline()
            self.accepted = True
            self._dialer.send_queue.attach(self.transport)
        else:
            raise ProtocolError(f"unexpected message {message} from peer {self._dialer.peer}")

    def _cancel_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None
