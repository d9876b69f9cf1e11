"""The key-value client against a fake node: definite outcomes, retries, leases and watches."""

import asyncio
import random
from collections.abc import AsyncIterator

import pytest

from cluster.clock.monotonic import now_us
from cluster.core.kv.ops import (
    COMPACTED,
    NO_LEASE,
    NO_SESSION,
    Acknowledge,
    Changes,
    Grant,
    InSession,
    KeepAlive,
    KeyValue,
    LeaseInfo,
    OpenSession,
    Operation,
    Put,
    Reply,
    SessionOpened,
    Unwatch,
    Watch,
)
from cluster.core.policy import ClientPolicy
from cluster.core.types import MS, SECOND
from cluster.lab.workload.kv_client import KeyValueClient, LeaseLost, WatchEnded
from cluster.lab.workload.router import Router
from tests.cluster.lab.workload.fake_node import SECRET, FakeNode

SAFE, BLIND = ClientPolicy(attempts=3), ClientPolicy(retry_without_session=True)
PUT = Put("k", "v")
LOST = Reply("unknown", error="connection lost")


@pytest.fixture
async def route(shop: FakeNode) -> AsyncIterator[Router]:
    route = Router("c1", {"n1": shop.port}, ("n1",), SECRET, random.Random(1))
    yield route
    route.close()


async def play(shop: FakeNode, asked: asyncio.Task[tuple[Reply, str]], *answers: Reply) -> list[Operation]:
    """Reply to each request in turn, or close the connection, then wait for the client's result."""
    heard = []
    for answer in answers:
        ((token, operation),) = await shop.requests(1)
        heard.append(operation)
        if answer is LOST:
            shop.door.abort_all()
        else:
            shop.answer(token, answer)
    await asked
    return heard


def writing(route: Router, policy: ClientPolicy) -> asyncio.Task[tuple[Reply, str]]:
    return asyncio.create_task(KeyValueClient(route, policy, 10 * SECOND).write(PUT))


OPENED = Reply("ok", body=SessionOpened(7))


async def test_write_is_sent_once_without_a_session_by_default(shop: FakeNode, route: Router) -> None:
    asked = writing(route, ClientPolicy())
    assert await play(shop, asked, LOST) == [PUT]
    assert (await asked)[0].outcome == "unknown"


async def test_lost_response_is_retried_with_the_same_sequence_number(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    heard = await play(shop, asked, OPENED, LOST, Reply("ok", revision=5))
    assert heard == [OpenSession(), InSession(7, 1, 1, PUT), InSession(7, 1, 1, PUT)]
    assert (await asked)[0] == Reply("ok", revision=5)


async def test_rejection_after_an_unknown_outcome_stays_unknown(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    await play(shop, asked, OPENED, LOST, Reply("fail", error="overloaded"), Reply("fail", error="overloaded"))
    assert (await asked)[0].outcome == "unknown"


async def test_store_failure_after_an_unknown_outcome_is_definite(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    await play(shop, asked, OPENED, LOST, Reply("fail", revision=5, error=NO_LEASE))
    assert (await asked)[0].outcome == "fail"


async def test_rejections_are_retried_and_stay_definite(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    await play(shop, asked, OPENED, *[Reply("fail", error="overloaded")] * 3)
    assert (await asked)[0] == Reply("fail", error="overloaded")


async def test_store_rejection_is_not_retried(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    await play(shop, asked, OPENED, Reply("fail", revision=5, error=NO_LEASE))
    assert (await asked)[0].error == NO_LEASE


async def test_expired_session_is_replaced_before_the_retry(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    gone = Reply("unknown", error=NO_SESSION)
    heard = await play(shop, asked, OPENED, gone, Reply("ok", body=SessionOpened(9)), Reply("ok", revision=5))
    assert heard[-1] == InSession(9, 1, 1, PUT)
    assert (await asked)[0].outcome == "ok"


async def test_session_expiry_between_attempts_leaves_the_outcome_unknown(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    await play(shop, asked, OPENED, LOST, Reply("unknown", error=NO_SESSION))
    assert (await asked)[0].outcome == "unknown"


async def test_nothing_is_sent_without_a_session(shop: FakeNode, route: Router) -> None:
    asked = writing(route, SAFE)
    assert await play(shop, asked, Reply("fail", error="not leader")) == [OpenSession()]
    assert (await asked)[0].outcome == "fail"


async def test_injected_bug_retries_without_a_session_and_trusts_every_response(shop: FakeNode, route: Router) -> None:
    asked = writing(route, BLIND)
    assert await play(shop, asked, LOST, Reply("fail", error="overloaded")) == [PUT, PUT]
    assert (await asked)[0].outcome == "fail"


# ---- leases


async def test_lease_is_renewed_until_the_store_forgets_it(shop: FakeNode, route: Router) -> None:
    client, began_us = KeyValueClient(route, timeout_us=10 * SECOND), now_us()
    granting = asyncio.create_task(client.grant(1_200 * MS))
    ((token, operation),) = await shop.requests(1)
    assert operation == Grant(1_200 * MS)
    shop.answer(token, Reply("ok", revision=1, body=LeaseInfo(4, 1_200 * MS, 1_200 * MS)))
    lease = await granting
    assert 1_200 * MS >= lease.remaining_us >= 1_200 * MS - (now_us() - began_us)
    keeping = asyncio.create_task(lease.keep_alive())
    for reply in (Reply("ok", revision=1), Reply("fail", revision=1, error=NO_LEASE)):
        ((token, operation),) = await shop.requests(1)
        assert operation == KeepAlive(4)
        shop.answer(token, reply)
    with pytest.raises(LeaseLost, match=NO_LEASE):
        await keeping


async def test_unrenewed_lease_expires_at_its_holder_first(shop: FakeNode, route: Router) -> None:
    client = KeyValueClient(route, timeout_us=10 * SECOND)
    granting = asyncio.create_task(client.grant(150 * MS))
    ((token, _),) = await shop.requests(1)
    shop.answer(token, Reply("ok", body=LeaseInfo(4, 150 * MS, 150 * MS)))
    lease = await granting
    client._timeout_us = 50 * MS  # only for the renewals, which get no response
    with pytest.raises(LeaseLost):
        await lease.keep_alive()
    assert lease.remaining_us == 0


async def test_rejected_lease_is_reported(shop: FakeNode, route: Router) -> None:
    granting = asyncio.create_task(KeyValueClient(route, timeout_us=10 * SECOND).grant(SECOND))
    ((token, _),) = await shop.requests(1)
    shop.answer(token, Reply("fail", error="not a voter"))
    with pytest.raises(LeaseLost, match="not a voter"):
        await granting


# ---- watches


def changes(revision: int, *keys: str) -> Reply:
    return Reply("ok", revision=revision, body=Changes(tuple(KeyValue(key, "v", 1, revision, 1) for key in keys)))


async def next_watch(shop: FakeNode) -> tuple[int, Watch]:
    while True:
        ((token, operation),) = await shop.requests(1)
        if isinstance(operation, Watch):
            return token, operation
        assert isinstance(operation, (Acknowledge, Unwatch))


async def test_watch_resumes_in_the_middle_of_a_revision(shop: FakeNode, route: Router) -> None:
    watch = KeyValueClient(route).watch("a", "z")
    first = asyncio.ensure_future(anext(watch))  # type: ignore[arg-type]
    token, asked = await next_watch(shop)
    assert asked == Watch("a", "z", 0)
    shop.answer(token, changes(4), more=True)
    shop.answer(token, changes(6, "b"), more=True)
    assert (await first).key == "b"
    shop.door.abort_all()
    second = asyncio.ensure_future(anext(watch))  # type: ignore[arg-type]
    token, asked = await next_watch(shop)
    assert asked == Watch("a", "z", 6)
    shop.answer(token, changes(6), more=True)
    shop.answer(token, changes(6, "b", "c"), more=True)
    assert (await second).key == "c"
    await watch.aclose()  # type: ignore[attr-defined]


async def test_watch_without_events_resumes_without_a_gap(shop: FakeNode, route: Router) -> None:
    watch = KeyValueClient(route).watch("a", "z")
    first = asyncio.ensure_future(anext(watch))  # type: ignore[arg-type]
    token, _ = await next_watch(shop)
    shop.answer(token, changes(4), more=True)
    shop.door.abort_all()
    _, asked = await next_watch(shop)
    assert asked.revision in (0, 5)  # 0 only if the notice itself was lost
    first.cancel()


async def test_definite_watch_termination_is_raised(shop: FakeNode, route: Router) -> None:
    watch = KeyValueClient(route).watch("a", "z", 1)
    first = asyncio.ensure_future(anext(watch))  # type: ignore[arg-type]
    token, _ = await next_watch(shop)
    shop.answer(token, Reply("fail", error=COMPACTED))
    with pytest.raises(WatchEnded, match=COMPACTED):
        await first
