"""Redis monitors against a real primary and replica: majority promotion and demotion of the old primary."""

import asyncio
import signal
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, cast

import pytest

from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.election.split_brain_scheduler.promoter import FailoverMonitor
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve
from tests.scenarios.backends.redis.pairs import Pair

pytestmark = pytest.mark.processes


class ProcessStub:
    name = "m1"

    def __init__(self, work: Path, urls: tuple[str, ...], detector: str) -> None:
        self.args = {"others": ["m2", "m3"], "probe_ms": 20, "timeout_ms": 100, "speaks": True}
        self.backends = {"redis": urls}
        self.events: asyncio.Queue[str] = asyncio.Queue()
        self._work = work
        self._detector = detector

    def setting(self, name: str) -> str:
        assert name == "detector"
        return self._detector

    def socket_path(self, process: str) -> str:
        return str(self._work / f"{process}.sock")

    def trace(self, event: str, **_fields: Any) -> None:
        self.events.put_nowait(event)


class Over(Exception):
    pass


@pytest.fixture
async def pair(tmp_path: Path) -> AsyncIterator[Pair]:
    pair = Pair(tmp_path)
    pair.start()
    await pair.answers()
    yield pair
    pair.close()


async def _is_primary(url: str) -> bool:
    port = RedisClient(url)
    try:
        return await port.is_primary()
    finally:
        await port.close()


@pytest.mark.parametrize("detector", ["fixed", "phi"])
async def test_two_monitors_promote_the_replica_and_demote_the_returning_primary(
    tmp_path: Path, pair: Pair, detector: str
) -> None:
    primary, replica = pair.group.urls
    process = ProcessStub(tmp_path, pair.group.urls, detector)
    other_monitor_agrees = asyncio.Event()
    vote_requests: asyncio.Queue[None] = asyncio.Queue()

    async def opinion(_args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        vote_requests.put_nowait(None)
        return OK, {"down": other_monitor_agrees.is_set()}

    with pytest.RaisesGroup(Over):
        async with asyncio.timeout(30), asyncio.TaskGroup() as tasks:
            await serve(process.socket_path("m2"), {"opinion": opinion}, tasks)  # m3 is not running
            promoter = FailoverMonitor(cast(Process, process))
            monitoring = tasks.create_task(promoter.monitor_primary())
            pair.processes[0].send_signal(signal.SIGSTOP)
            for _ in range(3):
                await vote_requests.get()
            assert process.events.empty()
            assert not await _is_primary(replica)
            other_monitor_agrees.set()
            assert await process.events.get() == "monitor.promoted"
            assert await _is_primary(replica)
            assert (await promoter.report_suspicion({}))[1] == {"down": True}
            pair.processes[0].send_signal(signal.SIGCONT)
            assert await process.events.get() == "monitor.demoted"
            assert not await _is_primary(primary)
            monitoring.cancel()
            await asyncio.wait([monitoring])
            await promoter.close()
            raise Over
