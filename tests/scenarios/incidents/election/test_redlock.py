"""Redlock over three real servers: a majority decides, and a failed attempt leaves nothing behind."""

import asyncio
import signal
import subprocess
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from cluster.processes import ports
from scenarios.backends.redis import embedded
from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.election.stale_lock_holder.redlock import NO_TOKEN, Redlock
from scenarios.kit.redis_lock import RedisLock

pytestmark = pytest.mark.processes

LONG_MS = 600_000


class PatientLock:
    """A running server's lock, whose calls outlast a timeout. On a busy machine, any server can respond late."""

    def __init__(self, lock: RedisLock) -> None:
        self._lock = lock

    def __getattr__(self, method: str):
        async def call(*arguments):
            response = asyncio.ensure_future(getattr(self._lock, method)(*arguments))
            with suppress(asyncio.CancelledError):
                await asyncio.shield(response)
            return await response

        return call


def start_process(server: embedded.Server) -> subprocess.Popen[bytes]:
    return subprocess.Popen(server.argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


@pytest.fixture
def processes() -> list[subprocess.Popen[bytes]]:
    """The server processes, in order."""
    return []


@pytest.fixture
def servers(tmp_path: Path, processes: list[subprocess.Popen[bytes]]) -> Iterator[list[embedded.Server]]:
    allocated = ports.allocate(3)
    folders = [tmp_path / str(i) for i in range(3)]
    for folder in folders:
        folder.mkdir()
    servers = [embedded.configure_server(folder, port) for folder, port in zip(folders, allocated.ports, strict=True)]
    processes += map(start_process, servers)
    yield servers
    for process in processes:
        process.kill()
        process.wait()
    allocated.close()


@pytest.fixture
async def locks(servers: list[embedded.Server]) -> AsyncIterator[list[RedisLock]]:
    async with asyncio.timeout(20):
        await asyncio.gather(*map(embedded.wait_for_server, servers))
    redis = [RedisClient(server.url) for server in servers]
    yield [RedisLock(port, "run:") for port in redis]
    for port in redis:
        await port.close()


def redlock_of(locks: list[RedisLock], down: int = 0) -> Redlock:
    """Return a lock on which only the first `down` servers can time out."""
    return Redlock([*locks[:down], *map(PatientLock, locks[down:])])


async def test_one_holder_at_a_time(locks: list[RedisLock]) -> None:
    lock = redlock_of(locks)
    assert await lock.acquire("order-1", "w1", LONG_MS) == NO_TOKEN
    assert await lock.acquire("order-1", "w2", LONG_MS) is None
    assert await lock.holder("order-1") == "w1"
    assert await lock.extend("order-1", "w1", LONG_MS)
    assert not await lock.extend("order-1", "w2", LONG_MS)
    assert not await lock.release("order-1", "w2")
    assert await lock.release("order-1", "w1")
    assert await lock.holder("order-1") is None


async def test_minority_grant_fails_and_is_released(locks: list[RedisLock]) -> None:
    for taken in locks[:2]:
        await taken.acquire("order-1", "w1", LONG_MS)
    lock = redlock_of(locks)
    assert await lock.acquire("order-1", "w2", LONG_MS) is None
    assert await locks[2].holder("order-1") is None
    assert await lock.holder("order-1") == "w1"
    await locks[0].release("order-1", "w1")
    assert await lock.acquire("order-1", "w2", LONG_MS) == NO_TOKEN


async def test_acquisition_fails_if_it_uses_up_the_ttl(locks: list[RedisLock]) -> None:
    lock = Redlock(locks)
    assert await lock.acquire("order-1", "w1", 2) is None  # the drift allowance alone exceeds this TTL


@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGSTOP])
async def test_lock_works_with_a_minority_down(
    how: signal.Signals,
    locks: list[RedisLock],
    servers: list[embedded.Server],
    processes: list[subprocess.Popen[bytes]],
) -> None:
    early = redlock_of(locks, down=1)
    assert await early.acquire("order-1", "w1", LONG_MS) == NO_TOKEN
    processes[0].send_signal(how)
    assert await early.extend("order-1", "w1", LONG_MS)
    assert await early.holder("order-1") == "w1"
    assert await early.acquire("order-1", "w2", LONG_MS) is None
    assert await early.release("order-1", "w1")
    late = await Redlock.open([server.url for server in servers], "run:")
    assert await redlock_of(late._servers, down=1).acquire("order-1", "w2", LONG_MS) == NO_TOKEN
    await late.close()


async def test_opening_waits_for_a_majority(
    locks: list[RedisLock], servers: list[embedded.Server], processes: list[subprocess.Popen[bytes]]
) -> None:
    attempts = asyncio.Semaphore(0)

    def reset(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.transport.abort()
        attempts.release()

    for process in processes[:2]:
        process.kill()
        process.wait()
    async with await asyncio.start_server(reset, "127.0.0.1", servers[1].port):
        opening = asyncio.create_task(Redlock.open([server.url for server in servers], "run:"))
        async with asyncio.timeout(60):
            for _ in range(3):  # by then, the healthy server has normally responded
                await attempts.acquire()
        assert not opening.done()
    processes.append(start_process(servers[1]))
    lock = await opening
    assert await redlock_of(lock._servers, down=1).acquire("order-1", "w1", LONG_MS) == NO_TOKEN
    await lock.close()


async def test_without_a_majority_there_is_no_lock(
    locks: list[RedisLock], processes: list[subprocess.Popen[bytes]]
) -> None:
    lock = redlock_of(locks, down=2)
    for process in processes[:2]:
        process.kill()
        process.wait()
    assert await lock.acquire("order-1", "w1", LONG_MS) is None
    assert await locks[2].holder("order-1") is None
