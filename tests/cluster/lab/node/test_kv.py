"""The key-value store over real sockets and disks: transactions, leases, sessions and watches."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from cluster.clock.monotonic import now_us
from cluster.core.kv import span
from cluster.core.kv.ops import Cas, Compare, Get, Grant, KeyValue, Page, Put, Range, Txn, TxnResponse
from cluster.core.policy import ClientPolicy
from cluster.core.types import MS, SECOND
from cluster.lab.workload.kv_client import KeyValueClient
from tests.cluster.lab.node.lab import Nodes, Supervisor

TRIO = ["n1", "n2", "n3"]


@contextlib.asynccontextmanager
async def program(nodes: Nodes, policy: ClientPolicy = ClientPolicy()) -> AsyncIterator[KeyValueClient]:
    route = nodes.open_router()
    yield KeyValueClient(route, policy, 5 * SECOND)
    route.close()


async def taken(watch: AsyncIterator[KeyValue], count: int) -> list[tuple[str, str, int]]:
    async with asyncio.timeout(10):
        return [(change.key, change.value, change.version) for change in [await anext(watch) for _ in range(count)]]


async def test_transaction_and_range_read_at_its_revision(trio: Nodes) -> None:
    transfer = Txn((Compare("a", "version", "=", 0),), (Put("a", "1"), Put("b", "2")), (Range("a"),))
    first, again = await trio.request(transfer), await trio.request(transfer)
    assert isinstance(first.body, TxnResponse)
    assert isinstance(again.body, TxnResponse)
    assert (first.body.succeeded, again.body.succeeded) == (True, False)
    assert (await trio.request(Put("a", "9"))).outcome == "ok"
    past = await trio.request(Range("a", None, revision=first.revision))
    assert isinstance(past.body, Page)
    assert [(item.key, item.value) for item in past.body.items] == [("a", "1"), ("b", "2")]


async def test_watcher_sees_leased_key_created_and_expired(trio: Nodes) -> None:
    async with program(trio) as observer:
        watch = observer.watch(*span.of_prefix("members/"), revision=1)
        while True:
            earliest_expiry_us = now_us() + 300 * MS
            granted = await trio.request(Grant(300 * MS))
            if (await trio.request(Put("members/c1", "here", granted.body.lease))).outcome == "ok":
                break
            assert now_us() >= earliest_expiry_us, "the write may fail only if a stall has used up the lease"
        assert await taken(watch, 2) == [("members/c1", "here", 1), ("members/c1", "", 0)]
        await watch.aclose()  # type: ignore[attr-defined]


async def test_watch_resumes_when_its_node_stops(trio: Nodes, supervisor: Supervisor) -> None:
    leader = await supervisor.leader(TRIO)
    async with program(trio) as client, program(trio, ClientPolicy(attempts=16)) as writer:
        client._router.target = leader.node
        watch = client.watch("k", None, revision=1)
        await writer.write(Put("k", "1"))
        assert await taken(watch, 1) == [("k", "1", 1)]
        await trio.stop(leader.node)
        await supervisor.leader([node for node in TRIO if node != leader.node])
        reply, _ = await writer.write(Cas("k", "1", "2"))
        # The write is retried with one sequence number until a leader can report its outcome.
        assert reply.outcome == "ok"
        assert reply.swapped
        assert await taken(watch, 1) == [("k", "2", 2)]
        assert (await client.request(Get("k", "serializable"))).outcome == "ok"
        await watch.aclose()  # type: ignore[attr-defined]
