"""Shared fixtures: a private Redis server and its client, cleanup of SQLite databases, and cached incident runs."""

import asyncio
import sqlite3
import subprocess
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster.processes import ports
from scenarios.backends.redis import embedded
from scenarios.backends.redis.client import RedisClient
from tests.scenarios.real_runs import RealRuns


@pytest.fixture
def server(tmp_path: Path) -> Iterator[embedded.Server]:
    allocated = ports.allocate(1)
    server = embedded.configure_server(tmp_path, allocated.ports[0])
    process = subprocess.Popen(server.argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    yield server
    process.kill()
    process.wait()
    allocated.close()


@pytest.fixture
async def port(server: embedded.Server) -> AsyncIterator[RedisClient]:
    async with asyncio.timeout(20):
        await embedded.wait_for_server(server)
    port = RedisClient(server.url)
    yield port
    await port.close()


@pytest.fixture(autouse=True)
def _databases_end(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Close the databases that a test opened. Services never close theirs, and Python warns about that."""
    opened: list[sqlite3.Connection] = []
    connect = sqlite3.connect

    def noted(*args: Any, **options: Any) -> sqlite3.Connection:
        opened.append(connect(*args, **options))
        return opened[-1]

    monkeypatch.setattr("sqlite3.connect", noted)
    yield
    for database in opened:
        database.close()


@pytest.fixture(scope="session")
def real_runs(shared_path: Path) -> RealRuns:
    return RealRuns(shared_path / "incidents")
