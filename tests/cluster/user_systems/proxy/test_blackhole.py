"""`blackhole` drops packets, so that the kernel of the caller notices a dead peer."""

import errno
import socket

import pytest

from cluster.commands.targets import CLIENT
from cluster.faults.plan import LinkFault
from cluster.runtime.platform import packet_drops
from cluster.user_systems.proxy import listener
from tests.cluster.user_systems.proxy.network import is_silent, receive, running_network, send, until

pytestmark = pytest.mark.processes
needs_drops = pytest.mark.skipif(not packet_drops.supports_packet_drops(), reason="needs IP_MINTTL")


def blackhole(caller: str) -> list[LinkFault]:
    return [LinkFault(*pair, cut=True, blackhole=True, fault_id=7) for pair in ((caller, "n2"), ("n2", caller))]


async def wait_for_drops(network) -> None:
    await until(lambda: network.proxy.poll() or sum(link.dropped_packets for link in network.proxy.counters()))


@needs_drops
@pytest.mark.parametrize("sender", [0, 1], ids=["caller", "server"])
async def test_user_timeout_fires_and_the_other_side_is_reset_after_healing(sender: int) -> None:
    async with running_network() as network:
        sockets = await network.connect("n1")
        sockets[sender].setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 100)
        network.set_faults(*blackhole("n1"))
        await send(sockets[sender], b"lost")
        with pytest.raises(TimeoutError) as raised:
            await receive(sockets[sender])
        assert raised.value.errno == errno.ETIMEDOUT
        assert is_silent(sockets[1 - sender])
        network.set_faults()
        assert network.proxy.blocked_by_fault()[7] > 0
        with pytest.raises(ConnectionResetError):
            await receive(sockets[1 - sender])


@needs_drops
async def test_connection_survives_and_others_are_unaffected() -> None:
    async with running_network() as network:
        caller, target = await network.connect("n1")
        network.set_faults(*blackhole("n1"))
        await send(caller, b"retransmitted")
        await wait_for_drops(network)
        await network.connect()
        assert is_silent(target)
        network.set_faults()
        assert await receive(target, 13) == b"retransmitted"


@needs_drops
async def test_handshake_gets_no_response_if_every_caller_is_affected() -> None:
    async with running_network() as network:
        network.set_faults(*blackhole(CLIENT))
        caller = network.new_socket()
        caller.setblocking(False)
        caller.connect_ex(("127.0.0.1", network.port))
        await wait_for_drops(network)
        with pytest.raises(OSError, match="not connected"):
            caller.getpeername()
        caller.close()
        network.set_faults()
        await network.connect()


@needs_drops
async def test_connection_abandoned_during_a_blackhole_never_reaches_the_server() -> None:
    async with running_network() as network:
        network.set_faults(*blackhole("n1"))
        caller = await network.dial("n1")
        await send(caller, b"abandoned")
        caller.close()
        network.set_faults()
        assert network.counters("n1", "n2").open_connections == 0
        await network.connect()  # accepts the first connection that reaches the server


async def test_without_packet_drops_it_holds_data_like_a_partition(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (packet_drops, listener):
        monkeypatch.setattr(module, "supports_packet_drops", lambda: False)
    async with running_network() as network:
        network.set_faults(*blackhole(CLIENT))
        caller = await network.dial()
        await send(caller, b"held")
        await until(lambda: network.counters(CLIENT, "n2").held_bytes == 4)
        network.set_faults()
        assert await receive(await network.accept(), 4) == b"held"
