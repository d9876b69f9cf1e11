"""Every request on a connection ends with an accurate outcome, whatever the node does."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable

import pytest

from cluster.core.kv.ops import Get, Put, Reply
from cluster.core.types import MS, SECOND
from cluster.lab.node import client_port
from cluster.lab.workload.connection import Connection
from cluster.net import wire
from tests.cluster.lab.node.lab import poll_until
from tests.cluster.lab.workload.fake_node import SECRET, FakeNode


async def test_pipelined_requests_get_their_own_responses(shop: FakeNode, client: Connection) -> None:
    asked = [asyncio.create_task(client.request(Put("k", str(n)), 10 * SECOND)) for n in range(20)]
    for token, operation in reversed(await shop.requests(20)):
        assert isinstance(operation, Put)
        shop.answer(token, Reply("ok", value=operation.value))
    assert [(await each).value for each in asked] == [str(n) for n in range(20)]


async def test_refused_connection_is_a_failure(shop: FakeNode) -> None:
    shop.close()
    reply = await Connection("c1", shop.port, SECRET).request(Get("k"), SECOND)
    assert reply.outcome == "fail"


async def test_rejected_secret_is_a_failure(shop: FakeNode) -> None:
    reply = await Connection("c1", shop.port, b"wrong").request(Get("k"), 10 * SECOND)
    assert reply.outcome == "fail"


async def test_timeout_is_unknown(shop: FakeNode, client: Connection) -> None:
    await client._connect()  # a timeout during the handshake would be a definite failure
    reply = await client.request(Put("k", "v"), 50 * MS)
    assert (reply.outcome, reply.error) == ("unknown", "timeout")
    # The late response is discarded, and the connection stays usable.
    (late,) = await shop.requests(1)
    asked = asyncio.create_task(client.request(Get("k"), 10 * SECOND))
    (fresh,) = await shop.requests(1)
    shop.answer(late[0], Reply("ok", value="late"))
    shop.answer(fresh[0], Reply("ok", value="fresh"))
    assert (await asked).value == "fresh"


async def test_connection_lost_after_sending_is_unknown(shop: FakeNode, client: Connection) -> None:
    asked = asyncio.create_task(client.request(Put("k", "v"), 10 * SECOND))
    await shop.requests(1)
    shop.door.abort_all()
    reply = await asked
    assert (reply.outcome, reply.error) == ("unknown", "connection lost")


async def test_reconnects_after_a_lost_connection(shop: FakeNode, client: Connection) -> None:
    for _ in range(2):
        asked = asyncio.create_task(client.request(Get("k"), 10 * SECOND))
        ((token, _),) = await shop.requests(1)
        shop.answer(token, Reply("ok"))
        assert (await asked).outcome == "ok"
        shop.door.abort_all()
        await poll_until(lambda: not client.connected)


async def test_handshake_timeout_is_a_failure() -> None:
    """The kernel accepts for a paused process, but no handshake follows. Nothing is sent, so failure is definite."""
    async with silent_server(lambda reader, writer: None) as port:
        client = Connection("c1", port, SECRET)
        reply = await client.request(Put("k", "v"), 50 * MS)
        assert (reply.outcome, reply.error) == ("fail", "connection timed out")


async def test_malformed_response_is_a_failure() -> None:
    async with silent_server(lambda reader, writer: writer.write(b"\xff" * 8)) as port:
        client = Connection("c1", port, SECRET)
        assert (await client.request(Put("k", "v"), 10 * SECOND)).outcome == "fail"


@contextlib.asynccontextmanager
async def silent_server(greet: Callable[[asyncio.StreamReader, asyncio.StreamWriter], None]) -> AsyncIterator[int]:
    writers: list[asyncio.StreamWriter] = []

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        greet(reader, writer)

    server = await asyncio.start_server(accept, "127.0.0.1", 0)
    yield server.sockets[0].getsockname()[1]
    for writer in writers:
        writer.close()
    server.close()


async def test_cancelled_request_leaves_no_state(shop: FakeNode, client: Connection) -> None:
    asked = asyncio.create_task(client.request(Get("k"), 10 * SECOND))
    await shop.requests(1)
    asked.cancel()
    with pytest.raises(asyncio.CancelledError):
        await asked
    assert client._node_connection is not None
    assert client._node_connection.pending == {}


# ---- the node's side


async def test_too_many_requests_in_flight_are_rejected(
    shop: FakeNode, client: Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(client_port, "INFLIGHT_MAX", 3)
    asked = [asyncio.create_task(client.request(Get("k"), 10 * SECOND)) for _ in range(5)]
    taken = await shop.requests(3)
    shop.clients.flush()
    refused, _ = await asyncio.wait(asked, return_when=asyncio.FIRST_COMPLETED, timeout=10)
    for token, _ in taken:
        shop.answer(token, Reply("ok"))
    outcomes = sorted([(await each).outcome for each in asked])
    assert refused
    assert outcomes == ["fail", "fail", "ok", "ok", "ok"]


async def test_oversized_response_is_a_failure(shop: FakeNode, client: Connection) -> None:
    asked = asyncio.create_task(client.request(Get("k"), 10 * SECOND))
    ((token, _),) = await shop.requests(1)
    shop.answer(token, Reply("ok", items=(("k", "v" * 5_000_000),)))
    assert (await asked).outcome == "fail"


async def test_responses_to_a_disconnected_client_are_dropped(shop: FakeNode, client: Connection) -> None:
    asked = asyncio.create_task(client.request(Get("k"), 10 * SECOND))
    ((token, _),) = await shop.requests(1)
    client.close()
    await asked
    await poll_until(lambda: not shop.clients._open)
    shop.answer(token, Reply("ok"))


async def test_client_that_sends_replies_is_disconnected(shop: FakeNode) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", shop.port)
    header = await reader.readexactly(4)
    greeting = wire.HANDSHAKE.decode_body(await reader.readexactly(int.from_bytes(header, "big")))
    assert isinstance(greeting, wire.Challenge)
    writer.write(wire.HANDSHAKE.encode(wire.prove(SECRET, greeting.nonce, "client", "c1", 0)))
    await reader.readexactly(1)
    writer.write(wire.CLIENT.encode(wire.ClientReply(1, Reply("ok"))))
    async with asyncio.timeout(10):
        await reader.read()
    assert shop.complaints.counts["garbage"] == 1
    writer.close()
