"""Tests of asynchronous replication and promotion with a real primary and replica."""

from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
import pytest

from scenarios.backends.group import GroupSpec
from scenarios.backends.redis.client import RedisClient
from scenarios.backends.redis.embedded import Server, prepare
from tests.scenarios.backends.redis.pairs import Pair

pytestmark = pytest.mark.processes

SET = "return redis.call('set', KEYS[1], ARGV[1])"


@pytest.fixture
async def pair(tmp_path: Path) -> AsyncIterator[tuple[RedisClient, RedisClient]]:
    pair = Pair(tmp_path)
    pair.start()
    await pair.answers()
    first, second = (RedisClient(url) for url in pair.group.urls)
    yield first, second
    await first.close()
    await second.close()
    pair.close()


@pytest.mark.smoke
async def test_writes_replicate_to_the_replica(pair: tuple[RedisClient, RedisClient]) -> None:
    first, second = pair
    assert (await first.is_primary(), await second.is_primary()) == (True, False)
    assert await first.script_on_replicas(SET, ("k",), "v", replicas=1, timeout_ms=20_000) == ("OK", 1)
    assert await second.get("k") == "v"


async def test_promoted_replica_diverges_from_its_primary(pair: tuple[RedisClient, RedisClient]) -> None:
    first, second = pair
    await second.promote()
    assert (await first.is_primary(), await second.is_primary()) == (True, True)
    await second.script(SET, ("k",), "theirs")
    _, replicas = await first.script_on_replicas(SET, ("k",), "ours", replicas=1, timeout_ms=1)
    assert replicas == 0
    assert (await first.get("k"), await second.get("k")) == ("ours", "theirs")


def test_replica_follows_its_primary_through_a_proxy(tmp_path: Path) -> None:
    group = prepare(
        GroupSpec(("redis1", "redis2"), (7001, 7002), tmp_path, seed=1, options={"replicate": True}), lambda *_: None
    )
    through = "redis://:x@127.0.0.1:7099/0"
    assert msgspec.msgpack.decode(group.build_launch("redis2", (through,)).payload, type=Server).primary == through
    assert msgspec.msgpack.decode(group.build_launch("redis1", (through,)).payload, type=Server).primary == ""
