"""The gossip transport: Unix datagram sockets in the run's private directory, which other users cannot access.

As on a real network, messages are lost when the receiver is down or cannot keep up.
"""

import asyncio
import socket
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.gossip.messages import GossipMessage
from cluster.core.types import DATAGRAM_BYTES_MAX, NodeId
from cluster.runtime.platform.sockets import allow_datagram_size

# Datagrams read per event loop iteration, so that client requests are not starved.
READ_BATCH_MAX = 64


class _Datagram(msgspec.Struct, frozen=True, array_like=True):
    sender: NodeId
    message: GossipMessage


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(_Datagram)


class GossipSocket:
    """One node's gossip socket.

    `on_message(sender, message)` is called for each incoming message. `lost_count` counts the datagrams that could not
    be sent or decoded.
    """

    def __init__(self, directory: Path, node: NodeId, on_message: Callable[[NodeId, GossipMessage], None]) -> None:
        self.lost_count = 0
        self._directory = directory
        self._node = node
        self._on_message = on_message
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setblocking(False)
        allow_datagram_size(self._socket, DATAGRAM_BYTES_MAX)
        path = self._socket_path(node)
        path.unlink(missing_ok=True)  # a killed process leaves its socket file behind
        self._socket.bind(str(path))
        asyncio.get_running_loop().add_reader(self._socket, self._receive_datagrams)

    def send(self, messages: Iterable[tuple[NodeId, GossipMessage]]) -> None:
        """Send each message to its node. Consecutive sends of the same message are encoded once."""
        last_encoded: GossipMessage | None = None
        data = b""
        for node, message in messages:
            if message is not last_encoded:
                last_encoded = message
                data = _encoder.encode(_Datagram(self._node, message))
            self._send_datagram(node, data)

    def _send_datagram(self, receiver: NodeId, data: bytes) -> None:
        try:
            self._socket.sendto(data, str(self._socket_path(receiver)))
        except OSError:  # the receiver is down or its buffer is full
            self.lost_count += 1

    def close(self) -> None:
        asyncio.get_running_loop().remove_reader(self._socket)
        self._socket.close()

    def _socket_path(self, node: NodeId) -> Path:
        return self._directory / f"{node}.gossip"

    def _receive_datagrams(self) -> None:
        for _ in range(READ_BATCH_MAX):
            try:
                data = self._socket.recv(DATAGRAM_BYTES_MAX)
            except BlockingIOError:
                return
            try:
                datagram = _decoder.decode(data)
            except UNDECODABLE:
                self.lost_count += 1
                continue
            self._on_message(datagram.sender, datagram.message)
