"""Signed, best-effort gossip over UDP, on the same port number as the node's TCP listener.

Invariant: a datagram that is not signed with the run's secret, or is addressed to another node, is counted and dropped.
"""

import asyncio
from collections.abc import Callable
from typing import Final, Protocol, cast

from cluster.core.errors import ProtocolError
from cluster.core.gossip.messages import GossipMessage
from cluster.core.types import DATAGRAM_BYTES_MAX, Micros, NodeId
from cluster.lab.node.listener import Identity
from cluster.lab.node.warning_log import WarningLog
from cluster.net import wire
from cluster.runtime.platform.sockets import allow_datagram_size

# Datagrams are dropped while the send buffer holds more than this, because they would be stale before they were sent.
BUFFER_BYTES_MAX: Final = 256 * 1024


class DatagramSender(Protocol):
    """A datagram transport of asyncio or uvloop. `asyncio.DatagramTransport` lacks `get_write_buffer_size`."""

    def sendto(self, data: bytes, addr: tuple[str, int]) -> None: ...
    def get_write_buffer_size(self) -> int: ...
    def is_closing(self) -> bool: ...
    def abort(self) -> None: ...


class GossipEndpoint(asyncio.DatagramProtocol):
    """The node's UDP endpoint. `on_datagram` receives the authenticated datagrams that are addressed to this node."""

    def __init__(
        self, identity: Identity, on_datagram: Callable[[wire.GossipDatagram], None], warnings: WarningLog
    ) -> None:
        self.overflowed = 0
        self._identity = identity
        self._deliver = on_datagram
        self._warnings = warnings
        self._transport: DatagramSender | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # Not asserted by type: uvloop's datagram transport is not an `asyncio.DatagramTransport`.
        self._transport = cast(DatagramSender, transport)
        allow_datagram_size(transport.get_extra_info("socket"), DATAGRAM_BYTES_MAX)

    def encode_signed(self, to: NodeId, message: GossipMessage, syn_sent_us: Micros) -> bytes:
        """Encode and sign a datagram for `to`. Raises `ProtocolError` if it is too large."""
        identity = self._identity
        datagram = wire.GossipDatagram(identity.node, to, identity.epoch, message, syn_sent_us)
        return wire.encode_datagram(identity.secret, datagram)

    def send(self, to: NodeId, data: bytes) -> None:
        """Send a signed datagram, or drop and count it if the buffer is full."""
        transport = self._transport
        if transport is None or transport.is_closing():
            return
        if transport.get_write_buffer_size() > BUFFER_BYTES_MAX:
            self.overflowed += 1
            return
        transport.sendto(data, (self._identity.host, self._identity.members[to]))

    def datagram_received(self, data: bytes, address: object) -> None:
        try:
            datagram = wire.decode_datagram(self._identity.secret, data)
        except ProtocolError as error:
            self._warnings.add("garbage", f"datagram ignored: {error}")
            return
        if datagram.target != self._identity.node or datagram.sender not in self._identity.members:
            self._warnings.add(
                "stray", f"datagram ignored: unexpected sender or target ({datagram.sender!r} to {datagram.target!r})"
            )
            return
        self._deliver(datagram)

    def error_received(self, error: Exception) -> None:
        """Ignore every socket error, typically "port unreachable". The failure detector notices dead peers."""

    def close(self) -> None:
        if self._transport is not None:
            self._transport.abort()
