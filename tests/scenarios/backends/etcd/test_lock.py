"""Tests of `KvLock` against a fake store, which can lose responses on demand."""

import pytest

from scenarios.backends.etcd.lock import KvLock
from tests.scenarios.backends.etcd.fake_store import FakeStore

TTL_MS = 1_000


@pytest.fixture
def store() -> FakeStore:
    return FakeStore()


@pytest.fixture
def lock(store: FakeStore) -> KvLock:
    return KvLock(store, "run:")  # type: ignore[arg-type]


async def test_lock_is_exclusive_and_tokens_increase(lock: KvLock) -> None:
    assert await lock.acquire("order-1", "w1", TTL_MS) == 1
    assert await lock.acquire("order-1", "w2", TTL_MS) is None
    assert await lock.acquire("order-2", "w2", TTL_MS) == 2
    assert await lock.holder("order-1") == "w1"
    assert not await lock.release("order-1", "w3")
    assert await lock.release("order-1", "w1")
    assert await lock.acquire("order-1", "w2b", TTL_MS) == 3


async def test_loser_of_the_race_revokes_its_lease(lock: KvLock, store: FakeStore) -> None:
    lock.holder = _nobody  # type: ignore[method-assign]
    assert await lock.acquire("order-1", "w1", TTL_MS) == 1
    assert await lock.acquire("order-1", "w2", TTL_MS) is None
    assert store.leases == {1}


async def test_an_expired_lease_can_neither_be_extended_nor_released(lock: KvLock, store: FakeStore) -> None:
    await lock.acquire("order-1", "w1", TTL_MS)
    assert await lock.extend("order-1", "w1", TTL_MS)
    await store.revoke(1)  # simulates expiry
    assert not await lock.extend("order-1", "w1", TTL_MS)
    assert not await lock.release("order-1", "w1")


@pytest.mark.parametrize("done", [True, False])
async def test_acquisition_with_a_lost_response_is_released(lock: KvLock, store: FakeStore, done: bool) -> None:
    store.lose, store.done = {"txn"}, done
    assert await lock.acquire("order-1", "w1", TTL_MS) is None
    assert (store.keys, store.leases) == ({}, set())
    store.lose = set()
    assert await lock.acquire("order-1", "w1b", TTL_MS) is not None


async def test_lost_lease_grant_does_not_acquire_the_lock(lock: KvLock, store: FakeStore) -> None:
    store.lose = {"grant"}
    assert await lock.acquire("order-1", "w1", TTL_MS) is None
    assert store.keys == {}


async def _nobody(name: str) -> None:
    return None
