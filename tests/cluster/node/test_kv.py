"""The key-value store over real sockets and disks: transactions, leases, sessions and watches."""

from __future__ import annotations

import asyncio
import contextlib
import random
from collections.abc import AsyncIterator

from cluster.core.kv import span
from cluster.core.kv.ops import Cas, Compare, Get, KeyValue, Page, Put, Range, Txn, TxnResponse
from cluster.core.policy import ClientPolicy
from cluster.core.types import SECOND
from cluster.faults.plan import FaultPlan, NodeFault
from cluster.workload.kv_client import KeyValueClient
from cluster.workload.router import Router
from tests.cluster.node.lab import Nodes, Supervisor, with_elections

TRIO = ["n1", "n2", "n3"]


@contextlib.asynccontextmanager
async def program(nodes: Nodes, policy: ClientPolicy = ClientPolicy()) -> AsyncIterator[KeyValueClient]:
    spec = nodes.specs["n1"]
    route = Router("c1", spec.ports, spec.voters, spec.secret, random.Random(5))
    yield KeyValueClient(route, policy, 5 * SECOND)
    route.close()


async def taken(watch: AsyncIterator[KeyValue], count: int) -> list[tuple[str, str, int]]:
    async with asyncio.timeout(10):
        return [(change.key, change.value, change.version) for change in [await anext(watch) for _ in range(count)]]


async def test_transaction_and_range_read_at_its_revision(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    async with program(trio) as client:
        transfer = Txn((Compare("a", "version", "=", 0),), (Put("a", "1"), Put("b", "2")), (Range("a"),))
        first, again = await client.request(transfer), await client.request(transfer)
        assert isinstance(first.body, TxnResponse)
        assert isinstance(again.body, TxnResponse)
        assert (first.body.succeeded, again.body.succeeded) == (True, False)
        await client.request(Put("a", "9"))
        past = await client.request(Range("a", None, revision=first.revision))
        assert isinstance(past.body, Page)
        assert [(item.key, item.value) for item in past.body.items] == [("a", "1"), ("b", "2")]


async def test_watcher_sees_leased_key_created_and_expired(trio: Nodes, supervisor: Supervisor) -> None:
    leader = await supervisor.leader(TRIO)
    async with program(trio) as client, program(trio) as observer:
        watch = observer.watch(*span.of_prefix("members/"), revision=1)
        lease = await client.grant(5 * SECOND)
        assert (await client.request(Put("members/c1", "here", lease.id))).outcome == "ok"
        assert await taken(watch, 1) == [("members/c1", "here", 1)]
        # Without keep-alives, the lease expires on the leader's clock, which now runs fast.
        await supervisor.plan(FaultPlan(1, nodes=(NodeFault(leader.node, drift=10.0),)))
        assert await taken(watch, 1) == [("members/c1", "", 0)]
        await watch.aclose()  # type: ignore[attr-defined]


@with_elections
async def test_watch_resumes_when_its_node_stops(trio: Nodes, supervisor: Supervisor) -> None:
    leader = await supervisor.leader(TRIO)
    async with program(trio) as client, program(trio, ClientPolicy(attempts=16)) as writer:
        client._router.target = leader.node
        watch = client.watch("k", None, revision=1)
        await writer.write(Put("k", "1"))
        assert await taken(watch, 1) == [("k", "1", 1)]
        since = len(supervisor.events)
        await trio.stop(leader.node)
        await supervisor.leader([node for node in TRIO if node != leader.node], since)
        reply, _ = await writer.write(Cas("k", "1", "2"))
        # The write is retried with one sequence number until a leader can report its outcome.
        assert reply.outcome == "ok"
        assert reply.swapped
        assert await taken(watch, 1) == [("k", "2", 2)]
        assert (await client.request(Get("k", "serializable"))).outcome == "ok"
        await watch.aclose()  # type: ignore[attr-defined]
