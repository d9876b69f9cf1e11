"""Tests of the Redis lock against the built-in server."""

import asyncio
import os
import stat
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed
from scenarios.backends.redis import embedded
from scenarios.backends.redis.client import RedisClient
from scenarios.kit.redis_lock import RedisLock

pytestmark = pytest.mark.processes

LONG_MS = 600_000


async def test_lock_is_exclusive_and_only_the_holder_releases_it(port: RedisClient) -> None:
    lock = RedisLock(port, "run:")
    assert await lock.acquire("order-1", "w1", LONG_MS) == 1
    assert await lock.acquire("order-1", "w2", LONG_MS) is None
    assert await lock.holder("order-1") == "w1"
    assert not await lock.release("order-1", "w2")
    assert not await lock.extend("order-1", "w2", LONG_MS)
    assert await lock.extend("order-1", "w1", LONG_MS)
    assert await lock.release("order-1", "w1")
    assert await lock.acquire("order-1", "w2", LONG_MS) == 2
    assert await lock.acquire("order-2", "w2", LONG_MS) == 1
    assert await RedisLock(port, "another run:").acquire("order-1", "w1", LONG_MS) == 1


async def test_an_expired_lock_passes_on_with_a_newer_token(port: RedisClient) -> None:
    lock = RedisLock(port, "run:")
    assert await lock.acquire("order-1", "w1", 1) == 1
    async with asyncio.timeout(20):
        while (token := await lock.acquire("order-1", "w2", LONG_MS)) is None:
            pass
    assert token == 2
    assert not await lock.release("order-1", "w1")
    assert not await lock.extend("order-1", "w1", LONG_MS)


async def test_password_is_required_and_not_on_the_command_line(server: embedded.Server, tmp_path: Path) -> None:
    assert server.password not in " ".join(server.argv)
    assert stat.S_IMODE(os.stat(server.argv[1]).st_mode) == 0o600
    async with asyncio.timeout(20):
        await embedded.wait_for_server(server)
    stranger = RedisClient(f"redis://127.0.0.1:{server.port}/0")
    with pytest.raises(EnvironmentFailed, match="Redis server"):
        await stranger.ping()
    await stranger.close()
