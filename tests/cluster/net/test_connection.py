"""`FramedConnection` and `AttachServer` over real Unix sockets: backpressure, protocol errors and disconnection."""

import asyncio
import socket
from collections.abc import AsyncIterator

import pytest

from cluster.core.errors import ProtocolError
from cluster.net.attach import AttachServer
from cluster.net.connection import FramedConnection
from cluster.net.framing import Codec

BYTES: Codec[bytes] = Codec(bytes)
LARGE = bytes(1_000_000)  # more than the kernel buffers
WITHIN_S = 10.0


class Peer(FramedConnection[bytes]):
    """Records every hook call."""

    def __init__(self) -> None:
        super().__init__(BYTES)
        self.messages: list[bytes] = []
        self.errors: list[ProtocolError] = []
        self.writable_calls = 0
        self.over = asyncio.Event()
        self.server: AttachServer[Peer] | None = None

    def received(self, message: bytes) -> None:
        self.messages.append(message)

    def writable(self) -> None:
        self.writable_calls += 1

    def protocol_failed(self, error: ProtocolError) -> None:
        self.errors.append(error)
        super().protocol_failed(error)

    def ended(self) -> None:
        self.over.set()
        if self.server is not None:
            self.server.detach(self)


@pytest.fixture
async def pair() -> AsyncIterator[tuple[Peer, Peer]]:
    loop = asyncio.get_running_loop()
    near, far = [(await loop.create_unix_connection(Peer, sock=end))[1] for end in socket.socketpair()]
    yield near, far
    for peer in (near, far):
        peer.abort()
        await peer.over.wait()


def _serve(client: Peer) -> AttachServer[Peer]:
    client.server = AttachServer(1)
    client.server.attach(client)
    return client.server


async def test_sender_is_busy_until_the_receiver_resumes_reading(pair: tuple[Peer, Peer]) -> None:
    near, far = pair
    far.pause_reading()
    near.send(BYTES, LARGE)
    await asyncio.sleep(0)
    assert (near.busy, near.writable_calls) == (True, 0)
    far.resume_reading()
    await asyncio.wait_for(near.drain(), WITHIN_S)
    assert (near.busy, near.writable_calls) == (False, 1)


async def test_drain_returns_when_the_connection_ends(pair: tuple[Peer, Peer]) -> None:
    near, far = pair
    far.pause_reading()
    near.send(BYTES, LARGE)
    far.abort()
    await asyncio.wait_for(near.drain(), WITHIN_S)
    assert (near.is_closed, near.writable_calls) == (True, 0)


async def test_malformed_frame_is_reported_and_ends_the_connection(pair: tuple[Peer, Peer]) -> None:
    near, far = pair
    near.send(Codec(int), 7)
    await asyncio.wait_for(far.over.wait(), WITHIN_S)
    assert (len(far.errors), far.messages) == (1, [])


async def test_disconnect_delivers_buffered_data_and_nothing_sent_later(pair: tuple[Peer, Peer]) -> None:
    near, far = pair
    server = _serve(near)
    near.send(BYTES, LARGE)
    server.close_clients()
    near.send(BYTES, b"too late")
    await server.disconnect_clients(WITHIN_S)
    await asyncio.wait_for(far.over.wait(), WITHIN_S)
    assert (server.clients, far.messages) == ((), [LARGE])


async def test_disconnect_aborts_a_client_that_does_not_read(pair: tuple[Peer, Peer]) -> None:
    near, far = pair
    server = _serve(near)
    far.pause_reading()
    near.send(BYTES, LARGE)
    await server.disconnect_clients(0.01)
    await asyncio.wait_for(near.over.wait(), WITHIN_S)
    assert server.clients == ()


async def test_server_is_full_until_an_attached_client_detaches() -> None:
    client = Peer()
    server = _serve(client)
    server.detach(Peer())
    assert server.full
    server.detach(client)
    assert not server.full
