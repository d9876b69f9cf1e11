"""The leader lock on a real Redis primary and replica, including split brain."""

from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.election.split_brain_scheduler import redis_leader_store
from scenarios.incidents.election.split_brain_scheduler.redis_leader_store import NoPrimary, RedisLeaderStore
from tests.scenarios.backends.redis.pairs import Pair

pytestmark = pytest.mark.processes

LONG_MS = 600_000


@pytest.fixture(autouse=True)
def _no_server_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Wait for a slow server. In these tests, a server either responds or refuses the connection."""
    monkeypatch.setattr(redis_leader_store, "TIMEOUT_S", None)


@pytest.fixture
def unreachable(refused_port: int) -> str:
    return f"redis://127.0.0.1:{refused_port}/0"


@pytest.fixture
async def urls(tmp_path: Path) -> AsyncIterator[tuple[str, ...]]:
    pair = Pair(tmp_path)
    pair.start()
    await pair.answers()
    yield pair.group.urls
    pair.close()


@pytest.fixture
async def open_store() -> AsyncIterator[Callable[..., RedisLeaderStore]]:
    stores: list[RedisLeaderStore] = []

    def make(*urls: str, replicated: bool = False) -> RedisLeaderStore:
        stores.append(RedisLeaderStore(urls, "run:", "duty", replicated=replicated))
        return stores[-1]

    yield make
    for store in stores:
        await store.close()


async def test_lock_is_exclusive_and_job_log_is_shared(
    urls: tuple[str, ...], open_store: Callable[..., RedisLeaderStore]
) -> None:
    # the order of servers does not matter, since the replica reports its role
    first, second = open_store(*urls), open_store(*reversed(urls))
    assert await first.acquire("s1", LONG_MS) == 1
    assert await second.acquire("s2", LONG_MS) is None
    assert await second.holder() == "s1"
    assert not await second.extend("s2", LONG_MS)
    assert await first.extend("s1", LONG_MS)
    await first.record("tick@1")
    assert await second.recorded() == {"tick@1"}
    assert await first.release("s1")
    assert await second.acquire("s2", LONG_MS) == 2


async def test_two_primaries_hand_out_the_same_token(
    unreachable: str,
    urls: tuple[str, ...],
    open_store: Callable[..., RedisLeaderStore],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # Wait for replication, so that the rest of the test depends on the partition and not on lag.
    monkeypatch.setattr(redis_leader_store, "WAIT_MS", LONG_MS)
    assert await open_store(*urls, replicated=True).acquire("s1", 1) == 1
    replica = RedisClient(urls[1])
    await replica.promote()
    await replica.close()
    old_side, new_side = open_store(urls[0], unreachable), open_store(unreachable, urls[1])
    tokens = []
    for side, owner in ((old_side, "s2"), (new_side, "s3")):
        while (token := await side.acquire(owner, LONG_MS)) is None:
            pass  # wait out the first holder's 1 ms TTL
        tokens.append(token)
    assert tokens == [2, 2]
    assert (await old_side.holder(), await new_side.holder()) == ("s2", "s3")


async def test_lock_is_released_if_replication_times_out(
    urls: tuple[str, ...], open_store: Callable[..., RedisLeaderStore]
) -> None:
    replica = RedisClient(urls[1])
    await replica.promote()
    await replica.close()
    replicated_store = open_store(urls[0], replicated=True)
    assert await replicated_store.acquire("s1", LONG_MS) is None
    assert await replicated_store.holder() is None


async def test_request_fails_without_a_primary(unreachable: str, open_store: Callable[..., RedisLeaderStore]) -> None:
    with pytest.raises(NoPrimary):
        await open_store(unreachable).acquire("s1", LONG_MS)
