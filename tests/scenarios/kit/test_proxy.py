"""Tests of partitions, delays, resets, and dropped or held responses, through a proxy on real sockets."""

import asyncio
import socket
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

import pytest
from redis.exceptions import ConnectionError as RedisConnectionError

from cluster.faults.plan import LinkFault
from cluster.processes import ports
from scenarios.backends.redis import embedded
from scenarios.backends.redis.client import RedisClient
from scenarios.kit.proxy import CONNECTIONS_MAX
from scenarios.kit.rpc import OK, OutcomeUnknown, RpcClient, serve
from scenarios.process_messages import LinkUsed
from scenarios.spec.link_rules import LinkRule
from tests.scenarios.kit.proxied import CUT, HEALTHY, RunningProxy, between, response_fault_rule, running


class Payd:
    """A fake service that counts its calls, and sets an event on each."""

    def __init__(self) -> None:
        self.charged: list[str] = []
        self.rung = asyncio.Event()

    async def charge(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        self.charged.append(args["payment"])
        self.rung.set()
        return OK, {"payment": args["payment"]}


async def test_calls_and_responses_are_forwarded(tmp_path: Path) -> None:
    async with between(tmp_path, calls=True) as (_, tasks):
        await serve(str(tmp_path / "s"), {"charge": Payd().charge}, tasks)
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        answers = await asyncio.gather(*(caller.call("charge", payment=f"p-{number}") for number in range(50)))
        assert [answer.body["payment"] for answer in answers] == [f"p-{number}" for number in range(50)]


async def test_first_traffic_under_each_version_of_the_rules_is_reported(tmp_path: Path) -> None:
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": Payd().charge}, tasks)
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        await caller.call("charge", payment="p-0")
        proxy.obey()
        proxy.obey()
        await caller.call("charge", payment="p-1")
        await caller.call("charge", payment="p-2")
        used = [message for message in proxy.lived.said if isinstance(message, LinkUsed)]
        assert used == [LinkUsed(2, "a", "b"), LinkUsed(2, "b", "a")]


async def test_dropped_response_keeps_the_effect_and_the_connection(tmp_path: Path) -> None:
    payd = Payd()
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": payd.charge}, tasks)
        proxy.obey(response_fault_rule("p-1"))
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        first = asyncio.ensure_future(caller.call("charge", payment="p-1"))
        await proxy.lived.caught.wait()
        assert payd.charged == ["p-1"]
        assert proxy.caught == [(0, "p-1")]
        assert (await caller.call("charge", payment="p-1")).status == OK  # the retry's response is not dropped
        assert (await caller.call("charge", payment="p-2")).status == OK
        assert not first.done()
        first.cancel()
        assert proxy.lived.traced == ["proxy.ate"]


@pytest.mark.parametrize("hold_ms", [60_000.0, 1.0])
async def test_held_response_is_overtaken_by_later_ones(tmp_path: Path, hold_ms: float) -> None:
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": Payd().charge}, tasks)
        proxy.obey(response_fault_rule("p-1", hold_ms=hold_ms))
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        held = asyncio.ensure_future(caller.call("charge", payment="p-1"))
        await proxy.lived.caught.wait()
        assert (await caller.call("charge", payment="p-2")).body == {"payment": "p-2"}
        if hold_ms > 1:
            assert not held.done()
            held.cancel()
        else:
            assert (await held).body == {"payment": "p-1"}
        assert proxy.lived.traced == ["proxy.held"]


async def test_partition_is_silent_and_buffered_data_arrives_after_healing(tmp_path: Path) -> None:
    payd = Payd()
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": payd.charge}, tasks)
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        assert (await caller.call("charge", payment="p-1")).status == OK
        proxy.obey(CUT, CUT)
        with pytest.raises(OutcomeUnknown, match="no response within"):
            await caller.call("charge", within_ms=20, payment="p-2")
        assert payd.charged == ["p-1"]
        payd.rung.clear()
        proxy.obey()
        await payd.rung.wait()
        assert payd.charged == ["p-1", "p-2"]
        assert (await caller.call("charge", payment="p-3")).status == OK  # the connection stayed open


async def test_one_way_partition_blocks_only_one_direction(tmp_path: Path) -> None:
    payd = Payd()
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": payd.charge}, tasks)
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        await caller.call("charge", payment="p-1")
        payd.rung.clear()
        proxy.obey(HEALTHY, CUT)
        call = asyncio.ensure_future(caller.call("charge", payment="p-2"))
        await payd.rung.wait()  # the call took effect, but the response is blocked
        proxy.obey(CUT, HEALTHY)
        assert (await call).status == OK
        with pytest.raises(OutcomeUnknown):
            await caller.call("charge", within_ms=20, payment="p-3")
        assert payd.charged == ["p-1", "p-2"]


async def test_partition_delays_connects_and_hides_disconnects(tmp_path: Path) -> None:
    payd = Payd()
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": payd.charge}, tasks)
        proxy.obey(CUT, CUT)
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        with pytest.raises(OutcomeUnknown):
            await caller.call("charge", within_ms=20, payment="p-1")
        caller.close()
        proxy.obey()
        await payd.rung.wait()  # like a packet that was in flight
        assert payd.charged == ["p-1"]


async def test_reset_closes_the_connection_and_the_next_call_reconnects(tmp_path: Path) -> None:
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": Payd().charge}, tasks)
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        await caller.call("charge", payment="p-1")
        proxy.obey(CUT, CUT)
        waiting = asyncio.ensure_future(caller.call("charge", payment="p-2"))
        await asyncio.sleep(0)
        proxy.obey(LinkRule(LinkFault("a", "b"), resets=1))
        with pytest.raises(OutcomeUnknown, match="connection closed"):
            await waiting
        assert (await caller.call("charge", payment="p-3")).status == OK


async def test_refuse_rule_rejects_all_connections(tmp_path: Path) -> None:
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": Payd().charge}, tasks)
        proxy.obey(LinkRule(LinkFault("a", "b"), rejects_connections=True, resets=1))
        caller = RpcClient(str(tmp_path / "x1"))
        with pytest.raises(OutcomeUnknown):
            await caller.call("charge", payment="p-1")
        proxy.obey(LinkRule(LinkFault("a", "b"), resets=1))
        assert (await caller.call("charge", payment="p-1")).status == OK


async def test_unreachable_target_is_reported_to_the_caller(tmp_path: Path) -> None:
    async with between(tmp_path, calls=True):
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        with pytest.raises(OutcomeUnknown):
            await caller.call("charge", payment="p-1")


@pytest.mark.parametrize("garbage", [b"\xff\xff\xff\xff and so on", b"\x00\x00\x00\x01\xc1"])
async def test_malformed_input_closes_the_connection(tmp_path: Path, garbage: bytes) -> None:
    async with between(tmp_path, calls=True) as (proxy, tasks):
        await serve(str(tmp_path / "s"), {"charge": Payd().charge}, tasks)
        reader, writer = await asyncio.open_unix_connection(str(tmp_path / "x1"))
        writer.write(garbage)
        assert await reader.read() == b""
        assert proxy.lived.traced == ["proxy.garbage"]
        writer.close()
        caller = await RpcClient.connect(str(tmp_path / "x1"))
        assert (await caller.call("charge", payment="p-1")).status == OK


class Shout(asyncio.Protocol):
    """A byte server that echoes its input in upper case, and disconnects on request."""

    def __init__(self) -> None:
        self._begun, self._over = asyncio.Event(), asyncio.Event()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._begun.set()

    def data_received(self, data: bytes) -> None:
        self._transport.write(data.upper())
        if b"quit" in data:
            self._transport.close()

    def connection_lost(self, exc: Exception | None) -> None:
        self._over.set()

    async def end(self) -> None:
        """Close the socket, whichever side disconnected, even if it was only just accepted."""
        await self._begun.wait()
        self._transport.abort()
        await self._over.wait()


@asynccontextmanager
async def shouting_on(port: int) -> AsyncIterator[None]:
    """Serve over TCP, and close all connections on exit: the proxy's close is seen some loop iterations later."""
    accepted: list[Shout] = []

    def accept() -> Shout:
        accepted.append(Shout())
        return accepted[-1]

    async with await asyncio.get_running_loop().create_server(accept, "127.0.0.1", port):
        yield
        for connection in accepted:
            await connection.end()


@asynccontextmanager
async def shouted_at(root: Path, *, delay_ms: float = 0.0) -> AsyncIterator[tuple[RunningProxy, asyncio.TaskGroup]]:
    async with between(root, calls=False, delay_ms=delay_ms) as (proxy, tasks):
        server = await asyncio.get_running_loop().create_unix_server(Shout, str(root / "s"))
        yield proxy, tasks
        server.close()


async def test_raw_bytes_and_eof_are_forwarded(tmp_path: Path) -> None:
    async with shouted_at(tmp_path):
        reader, writer = await asyncio.open_unix_connection(str(tmp_path / "x1"))
        writer.write(b"\xff\xff\xff\xff hello")
        assert await reader.readexactly(10) == b"\xff\xff\xff\xff HELLO"
        writer.write(b"quit")
        assert await reader.read() == b"QUIT"
        writer.close()


async def test_a_slow_link_keeps_the_order_of_bytes(tmp_path: Path) -> None:
    async with shouted_at(tmp_path, delay_ms=1.0) as (proxy, _):
        proxy.obey(LinkRule(LinkFault("a", "b", delay_us=2_000, jitter_us=2_000)))
        reader, writer = await asyncio.open_unix_connection(str(tmp_path / "x1"))
        sent = [b"%d " % number for number in range(200)]
        for piece in sent:
            writer.write(piece)
            await asyncio.sleep(0)
        assert await reader.readexactly(sum(map(len, sent))) == b"".join(sent)
        writer.close()


async def test_partition_applies_backpressure_to_the_sender(tmp_path: Path) -> None:
    async with shouted_at(tmp_path) as (proxy, tasks):
        reader, writer = await asyncio.open_unix_connection(str(tmp_path / "x1"))
        writer.write(b"a")
        assert await reader.read(1) == b"A"
        proxy.obey(CUT, CUT)
        writer.write(bytes(8 * 1024 * 1024))
        drained = tasks.create_task(writer.drain())
        done, _ = await asyncio.wait({drained}, timeout=0.05)
        assert not done  # the kernel's buffers are full, and the proxy reads no more
        proxy.obey()
        assert len(await reader.readexactly(8 * 1024 * 1024)) == 8 * 1024 * 1024
        await drained
        writer.close()


@pytest.mark.exhaustive
async def test_connections_are_bounded(tmp_path: Path) -> None:
    async with shouted_at(tmp_path) as (proxy, _):
        ends = [await asyncio.open_unix_connection(str(tmp_path / "x1")) for _ in range(CONNECTIONS_MAX + 1)]
        assert await ends[-1][0].read() == b""
        assert proxy.lived.traced == ["proxy.full"]
        ends[0][1].write(b"a")
        assert await ends[0][0].read(1) == b"A"
        for _, writer in ends:
            writer.close()


async def test_reset_over_tcp_sends_a_real_rst(tmp_path: Path) -> None:
    allocated = ports.allocate(2)
    listen, target = allocated.ports
    args = {
        "src": "a",
        "dst": "b",
        "listen": listen,
        "target": f"127.0.0.1:{target}",
        "calls": False,
        "delay_ms": 0.0,
        "jitter_ms": 0.0,
    }
    async with running(args) as (proxy, _), shouting_on(target):
        reader, writer = await asyncio.open_connection("127.0.0.1", listen)
        writer.write(b"a")
        assert await reader.read(1) == b"A"
        proxy.obey(LinkRule(LinkFault("a", "b"), resets=1))
        with pytest.raises(ConnectionResetError):
            await reader.read(1)
        writer.close()
    allocated.close()


async def test_reset_reaches_the_server_when_the_client_has_already_reset() -> None:
    allocated = ports.allocate(2)
    listen, target = allocated.ports
    args = {
        "src": "a",
        "dst": "b",
        "listen": listen,
        "target": f"127.0.0.1:{target}",
        "calls": False,
        "delay_ms": 0.0,
        "jitter_ms": 0.0,
    }
    loop = asyncio.get_running_loop()
    async with running(args) as (proxy, _):
        with (
            socket.create_server(("127.0.0.1", target)) as server,
            socket.create_connection(("127.0.0.1", listen)) as client,
        ):
            server.setblocking(False)
            with (await loop.sock_accept(server))[0] as upstream:
                client.sendall(b"a")
                assert await loop.sock_recv(upstream, 1) == b"a"
                # No await from here to the injected reset, so the proxy has not noticed the client's reset.
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                client.close()
                proxy.obey(LinkRule(LinkFault("a", "b"), resets=1))
                with pytest.raises(ConnectionResetError):
                    await loop.sock_recv(upstream, 1)
    allocated.close()


@pytest.mark.processes
async def test_real_server_is_silent_during_a_partition_and_responds_afterwards(
    port: RedisClient, server: embedded.Server
) -> None:
    allocated = ports.allocate(1)
    args = {
        "src": "a",
        "dst": "b",
        "listen": allocated.ports[0],
        "target": f"127.0.0.1:{server.port}",
        "calls": False,
        "delay_ms": 0.0,
        "jitter_ms": 0.0,
    }
    await port.script("return redis.call('set', KEYS[1], 'v')", ("k",))
    async with running(args) as (proxy, _):
        through = RedisClient(server.url.replace(f":{server.port}", f":{allocated.ports[0]}"))
        assert await through.get("k") == "v"
        proxy.obey(CUT, CUT)
        asked = asyncio.ensure_future(through.get("k"))
        assert await port.get("k") == "v"  # a round trip that bypasses the proxy
        assert not asked.done()
        proxy.obey()
        assert await asked == "v"
        proxy.obey(LinkRule(LinkFault("a", "b"), resets=1))
        with pytest.raises(RedisConnectionError):
            await through.get("k")
        assert await through.get("k") == "v"
        await through.close()
    allocated.close()
