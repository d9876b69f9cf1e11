"""Tests of the Redis lock against the built-in server."""

import asyncio
import os
import stat
from contextlib import closing
from pathlib import Path

import pytest
from redis.exceptions import AuthenticationError

from cluster.processes import ports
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
    with pytest.raises(AuthenticationError):
        await stranger.connect()
    await stranger.close()


async def test_lock_opened_during_a_crash_waits_for_the_restart(tmp_path: Path) -> None:
    was_reset = asyncio.Event()

    def reset(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.transport.abort()
        was_reset.set()

    with closing(ports.allocate(1)) as allocated:
        server = embedded.configure_server(tmp_path, allocated.ports[0])
        async with await asyncio.start_server(reset, "127.0.0.1", server.port):
            opening = asyncio.create_task(RedisLock.open(server.url, "run:"))
            await was_reset.wait()
        restarted = await asyncio.create_subprocess_exec(*server.argv, stdout=asyncio.subprocess.DEVNULL)
        try:
            lock = await opening
            assert await lock.acquire("order-1", "w1", LONG_MS) == 1
            await lock.close()
        finally:
            restarted.kill()
            await restarted.wait()
