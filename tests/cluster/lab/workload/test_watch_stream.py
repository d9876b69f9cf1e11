"""A watch over a real port: batches, acknowledgements, and every way to end."""

import asyncio

import pytest

from cluster.core.errors import ProtocolError
from cluster.core.kv.ops import SLOW_WATCHER, Acknowledge, Changes, Get, KeyValue, Operation, Reply, Unwatch, Watch
from cluster.core.kv.watch import INITIAL_CREDIT
from cluster.core.types import MS, SECOND
from cluster.lab.workload.connection import Connection
from cluster.lab.workload.watch_stream import WatchStream
from tests.cluster.lab.workload.fake_node import FakeNode


def batch(*values: str) -> Reply:
    return Reply("ok", revision=9, body=Changes(tuple(KeyValue("k", value, 1, 9, 1) for value in values)))


async def watched(shop: FakeNode, client: Connection) -> tuple[WatchStream, int]:
    """Return an established watch and the node's token for it."""
    stream = await client.watch(Watch("k"), 10 * SECOND)
    ((token, operation),) = await shop.requests(1)
    assert operation == Watch("k")
    shop.answer(token, batch(), more=True)
    assert (await anext(stream)).body == Changes(())
    return stream, token


async def ended(stream: WatchStream) -> Reply:
    async with asyncio.timeout(10):
        assert [reply async for reply in stream] == []
    assert stream.end is not None
    return stream.end


async def test_batches_arrive_in_order_and_are_acked_on_the_next_read(shop: FakeNode, client: Connection) -> None:
    stream, token = await watched(shop, client)
    shop.answer(token, batch("1", "2"), more=True)
    shop.answer(token, batch("3"), more=True)
    first = await anext(stream)
    assert len(shop.inbox) == 0
    second = await anext(stream)
    assert [reply.body for reply in (first, second)] == [batch("1", "2").body, batch("3").body]
    ((about, operation),) = await shop.requests(1)
    assert (about, type(operation)) == (token, Acknowledge)


async def test_other_requests_proceed_during_a_watch(shop: FakeNode, client: Connection) -> None:
    stream, token = await watched(shop, client)
    asked = asyncio.create_task(client.request(Get("k"), 10 * SECOND))
    ((other, _),) = await shop.requests(1)
    shop.answer(token, batch("1"), more=True)
    shop.answer(other, Reply("ok", value="v"))
    assert (await asked).value == "v"
    assert (await anext(stream)).body == batch("1").body


async def test_watch_ends_with_the_nodes_reason(shop: FakeNode, client: Connection) -> None:
    stream, token = await watched(shop, client)
    shop.answer(token, Reply("fail", error=SLOW_WATCHER))
    assert (await ended(stream)).error == SLOW_WATCHER
    assert shop.clients._open == {}
    stream.close()
    assert len(shop.inbox) == 0


async def test_close_sends_one_cancel_and_waits_for_the_end(shop: FakeNode, client: Connection) -> None:
    stream, token = await watched(shop, client)
    stream.close()
    stream.close()
    ((about, operation),) = await shop.requests(1)
    assert (about, type(operation)) == (token, Unwatch)
    shop.answer(token, Reply("ok"))
    assert (await ended(stream)).outcome == "ok"


async def test_lost_connection_ends_the_watch_as_unknown_after_buffered_batches(
    shop: FakeNode, client: Connection
) -> None:
    stream, token = await watched(shop, client)
    shop.answer(token, batch("1"), more=True)
    assert (await anext(stream)).body == batch("1").body
    shop.door.abort_all()
    assert (await ended(stream)).outcome == "unknown"


async def test_watch_without_a_connection_ends_immediately(shop: FakeNode) -> None:
    shop.close()
    stream = await Connection("c1", shop.port, b"any").watch(Watch("k"), 50 * MS)
    assert (await ended(stream)).outcome == "unknown"


async def test_node_drops_the_watches_of_a_disconnected_client(shop: FakeNode, client: Connection) -> None:
    _, token = await watched(shop, client)
    client.close()
    ((about, operation),) = await shop.requests(1)
    assert (about, type(operation)) == (token, Unwatch)


async def test_watch_keeps_its_request_id_until_it_ends(shop: FakeNode, client: Connection) -> None:
    _, token = await watched(shop, client)
    (session,) = {id(session): session for session, _ in shop.clients._open.values()}.values()
    (request_id,) = session.watches
    assert client._node_connection is not None
    client._next_id = request_id - 1
    asked = asyncio.create_task(client.request(Get("k"), 10 * SECOND))
    while not asked.done():
        shop.clients.flush()
        await asyncio.sleep(0)
    assert "open watch" in (await asked).error
    assert token in shop.clients._open


async def test_messages_for_an_unknown_watch_are_ignored(shop: FakeNode, client: Connection) -> None:
    stream, _ = await watched(shop, client)
    sent: list[Operation] = [Acknowledge(77), Unwatch(77)]
    assert client._node_connection is not None
    for operation in sent:
        client._node_connection._send(1, operation)
    stream.close()
    assert [type(operation) for _, operation in await shop.requests(1)] == [Unwatch]


async def test_node_that_exceeds_the_window_is_rejected() -> None:
    stream = WatchStream(1, lambda operation: None)
    for _ in range(INITIAL_CREDIT + 1):  # the first one confirms that the watch is established
        stream.feed(batch("v"))
    with pytest.raises(ProtocolError):
        stream.feed(batch("v"))
    assert not stream.feed(Reply("unknown", error="connection lost"))  # there is always room for the end
