"""Faults, stream semantics, limits and counters of the proxy for server files, on real sockets."""

import asyncio
import os
import random
import socket

import psutil
import pytest

from cluster.commands.targets import CLIENT
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND
from cluster.faults.plan import LinkFault
from cluster.runtime.platform.socket_owners import supports_socket_lookup
from cluster.user_systems.proxy import owners, server_proxy
from cluster.user_systems.proxy.delay_queue import WAITING_BYTES_MAX
from cluster.user_systems.proxy.front_end import Refusal
from cluster.user_systems.proxy.relay import reset_on_close
from cluster.user_systems.proxy.routes import Route
from tests.cluster.user_systems.proxy.network import (
    is_silent,
    process_group_holding,
    receive,
    running_network,
    send,
    until,
)

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes]

FORWARD_CUT = LinkFault("n1", "n2", cut=True, fault_id=7)
BACKWARD_CUT = LinkFault("n2", "n1", cut=True, fault_id=7)
REJECT = (
    LinkFault("n1", "n2", cut=True, reject=True, fault_id=8),
    LinkFault("n2", "n1", cut=True, reject=True, fault_id=8),
)
HOUR_US = 3_600 * SECOND


@pytest.fixture(autouse=True, params=["native", "psutil"])
def lookup(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Run each test with the platform's owner lookup and with the portable one."""
    if request.param == "psutil":
        monkeypatch.setattr(owners, "supports_socket_lookup", lambda: False)
    return request.param


async def test_bytes_are_forwarded_and_counted_per_direction() -> None:
    async with running_network() as network:
        caller, target = await network.connect("n1")
        await send(target, b"hello")
        assert await receive(caller, 5) == b"hello"
        forward, backward = network.counters("n1", "n2"), network.counters("n2", "n1")
        assert (forward.sent_bytes, forward.reads, forward.connections, forward.open_connections) == (1, 1, 1, 1)
        assert (backward.sent_bytes, backward.connections, backward.blocked) == (5, 0, 0)


@pytest.mark.parametrize("fault", [FORWARD_CUT, BACKWARD_CUT])
async def test_one_way_partition_holds_only_the_bytes_of_its_direction(fault: LinkFault) -> None:
    async with running_network() as network:
        sockets = dict(zip(("n1", "n2"), await network.connect("n1"), strict=True))
        sender, receiver = sockets[fault.source], sockets[fault.target]
        network.set_faults(fault)
        assert network.proxy.blocked_by_fault() == {}
        await send(sender, b"held")
        await until(lambda: network.counters(fault.source, fault.target).held_bytes == 4)
        await send(receiver, b"x")
        assert await receive(sender) == b"x"
        assert is_silent(receiver)
        assert network.proxy.blocked_by_fault() == {7: 4}
        network.set_faults()
        assert await receive(receiver, 4) == b"held"


async def test_partition_affects_neither_clients_nor_other_servers() -> None:
    async with running_network() as network:
        network.set_faults(*REJECT)
        await network.connect("n3")
        await network.connect()
        assert network.counters(CLIENT, "n2").sent_bytes == network.counters("n3", "n2").sent_bytes == 1
        assert network.proxy.blocked_by_fault() == {}


@pytest.mark.parametrize("target", ["n2", "n2.main"])
async def test_partition_of_clients_spares_servers(target: str) -> None:
    async with running_network() as network:
        client, client_target = await network.connect()
        network.set_faults(LinkFault(CLIENT, target, cut=True, fault_id=7))
        await send(client, b"held")
        await until(network.proxy.blocked_by_fault)
        await network.connect("n1")
        assert is_silent(client_target)
        assert network.proxy.blocked_by_fault() == {7: 4}
        network.set_faults()
        assert await receive(client_target, 4) == b"held"


@pytest.mark.parametrize(("bytes_max", "delivered"), [(0, b""), (5, b"abcde")])
async def test_truncate_closes_each_connection_that_exceeds_the_limit(bytes_max: int, delivered: bytes) -> None:
    async with running_network() as network:
        caller, target = await network.connect()
        await send(target, b"not counted")
        await receive(caller, 11)
        network.set_faults(LinkFault("n2", CLIENT, bytes_max=bytes_max, fault_id=3))
        await send(target, delivered[:3])
        assert await receive(caller, len(delivered[:3])) == delivered[:3]
        assert network.proxy.effective_faults() == ()
        await send(target, b"defgh")
        assert await receive(caller, 100) == delivered[3:]
        assert await receive(target) == b""
        assert network.proxy.effective_faults() == (3,)
        caller, target = await network.connect()  # requests still pass
        await send(target, b"abcdefgh")
        assert await receive(caller, 100) == delivered


async def test_fault_on_another_port_has_no_effect() -> None:
    async with running_network() as network:
        network.set_faults(
            LinkFault(CLIENT, "n2.admin", cut=True, fault_id=1),
            LinkFault(CLIENT, "n2.admin", delay_us=HOUR_US, fault_id=2),
            LinkFault(CLIENT, "n2.main", delay_us=1, fault_id=3),
        )
        await network.connect()
        assert (network.proxy.blocked_by_fault(), network.proxy.effective_faults()) == ({}, (3,))


async def test_connection_dialed_during_a_partition_completes_after_healing() -> None:
    async with running_network() as network:
        network.set_faults(FORWARD_CUT, BACKWARD_CUT)
        caller = await network.dial("n1")
        await send(caller, b"x")
        await until(lambda: network.counters("n1", "n2").held_bytes)
        assert network.counters("n1", "n2").stalled_connections == 1
        assert is_silent(caller)
        with pytest.raises(BlockingIOError):
            network.listener.accept()
        network.set_faults()
        assert await receive(await network.accept()) == b"x"


@pytest.mark.parametrize("lookup", ["native"], indirect=True)
@pytest.mark.parametrize("limit", ["LINK_CONNECTIONS_MAX", "CONNECTIONS_MAX"])
async def test_newest_connections_closed_during_a_partition_are_delivered(
    monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    monkeypatch.setattr(server_proxy, limit, 4)
    async with running_network() as network:
        network.set_faults(FORWARD_CUT, BACKWARD_CUT)
        for data in (b"a", b"b", b"c"):
            with await network.dial("n1") as caller:
                await send(caller, data)
            await until(lambda: all(each.is_abandoned for each in network.proxy._list_oldest_first()))
        assert network.counters("n1", "n2").open_connections == 2
        network.set_faults()
        assert {await receive(await network.accept(), 2) for _ in range(2)} == {b"b", b"c"}
        assert not network.proxy.refusals


async def test_partition_hides_eof_until_it_heals() -> None:
    async with running_network() as network:
        caller, target = await network.connect("n1")
        network.set_faults(FORWARD_CUT)
        caller.shutdown(socket.SHUT_WR)
        for _ in range(3):
            await send(target, b"x")
            assert await receive(caller) == b"x"
        assert is_silent(target)
        network.set_faults()
        assert await receive(target) == b""


async def test_reject_resets_open_and_new_connections_until_it_heals() -> None:
    async with running_network() as network:
        sockets = await network.connect("n1")
        network.set_faults(*REJECT)
        for connection in (*sockets, await network.dial("n1")):
            with pytest.raises(ConnectionResetError):
                await receive(connection)
        assert network.counters("n1", "n2").rejected_connections == 2
        assert network.proxy.blocked_by_fault() == {8: 2}
        network.set_faults()
        await network.connect("n1")
        assert network.counters("n1", "n2").open_connections == 1


@pytest.mark.parametrize("closes_first", [0, 1])
async def test_half_close_leaves_the_other_direction_open(closes_first: int) -> None:
    async with running_network() as network:
        sockets = await network.connect("n1")
        first, second = sockets[closes_first], sockets[1 - closes_first]
        await send(first, b"request")
        first.shutdown(socket.SHUT_WR)
        assert await receive(second, 100) == b"request"
        await send(second, b"response")
        second.close()
        assert await receive(first, 100) == b"response"
        await until(lambda: network.counters("n1", "n2").open_connections == 0)


async def test_reset_by_the_target_reaches_the_caller() -> None:
    async with running_network() as network:
        caller, target = await network.connect("n1")
        reset_on_close(target)
        target.close()
        with pytest.raises(ConnectionResetError):
            await receive(caller)


@pytest.mark.parametrize("fault", [LinkFault("n1", "n2", delay_us=HOUR_US), LinkFault("n1", "n2", bytes_per_s=1)])
async def test_healing_releases_delayed_bytes_at_once(fault: LinkFault) -> None:
    async with running_network() as network:
        caller, target = await network.connect("n1")
        network.set_faults(fault)
        await send(caller, bytes(1_000))
        await until(lambda: network.counters("n1", "n2").sent_bytes == 1_001)
        await send(target, b"x")
        assert await receive(caller) == b"x"
        assert is_silent(target) or len(target.recv(1_000, socket.MSG_PEEK)) < 1_000
        network.set_faults()
        assert await receive(target, 1_000) == bytes(1_000)
        assert network.proxy.blocked_by_fault() == {}


async def test_stream_is_intact_under_changing_faults() -> None:
    rng = random.Random(1)
    data = rng.randbytes(2_000_000)
    faults = [
        LinkFault("n1", "n2"),
        LinkFault("n1", "n2", delay_us=2_000, jitter_us=2_000),
        LinkFault("n1", "n2", bytes_per_s=1_000_000),
        LinkFault("n1", "n2", loss=0.5, duplicate=0.5, reorder=0.5),
        FORWARD_CUT,
    ]
    async with running_network() as network, asyncio.TaskGroup() as tasks:
        caller, target = await network.connect("n1")
        received = tasks.create_task(receive(target, len(data) + 1))
        for start in range(0, len(data), 5_000):
            network.set_faults(rng.choice(faults))
            sent = tasks.create_task(send(caller, data[start : start + 5_000]))
            await asyncio.sleep(0)
            if not sent.done():
                network.set_faults()
            await sent
        caller.shutdown(socket.SHUT_WR)
        network.set_faults(faults[1])
        assert await received == data


async def test_partition_buffers_a_bounded_amount() -> None:
    data = bytes(16 * 1024 * 1024)
    async with running_network() as network, asyncio.TaskGroup() as tasks:
        caller, target = await network.connect("n1")
        network.set_faults(FORWARD_CUT)
        tasks.create_task(send(caller, data))
        await until(lambda: network.counters("n1", "n2").held_bytes > WAITING_BYTES_MAX)
        for _ in range(20):
            await send(target, b"x")
            await receive(caller)
        assert network.counters("n1", "n2").held_bytes <= 2 * WAITING_BYTES_MAX  # the limit and one read
        network.set_faults()
        assert await receive(target, len(data)) == data


@pytest.mark.parametrize("limit", ["CONNECTIONS_MAX", "LINK_CONNECTIONS_MAX"])
async def test_connections_are_bounded(monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    monkeypatch.setattr(server_proxy, limit, 2)
    async with running_network() as network:
        for _ in range(2):
            await network.connect("n1")
        with pytest.raises(ConnectionResetError):
            await receive(await network.dial("n1"))
        assert network.proxy.refusals == {Refusal.CONNECTION_LIMIT: 1}
        if limit == "LINK_CONNECTIONS_MAX":
            await network.connect("n3")


async def test_connection_without_a_peer_address_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    accept = socket.socket.accept
    monkeypatch.setattr(socket.socket, "accept", lambda listening: (accept(listening)[0], None))  # as on macOS
    async with running_network() as network:
        with pytest.raises(ConnectionResetError):
            await receive(await network.dial())
        assert network.proxy.refusals == {Refusal.UNKNOWN_OWNER: 1}


async def test_connection_made_before_its_server_was_registered_is_partitioned() -> None:
    async with running_network() as network:
        caller, target = await network.connect()
        network.set_faults(FORWARD_CUT)
        with process_group_holding(caller) as group:
            network.proxy.set_process_group("n1", group)
            await until(lambda: network.counters("n1", "n2").open_connections)
        await send(caller, b"x")
        await until(lambda: network.counters("n1", "n2").held_bytes)
        assert is_silent(target)
        assert network.counters(CLIENT, "n2").open_connections == 0


async def test_other_user_is_refused(monkeypatch: pytest.MonkeyPatch, lookup: str) -> None:
    other_user = os.geteuid() + 12_345
    monkeypatch.setattr(os, "geteuid", lambda: other_user)
    async with running_network() as network:
        with pytest.raises(ConnectionResetError):
            await receive(await network.dial())
        knows_user = lookup == "native" and supports_socket_lookup()
        assert network.proxy.refusals == {Refusal.OTHER_USER if knows_user else Refusal.UNKNOWN_OWNER: 1}
        await network.connect("n1")  # a server may run as any user


async def test_other_user_that_half_closes_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: os.getuid() + 12_345)
    async with running_network() as network:
        caller = network.new_socket()
        caller.connect(("127.0.0.1", network.port))
        caller.send(b"x")
        caller.shutdown(socket.SHUT_WR)
        await until(lambda: network.proxy.refusals)
        assert network.proxy.counters() == ()


async def test_other_user_that_closes_before_the_lookup_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: os.getuid() + 12_345)
    async with running_network() as network:
        await network.send_and_close(b"FLUSHALL")
        assert (network.proxy.refusals.total(), network.proxy.counters()) == (1, ())


@pytest.mark.parametrize("is_attached", [False, True])
async def test_caller_of_an_unknown_user_reaches_only_a_started_server(monkeypatch, is_attached: bool) -> None:
    for name in ("find_owner", "find_udp_owner"):
        monkeypatch.setattr(server_proxy, name, lambda *_: owners.NonNodeOwner.CLOSED_BY_UNKNOWN_USER)
    async with running_network(is_attached=is_attached) as network:
        network.proxy.set_process_group("n2", os.getpid())
        network.proxy.open_ready_ports()
        await network.send_and_close(b"tcp")
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            sender.sendto(b"udp", ("127.0.0.1", network.port))
        await until(lambda: network.proxy.refusals.total() + network.counters(CLIENT, "n2").reads == 2)
        assert network.proxy.refusals == ({Refusal.UNKNOWN_USER: 2} if is_attached else {})


async def test_allowed_other_user_is_a_client(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: os.getuid() + 12_345)
    async with running_network(allow_other_users=True) as network:
        caller, target = await network.connect()
        network.inject("truncate db>client 2B")
        await send(target, b"abc")
        assert await receive(caller, 3) == b"ab"


@pytest.mark.parametrize(
    ("fault", "is_dialed"),
    [
        ("latency client>db 1h", True),
        ("partition client | db", False),
        ("partition n1 | db", False),
        ("reject n1 | db", False),
    ],
)
async def test_data_of_a_caller_that_closed_before_the_lookup_waits_for_the_fault(fault: str, is_dialed: bool) -> None:
    async with running_network(allow_other_users=True) as network:
        network.inject(fault)
        await network.send_and_close(b"hello")
        await until(lambda: network.counters(CLIENT, "n2").sent_bytes == 5)
        target = await network.accept() if is_dialed else None
        await network.connect("n3")  # fails if the target accepts a held connection first
        assert target is None or is_silent(target)
        network.heal()
        assert await receive(target or await network.accept(), 6) == b"hello"
        assert not network.proxy.refusals


@pytest.mark.parametrize(("source", "data"), [(CLIENT, b"request"), ("n1", b"request"), ("n1", b"")])
async def test_caller_that_half_closes_during_a_partition_gets_its_response(source: str, data: bytes) -> None:
    async with running_network() as network:
        network.inject(f"partition {source} | db")
        caller = await network.dial(source)
        await send(caller, data)
        caller.shutdown(socket.SHUT_WR)
        await network.connect("n3")
        assert is_silent(caller)
        network.heal()
        target = await network.accept()
        assert await receive(target, 100) == data
        await send(target, b"x")
        assert await receive(caller) == b"x"


@pytest.mark.parametrize("lookup", ["native"], indirect=True)
async def test_oldest_held_connection_is_dropped_at_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_proxy, "LINK_CONNECTIONS_MAX", 2)
    async with running_network(allow_other_users=True) as network:
        network.inject("partition client | db")
        for data, server in [(b"a", "n3"), (b"b", "n4"), (b"c", "n5")]:
            await network.send_and_close(data)
            await network.connect(server)  # the proxy reads the EOF meanwhile
        network.heal()
        assert {await receive(await network.accept()) for _ in range(2)} == {b"b", b"c"}
        assert network.proxy.refusals == {Refusal.CONNECTION_LIMIT: 1}


async def test_request_truncated_before_the_server_is_connected_is_delivered() -> None:
    async with running_network() as network:
        network.inject("partition client | db")
        network.inject("truncate client>db 2B")
        caller = await network.dial()
        await send(caller, b"abc")
        assert await receive(caller) == b""
        network.heal()
        assert await receive(await network.accept(), 3) == b"ab"


async def test_overlapping_partitions_are_each_credited_with_the_held_bytes() -> None:
    second, third, after_heal = (LinkFault("n1", "n2", cut=True, fault_id=lease) for lease in (8, 9, 10))
    async with running_network() as network:
        caller, _ = await network.connect("n1")
        network.set_faults(FORWARD_CUT, second, LinkFault("n3", "n2", cut=True, fault_id=1))
        await send(caller, b"held")
        await until(network.proxy.blocked_by_fault)
        network.set_faults(second, third)
        network.set_faults()
        network.set_faults(after_heal)
        assert network.proxy.blocked_by_fault() == {7: 4, 8: 4, 9: 4}


async def test_port_in_use_is_an_environment_error() -> None:
    async with running_network() as network:
        with pytest.raises(EnvironmentFailed):
            network.proxy.listen(Route("n3", "main", network.port, network.port))


@pytest.mark.parametrize("iterations", range(5))
async def test_close_releases_every_descriptor(iterations: int) -> None:
    async with running_network() as network:
        await network.connect("n1")  # uvloop opens a spare descriptor with its first connection
    before = psutil.Process().num_fds()
    async with running_network() as network:
        await network.connect("n1")
        network.new_socket().connect(("127.0.0.1", network.port))
        for _ in range(iterations):  # close at each stage of accepting the connection
            await asyncio.sleep(0)
    await asyncio.get_running_loop().shutdown_default_executor()
    assert psutil.Process().num_fds() <= before
