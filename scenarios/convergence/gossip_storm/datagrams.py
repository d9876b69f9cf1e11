"""Gossip between the nodes of the run: datagrams over Unix sockets in its private directory, which nobody else can enter.

Law 1: as over any network a message may be lost: to a node that is down, or that does not keep up.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.gossip.messages import GossipMessage
from cluster.core.types import DATAGRAM_BYTES_MAX, NodeId
from cluster.runtime.platform import allow_datagram_size

# Of one turn of the loop: clients wait for the rest.
AT_ONCE_MAX = 64


class _Datagram(msgspec.Struct, frozen=True, array_like=True):
    sender: NodeId
    message: GossipMessage


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(_Datagram)


class Datagrams:
    """One node's socket. `hear(sender, message)` gets what arrives. `lost`: how many could not be sent."""

    def __init__(self, folder: Path, node: NodeId, hear: Callable[[NodeId, GossipMessage], None]) -> None:
        self.lost = 0
        self._folder = folder
        self._node = node
        self._hear = hear
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setblocking(False)
        allow_datagram_size(self._socket, DATAGRAM_BYTES_MAX)
        path = self._path(node)
        path.unlink(missing_ok=True)  # a process that was killed leaves its name behind
        self._socket.bind(str(path))
        asyncio.get_running_loop().add_reader(self._socket, self._read)

    def send(self, to: Iterable[tuple[NodeId, GossipMessage]]) -> None:
        """What goes to several is made once."""
        last: GossipMessage | None = None
        data = b""
        for node, message in to:
            if message is not last:
                last = message
                data = _encoder.encode(_Datagram(self._node, message))
            self._send(node, data)

    def _send(self, to: NodeId, data: bytes) -> None:
        try:
            self._socket.sendto(data, str(self._path(to)))
        except OSError:  # law 1
            self.lost += 1

    def close(self) -> None:
        asyncio.get_running_loop().remove_reader(self._socket)
        self._socket.close()

    def _path(self, node: NodeId) -> Path:
        return self._folder / f"{node}.gossip"

    def _read(self) -> None:
        for _ in range(AT_ONCE_MAX):
            try:
                data = self._socket.recv(DATAGRAM_BYTES_MAX)
            except BlockingIOError:
                return
            try:
                datagram = _decoder.decode(data)
            except UNDECODABLE:
                self.lost += 1
                continue
            self._hear(datagram.sender, datagram.message)
