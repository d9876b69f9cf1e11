"""A node's sockets: messages of authenticated peers arrive; other traffic is rejected, counted and bounded."""

import asyncio
import random
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import suppress

import pytest

from cluster.core.effects import FromGossip, FromPeer
from cluster.core.gossip.messages import Ack, Digest, Syn
from cluster.core.raft.messages import AppendEntries, Entry, TimeoutNow
from cluster.core.types import DATAGRAM_BYTES_MAX, FRAME_BYTES_MAX
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.node import listener, send_queue
from cluster.lab.node.client_port import ClientPort
from cluster.lab.node.errors import PortUnavailable
from cluster.lab.node.fault_shim import FaultShim
from cluster.lab.node.inbox import Inbox
from cluster.lab.node.listener import Identity
from cluster.lab.node.transport import Transport
from cluster.lab.node.warning_log import WarningLog
from cluster.net import wire
from tests.cluster.lab.node.lab import PATIENCE_S, SECRET, free_ports
from tests.macos.probes import reset_connection


class Port:
    """One node's transport, with an inbox that signals arrivals."""

    def __init__(self, node: str, members: dict[str, int], secret: bytes = SECRET, epoch: int = 1) -> None:
        self.node, self.port = node, members[node]
        self.told: list[str] = []
        self.news = asyncio.Event()
        self.inbox = Inbox(self.news.set)
        self.heard: list[object] = []
        self.complaints = WarningLog(self._write_line, lambda: 0)
        self.shim = FaultShim(node, random.Random(1))
        self.transport = Transport(
            Identity(node, epoch, members, secret),
            self.shim,
            self.inbox,
            ClientPort(self.inbox).open,
            self.complaints,
            random.Random(1),
        )

    def _write_line(self, text: str) -> None:
        self.told.append(text)
        self.news.set()

    async def until(self, holds: Callable[[], bool]) -> None:
        """Wait until `holds` is true. Connection changes are polled every few milliseconds."""
        async with asyncio.timeout(PATIENCE_S):
            while not holds():
                self.news.clear()
                with suppress(TimeoutError):  # a message may have arrived in the same loop iteration as the timeout
                    async with asyncio.timeout(0.005):
                        await self.news.wait()
                self.heard += self.inbox.take()

    async def hears(self, what: object) -> None:
        await self.until(lambda: what in self.heard)

    async def counts(self, kind: str, number: int = 1) -> None:
        await self.until(lambda: self.complaints.counts[kind] >= number)

    async def linked(self, *peers: str) -> None:
        await self.until(lambda: set(self.transport.connected()) >= set(peers))


class Ports:
    """Transports of one run, all in this process."""

    def __init__(self, tasks: asyncio.TaskGroup) -> None:
        self.tasks = tasks
        numbers = free_ports(3)
        self.members = {f"n{number}": port for number, port in enumerate(numbers, 1)}
        self.open: list[Port] = []

    async def start(self, node: str, secret: bytes = SECRET, epoch: int = 1) -> Port:
        port = Port(node, self.members, secret, epoch)
        await port.transport.listen()
        port.transport.dial(self.tasks, [peer for peer in self.members if peer != node])
        self.open.append(port)
        return port

    async def stop(self, port: Port) -> None:
        self.open.remove(port)
        port.transport.stop_dialing()
        port.transport.close()
        for _ in range(4):  # also for those that were only just accepted
            await asyncio.sleep(0)


@pytest.fixture
async def ports() -> AsyncIterator[Ports]:
    async with asyncio.TaskGroup() as tasks:
        ports = Ports(tasks)
        yield ports
        for port in list(ports.open):
            await ports.stop(port)


async def knock(port: Port, *chunks: bytes) -> bytes:
    """Connect without authenticating, send the bytes, and return what the node sent before it disconnected."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port.port)
    try:
        for chunk in chunks:
            writer.write(chunk)
        async with asyncio.timeout(PATIENCE_S):
            return await reader.read()
    except ConnectionError:
        return b""
    finally:
        writer.close()


async def until_hung_up(reader: asyncio.StreamReader) -> bool:
    """Wait for the node to close or reset the connection, and return whether it did."""
    try:
        async with asyncio.timeout(PATIENCE_S):
            await reader.read()
    except ConnectionError:
        return True
    return reader.at_eof()


async def challenge(reader: asyncio.StreamReader) -> wire.Challenge:
    header = await reader.readexactly(4)
    message = wire.HANDSHAKE.decode_body(await reader.readexactly(int.from_bytes(header, "big")))
    assert isinstance(message, wire.Challenge)
    return message


# ---- authenticated peers ---------------------------------------------------------------------------------------------


async def test_raft_messages_carry_the_authenticated_sender(ports: Ports) -> None:
    one, two = await ports.start("n1"), await ports.start("n2")
    await one.linked("n2")
    one.transport.send_peer("n2", TimeoutNow(7), 0)
    one.transport.flush()
    await two.hears(FromPeer("n1", TimeoutNow(7)))


async def test_gossip_uses_the_same_port_number(ports: Ports) -> None:
    one, two = await ports.start("n1"), await ports.start("n2")
    message = Syn((Digest("n1", 1, 2, 3),))
    one.transport.send_gossip("n2", message, 0)
    await two.hears(FromGossip("n1", message))


async def test_messages_of_a_step_are_sent_together_in_order(ports: Ports) -> None:
    one, two = await ports.start("n1"), await ports.start("n2")
    await one.linked("n2")
    for term in range(300):
        one.transport.send_peer("n2", TimeoutNow(term), 0)
    one.transport.flush()
    await two.hears(FromPeer("n1", TimeoutNow(299)))
    assert two.heard == [FromPeer("n1", TimeoutNow(term)) for term in range(300)]


async def test_largest_append_is_delivered(ports: Ports) -> None:
    one, two = await ports.start("n1"), await ports.start("n2")
    await one.linked("n2")
    message = AppendEntries(1, 0, 0, (Entry(1, 1, bytes(FRAME_BYTES_MAX - 64)),), 0, 1)
    one.transport.send_peer("n2", message, 0)
    one.transport.flush()
    await two.hears(FromPeer("n1", message))


async def test_message_is_encoded_once_for_all_followers(ports: Ports, monkeypatch: pytest.MonkeyPatch) -> None:
    one = await ports.start("n1")
    encoded: list[object] = []
    encode = wire.PEER.encode
    monkeypatch.setattr(wire.PEER, "encode", lambda message: (encoded.append(message), encode(message))[1])
    message = TimeoutNow(1)
    one.transport.send_peer("n2", message, 0)
    one.transport.send_peer("n3", message, 0)
    assert len(encoded) == 1


async def test_restarted_peer_is_reconnected(ports: Ports) -> None:
    one, two = await ports.start("n1"), await ports.start("n2")
    await one.linked("n2")
    await ports.stop(two)
    await one.until(lambda: one.transport.connected() == [])
    again = await ports.start("n2", epoch=2)
    await one.linked("n2")
    one.transport.send_peer("n2", TimeoutNow(1), 0)
    one.transport.flush()
    await again.hears(FromPeer("n1", TimeoutNow(1)))


async def test_peer_that_connected_before_startup_is_also_dialled(ports: Ports) -> None:
    """On a busy machine, a peer may connect before this node has finished starting."""
    one = Port("n1", ports.members)
    await one.transport.listen()
    ports.open.append(one)
    one.transport.send_peer("n2", TimeoutNow(1), 0)
    one.transport.dial(ports.tasks, ["n2", "n3"])
    await ports.start("n2")
    await one.linked("n2")


async def test_first_messages_to_an_unreached_peer_are_queued_and_the_rest_dropped(
    ports: Ports,
) -> None:
    one = await ports.start("n1")
    for term in range(send_queue.PRECONNECT_MESSAGES_MAX + 2):
        one.transport.send_peer("n2", TimeoutNow(term), 0)
        one.transport.flush()
    assert one.transport.dropped_count() == 2
    two = await ports.start("n2")
    await two.until(lambda: len(two.heard) == send_queue.PRECONNECT_MESSAGES_MAX)
    assert two.heard == [FromPeer("n1", TimeoutNow(term)) for term in range(send_queue.PRECONNECT_MESSAGES_MAX)]


async def test_nothing_is_queued_for_a_lost_peer(ports: Ports) -> None:
    one, two = await ports.start("n1"), await ports.start("n2")
    await one.linked("n2")
    await ports.stop(two)
    await one.until(lambda: "n2" not in one.transport.connected())
    one.transport.send_peer("n2", TimeoutNow(1), 0)
    assert one.transport.dropped_count() == 1


async def test_stalled_peer_costs_bounded_memory(ports: Ports, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(send_queue, "QUEUE_BYTES_MAX", 200_000)
    one, two = await ports.start("n1"), await ports.start("n2")
    await one.linked("n2")
    await two.until(lambda: "n1" in two.transport._sessions)
    two.transport._sessions["n1"].transport.pause_reading()
    message = AppendEntries(1, 0, 0, (Entry(1, 1, bytes(100_000)),), 0, 1)
    for _ in range(400):  # forty megabytes: more than any kernel's buffers
        one.transport.send_peer("n2", message, 0)
        one.transport.flush()
        await asyncio.sleep(0)
    way = one.transport._dialers["n2"].send_queue
    assert way.overflowed > 0
    assert way._queued_bytes <= 200_000
    two.transport._sessions["n1"].transport.resume_reading()
    sent_in_full = 400 - way.overflowed
    await two.until(lambda: len(two.heard) == sent_in_full)


async def test_partition_is_also_enforced_by_the_receiver(ports: Ports) -> None:
    one, two = await ports.start("n1"), await ports.start("n2")
    await one.linked("n2")
    two.shim.apply(FaultPlan(1, (LinkFault("n1", "n2", cut=True),)), 0)
    one.transport.send_peer("n2", TimeoutNow(1), 0)
    one.transport.send_gossip("n2", Syn(()), 0)
    one.transport.flush()
    await two.until(lambda: two.shim.dropped.get("n1") == 2)
    assert two.heard == []


# ---- invalid traffic -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("garbage", [b"GET / HTTP/1.1\r\n\r\n", bytes(64), b"\xff" * 4, b"\x00\x00\x00\x01\xc1"])
async def test_garbage_closes_the_connection_and_is_counted(ports: Ports, garbage: bytes) -> None:
    one = await ports.start("n1")
    await knock(one, garbage)
    await one.counts("garbage")
    assert len(one.told) == 1


async def test_garbage_flood_is_logged_once(ports: Ports) -> None:
    one = await ports.start("n1")
    for _ in range(20):
        await knock(one, b"\xff" * 16)
    await one.counts("garbage", 20)
    assert len(one.told) == 1


@pytest.mark.parametrize(
    ("secret", "kind", "name", "why"),
    [
        (b"wrong", "peer", "n2", "secret"),
        (SECRET, "peer", "n9", "not a peer"),
        (SECRET, "peer", "n1", "not a peer"),
        (SECRET, "admin", "n2", "type 'admin'"),
    ],
)
async def test_bad_proof_is_rejected(ports: Ports, secret: bytes, kind: str, name: str, why: str) -> None:
    one = await ports.start("n1")
    reader, writer = await asyncio.open_connection("127.0.0.1", one.port)
    proof = wire.prove(secret, (await challenge(reader)).nonce, kind, name, 1)
    writer.write(wire.HANDSHAKE.encode(proof))
    await one.counts("garbage")
    assert why in one.told[0]
    writer.close()


async def test_sending_before_the_handshake_closes_the_connection(ports: Ports) -> None:
    one = await ports.start("n1")
    reader, writer = await asyncio.open_connection("127.0.0.1", one.port)
    proof = wire.prove(SECRET, (await challenge(reader)).nonce, "peer", "n2", 1)
    writer.write(wire.HANDSHAKE.encode(proof) + wire.PEER.encode(TimeoutNow(1)))
    await one.counts("garbage")
    assert one.heard == []
    writer.close()


async def test_malformed_message_from_a_peer_closes_the_connection(ports: Ports) -> None:
    one = await ports.start("n1")
    reader, writer = await asyncio.open_connection("127.0.0.1", one.port)
    writer.write(wire.HANDSHAKE.encode(wire.prove(SECRET, (await challenge(reader)).nonce, "peer", "n2", 1)))
    await one.until(lambda: "n2" in one.transport._sessions)
    writer.write((FRAME_BYTES_MAX + 1).to_bytes(4, "big"))
    await one.counts("garbage")
    await one.until(lambda: one.transport._sessions == {})
    writer.close()


async def test_older_incarnation_of_a_peer_is_rejected(ports: Ports) -> None:
    one = await ports.start("n1")
    newer = await ports.start("n2", epoch=5)
    await newer.linked("n1")
    reader, writer = await asyncio.open_connection("127.0.0.1", one.port)
    writer.write(wire.HANDSHAKE.encode(wire.prove(SECRET, (await challenge(reader)).nonce, "peer", "n2", 4)))
    await one.counts("garbage")
    assert "epoch 4, expected at least 5" in one.told[0]
    writer.close()


async def test_unauthenticated_connection_times_out(ports: Ports, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener, "HANDSHAKE_TIMEOUT_S", 0.05)
    one = await ports.start("n1")
    await knock(one, b"\x00\x00")
    assert one.complaints.counts["silent"] == 1


async def test_unauthenticated_connections_are_bounded(ports: Ports, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener, "UNAUTHENTICATED_MAX", 3)
    one = await ports.start("n1")
    crowd = [await asyncio.open_connection("127.0.0.1", one.port) for _ in range(5)]
    await one.counts("crowded", 2)
    assert len(one.transport._registry._unauthenticated) == 3
    for reader, _ in crowd[:2]:  # the oldest are closed
        assert await until_hung_up(reader)
    two = await ports.start("n2")
    await two.linked("n1")  # a peer that authenticates still gets through
    for _, writer in crowd:
        writer.close()
    await one.until(lambda: len(one.transport._registry._unauthenticated) == 0)


async def test_peer_of_another_run_is_rejected(ports: Ports) -> None:
    one = await ports.start("n1")
    await ports.start("n2", secret=b"another run")
    await one.counts("garbage")
    assert one.transport.connected() == []


@pytest.mark.parametrize("datagram", [b"", b"x" * 10, b"\x00" * 60_000])
async def test_bad_datagrams_are_counted(ports: Ports, datagram: bytes) -> None:
    one = await ports.start("n1")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
        stranger.sendto(datagram, ("127.0.0.1", one.port))
        await one.counts("garbage")
    assert one.heard == []


@pytest.mark.parametrize(("sender", "target"), [("n1", "n3"), ("n9", "n1")])
async def test_misaddressed_or_foreign_datagram_is_counted_as_stray(ports: Ports, sender: str, target: str) -> None:
    one = await ports.start("n1")
    sealed = wire.encode_datagram(SECRET, wire.GossipDatagram(sender, target, 1, Syn(())))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
        stranger.sendto(sealed, ("127.0.0.1", one.port))
        await one.counts("stray")


async def test_ack_echoes_the_time_of_its_syn_although_a_later_one_is_on_the_way(ports: Ports) -> None:
    one, two = [await ports.start(node) for node in ("n1", "n2")]
    one.transport.send_gossip("n2", Syn(()), 100)
    await two.hears(FromGossip("n1", Syn(())))
    two.transport.send_gossip("n1", Ack((), ()), 150)
    one.transport.send_gossip("n2", Syn(()), 200)
    await one.hears(FromGossip("n2", Ack((), ())))
    assert one.transport.echoes_us == {"n2": 100}


async def test_gossip_near_the_datagram_limit_arrives(ports: Ports) -> None:
    one, two = [await ports.start(node) for node in ("n1", "n2")]
    message = Syn(tuple(Digest(f"n{number}", 1, 1, 1) for number in range(1_500)))
    assert (
        0.9 * DATAGRAM_BYTES_MAX
        < len(wire.encode_datagram(SECRET, wire.GossipDatagram("n1", "n2", 1, message)))
        <= DATAGRAM_BYTES_MAX
    )
    one.transport.send_gossip("n2", message, 0)
    await two.hears(FromGossip("n1", message))


def test_connection_reset_before_setup_is_not_an_error() -> None:
    with reset_connection() as connection:
        listener.set_nodelay(asyncio.Transport({"socket": connection}))
        with pytest.raises(ConnectionResetError):
            connection.recv(1)


async def test_gossip_too_large_for_a_datagram_is_counted_not_sent(ports: Ports) -> None:
    one = await ports.start("n1")
    one.transport.send_gossip("n2", Syn(tuple(Digest(f"n{n}", 1, 1, 1) for n in range(3_000))), 0)
    assert one.complaints.counts["oversized"] == 1
    assert one.transport.sent == 0


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
async def test_port_in_use_is_a_one_line_error(ports: Ports, kind: int) -> None:
    with socket.socket(socket.AF_INET, kind) as squatter:
        squatter.bind(("127.0.0.1", ports.members["n1"]))
        if kind == socket.SOCK_STREAM:
            squatter.listen()
        with pytest.raises(PortUnavailable, match=rf"n1: port 127.0.0.1:{ports.members['n1']} is in use"):
            await ports.start("n1")
