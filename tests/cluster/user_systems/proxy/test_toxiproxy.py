"""Each row of the manual's comparison with Toxiproxy, on real sockets. The tests control the proxy's clock."""

import socket

import pytest

from cluster.commands.targets import CLIENT
from cluster.core.types import MS, SECOND
from tests.cluster.user_systems.proxy.network import (
    TARGET,
    is_refused,
    is_silent,
    receive,
    running_network,
    send,
    until,
)

pytestmark = pytest.mark.processes


class Clock:
    now_us = 0

    def __call__(self):
        return self.now_us


async def respond(network, target, data):
    """Send from the server, and wait until the proxy has read the data."""
    expected = network.counters(TARGET, CLIENT).sent_bytes + len(data)
    await send(target, data)
    await until(lambda: network.counters(TARGET, CLIENT).sent_bytes == expected)


async def assert_only_requests_pass(caller, target):
    for _ in range(2):
        await send(caller, b"?")
        assert await receive(target) == b"?"
    assert is_silent(caller)


async def test_latency_delays_one_direction_within_the_jitter():
    clock = Clock()
    async with running_network(now_us=clock) as network:
        caller, target = await network.connect()
        network.inject("latency db>client 500ms ±50ms")
        await respond(network, target, b"a")
        clock.now_us = 449 * MS
        await respond(network, target, b"b")  # makes the proxy read the clock
        await assert_only_requests_pass(caller, target)
        clock.now_us = 550 * MS
        assert await receive(caller) == b"a"


async def test_bandwidth_is_shared_by_connections():
    clock = Clock()
    async with running_network(now_us=clock) as network:
        first, second = await network.connect(), await network.connect()
        network.inject("throttle db>client 64kB/s")
        data = bytes(640)
        for _, target in (first, second):
            await respond(network, target, data)
        clock.now_us = 10 * MS
        assert await receive(first[0], len(data)) == data
        await respond(network, second[1], b"x")  # makes the proxy read the clock
        await assert_only_requests_pass(*second)
        clock.now_us = 20 * MS
        assert await receive(second[0], len(data)) == data


async def test_timeout_holds_data_and_keeps_the_connection():
    async with running_network() as network:
        caller, target = await network.connect()
        network.inject("partition db > client")
        await respond(network, target, b"held")
        await assert_only_requests_pass(caller, target)
        network.heal()
        assert await receive(caller, 4) == b"held"
        await assert_only_requests_pass(caller, target)


async def test_reset_peer_as_reject_does_not_wait_for_data():
    async with running_network() as network:
        sockets = await network.connect()
        network.inject("reject client | db")
        for connection in (*sockets, await network.dial()):
            with pytest.raises(ConnectionResetError):
                await receive(connection)


async def test_reset_peer_as_truncate_waits_for_data_and_sends_fin():
    async with running_network() as network:
        network.inject("truncate db>client 0B")
        caller, target = await network.connect()
        await assert_only_requests_pass(caller, target)
        await send(target, b"lost")
        assert await receive(caller) == b""


async def test_down_refuses_new_connections_and_resets_open_ones():
    async with running_network() as network:
        sockets = (*await network.connect(), *await network.connect("n1"))
        network.inject("refuse db")
        for connection in sockets:
            with pytest.raises(ConnectionResetError):
                await receive(connection)
        assert is_refused(network.port)
        network.heal()
        await network.connect()


@pytest.mark.parametrize(("count", "is_connected", "effective"), [(7, False, ()), (7, True, (1,)), (None, False, (1,))])
async def test_down_without_failed_attempts_is_idle(monkeypatch, count, is_connected, effective):
    monkeypatch.setattr("cluster.user_systems.proxy.server_proxy.count_failed_connects", lambda: count)
    async with running_network() as network:
        if is_connected:
            await network.connect()
        network.inject("refuse db")
        network.heal()
        assert network.proxy.effective_faults() == effective


async def test_down_is_effective_for_a_caller_that_never_connects():
    async with running_network() as network:
        network.inject("refuse db")
        assert is_refused(network.port)
        assert network.proxy.effective_faults() == (1,)


async def test_down_spares_the_connections_that_the_server_opens():
    async with running_network() as network:
        network.inject("refuse n1")
        caller, target = await network.connect("n1")
        await send(target, b"x")
        assert await receive(caller) == b"x"


@pytest.mark.parametrize("sizes", [(100,), (99, 1), (99, 2)])
async def test_limit_data_closes_at_the_limit(sizes):
    async with running_network() as network:
        network.inject("truncate db>client 100B")
        caller, target = await network.connect()
        for size in sizes:
            await respond(network, target, bytes(size))
        assert await receive(caller, 200) == bytes(100)
        assert await receive(target) == b""


async def test_slicer_releases_one_slice_every_20_ms():
    clock = Clock()
    async with running_network(now_us=clock) as network:
        network.inject("throttle db>client 500B/s")
        caller, target = await network.connect()
        await respond(network, target, bytes(30))
        for _ in range(3):
            await assert_only_requests_pass(caller, target)
            clock.now_us += 20 * MS
            assert await receive(caller, 10) == bytes(10)


async def test_slow_close_delays_eof():
    clock = Clock()
    async with running_network(now_us=clock) as network:
        network.inject("latency db>client 2s")
        caller, target = await network.connect()
        target.shutdown(socket.SHUT_WR)
        await assert_only_requests_pass(caller, target)
        clock.now_us = 2 * SECOND
        caller.shutdown(socket.SHUT_WR)  # makes the proxy read the clock
        assert await receive(caller) == b""


async def list_truncated(seed, *other_faults):
    truncated = []
    async with running_network(seed=seed) as network:
        for fault in ("truncate db>client 0B on 30%", *other_faults):
            network.inject(fault)
        for number in range(30):
            caller, target = await network.connect()
            await send(target, b"x")
            if await receive(caller):
                await send(target, b"y")
                assert await receive(caller) == b"y"  # a spared connection stays spared
            else:
                truncated.append(number)
    return truncated


@pytest.mark.exhaustive
async def test_toxicity_selects_connections_by_seed():
    truncated = await list_truncated(1)
    assert 4 <= len(truncated) <= 14
    assert await list_truncated(1, "latency client>db 1ms ±1ms on 50%") == truncated
    assert await list_truncated(2) != truncated


@pytest.mark.parametrize("fault", ["partition db > client", "latency db>client 1h", "throttle db>client 1B/s"])
async def test_once_holds_only_the_first_connection_with_data(fault):
    async with running_network(now_us=Clock()) as network:
        pooled, pooled_target = await network.connect()
        network.inject(f"{fault} once")
        caller, target = await network.connect()
        await respond(network, target, b"a")
        network.inject("partition n1 | db")  # must neither repeat nor undo the selection
        await send(pooled_target, b"b")
        assert await receive(pooled) == b"b"
        await assert_only_requests_pass(caller, target)
        assert {*network.proxy.effective_faults(), *network.proxy.blocked_by_fault()} == {1}
        network.heal()
        assert await receive(caller) == b"a"


async def test_reject_once_spares_the_retry():
    async with running_network() as network:
        sockets = await network.connect()
        network.inject("reject client | db once")
        await send(sockets[0], b"lost")
        for connection in sockets:
            with pytest.raises(ConnectionResetError):
                await receive(connection)
        await network.connect()
        assert network.proxy.blocked_by_fault() == {1: 1}


async def test_truncate_once_waits_for_a_connection_that_reaches_the_limit():
    async with running_network() as network:
        network.inject("truncate db>client 2B once")
        for sent, received in [(b"a", b"a"), (b"abc", b"ab"), (b"abc", b"abc")]:
            caller, target = await network.connect()
            await send(target, sent)
            assert await receive(caller, len(sent)) == received
