"""Tests of seed discovery against a fake registry."""

import asyncio
import random
from contextlib import asynccontextmanager

import pytest

from scenarios.backends.ringstore import process
from scenarios.backends.ringstore.protocol import SeedRegistry
from tests.scenarios.backends.etcd.fake_store import FakeStore

ENTRY_MS = 16  # nodes poll every 2 ms


class Deaf(FakeStore):
    """A registry that loses its first request."""

    async def grant(self, ttl_ms: float) -> int:
        self.lose = {"grant"} if self.granted < 3 else set()
        return await super().grant(ttl_ms)


@pytest.fixture(params=[FakeStore])
def store(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> FakeStore:
    store = request.param()

    async def opened(*_args, **_named) -> FakeStore:
        return store

    monkeypatch.setattr(process, "open_urls", opened)
    return store


@asynccontextmanager
async def follower(node: str, life: int = 1):
    """Follow the registry as one node, and collect the reported seeds in order."""
    told: asyncio.Queue[str] = asyncio.Queue()
    task = asyncio.create_task(
        process.follow_seed_registry(
            SeedRegistry(("url",), "store:", ENTRY_MS), node, life, random.Random(1), told.put_nowait
        )
    )
    try:
        yield told
    finally:
        task.cancel()


async def heard(told: asyncio.Queue[str]) -> str:
    return await asyncio.wait_for(told.get(), 5)


def ends(store: FakeStore) -> None:
    """Expire the entry, as if its node had stopped renewing the lease."""
    store.leases.clear()
    store.keys.clear()


async def test_first_node_becomes_the_seed_and_others_discover_it(store: FakeStore) -> None:
    async with follower("n2") as first, follower("n3") as second:
        assert (await heard(first), await heard(second)) == ("n2", "n2")


async def test_live_node_becomes_seed_after_the_entry_expires(store: FakeStore) -> None:
    async with follower("n2") as first:
        assert await heard(first) == "n2"
    async with follower("n3") as second:
        assert await heard(second) == "n2"
        ends(store)
        assert await heard(second) == "n3"


async def test_entry_from_before_a_restart_does_not_make_a_node_the_seed(store: FakeStore) -> None:
    async with follower("n2") as first:
        assert await heard(first) == "n2"
    async with follower("n2", life=2) as again, follower("n3") as other:
        assert await heard(other) == "n2"
        assert again.empty()
        ends(store)
        assert await heard(again) == await heard(other)


@pytest.mark.parametrize("store", [Deaf], indirect=True)
async def test_unanswered_registry_request_is_retried(store: FakeStore) -> None:
    async with follower("n2") as told:
        assert await heard(told) == "n2"
    assert store.granted == 4
