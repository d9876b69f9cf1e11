"""Storage writes on the event loop and on the writer thread: group commit, ordering, disk faults and I/O errors."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us as true_us
from cluster.core.raft.messages import Entry, HardState
from cluster.core.raft.ready import Persist
from cluster.core.types import MS, SECOND
from cluster.lab.node import storage as storage_module
from cluster.lab.node.segments import SegmentedLog
from cluster.lab.node.storage import Storage
from tests.linux import needs_linux


class Disk:
    """A storage instance that records its callbacks."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.segments = SegmentedLog(directory)
        self.closed = False
        self.durable: list[int] = []
        self.complaints: list[str] = []
        self.failures: list[str] = []
        self.said = asyncio.Event()
        self.at_once = False  # whether the last write completed synchronously
        self.storage = Storage(
            self.segments, self._to(self.durable), self._to(self.complaints), self._to(self.failures), LabClock()
        )

    def write(self, *tokens: int) -> None:
        for token in tokens:
            self.storage.submit(Persist(token, HardState(token), None, token, (Entry(token, 1, b"x"),)), true_us())
        token = self.storage.write()
        self.at_once = token > 0
        if token:
            self.durable.append(token)

    async def until(self, holds: Callable[[], bool]) -> None:
        async with asyncio.timeout(10):
            while not holds():
                self.said.clear()
                await self.said.wait()

    def close(self) -> None:
        if not self.closed:
            self.closed = True
            self.storage.close()

    def recover(self) -> int:
        """Return the number of entries that a restart would recover."""
        log = SegmentedLog(self.directory)
        log.close()
        return len(log.recovered.entries)

    def _to(self, heard: list) -> Callable[[object], None]:
        def hear(what: object) -> None:
            heard.append(what)
            self.said.set()

        return hear


@pytest.fixture
async def disk(tmp_path: Path) -> AsyncIterator[Disk]:
    disk = Disk(tmp_path)
    yield disk
    disk.close()


async def test_writes_complete_in_order_and_are_durable(disk: Disk) -> None:
    disk.write(*range(1, 101))
    assert disk.storage.oldest_request_age_us(true_us()) >= 0
    await disk.until(lambda: disk.durable[-1:] == [100])
    assert disk.durable == sorted(disk.durable)
    assert disk.storage.oldest_request_age_us(true_us()) == 0
    assert disk.storage.median_write_us() > 0
    disk.close()
    assert disk.recover() == 100


async def test_fast_disk_is_written_on_the_event_loop(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(storage_module, "SLOW_WRITE_US", 60 * SECOND)
    disk.write(1, 2, 3)
    assert disk.at_once
    assert disk.durable == [3]
    disk.close()
    assert disk.recover() == 3


async def test_thread_takes_over_after_a_slow_write(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(storage_module, "SLOW_WRITE_US", -1)
    disk.write(1)
    assert disk.at_once
    disk.write(2)
    assert not disk.at_once
    await disk.until(lambda: disk.durable == [1, 2])


async def test_new_segment_is_created_by_the_thread(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(storage_module, "SLOW_WRITE_US", 60 * SECOND)
    big = Entry(1, 1, bytes(200_000))
    for token in (1, 2):
        disk.storage.submit(Persist(token, None, None, token, (big,)), true_us())
        assert disk.storage.write() == (token if token == 1 else 0)
    await disk.until(lambda: disk.durable == [2])
    assert len(list(disk.directory.glob("wal-*.log"))) == 2


async def test_busy_caller_gets_an_asynchronous_completion(disk: Disk) -> None:
    disk.storage.submit(Persist(1, None, None, 1, (Entry(1, 1, b"x"),)), true_us())
    assert disk.storage.write(use_thread=True) == 0
    assert disk.durable == []
    await disk.until(lambda: disk.durable == [1])


async def test_no_write_overtakes_those_queued_for_the_thread(disk: Disk) -> None:
    disk.storage.set_fault("hang", 0)
    disk.write(1)
    disk.storage.set_fault("ok", 0)
    disk.write(2)
    assert not disk.at_once
    await disk.until(lambda: disk.durable[-1:] == [2])
    disk.close()
    assert disk.recover() == 2


async def test_queued_writes_are_group_committed(disk: Disk) -> None:
    """Fifty writes that queue up behind a slow disk need only two group commits."""
    disk.storage.set_fault("slow", 50 * MS)
    disk.write(*range(1, 51))
    await disk.until(lambda: disk.durable[-1:] == [50])
    assert len(disk.durable) <= 3


async def test_slow_disk_delays_completion(disk: Disk) -> None:
    disk.storage.set_fault("slow", 60 * MS)
    began = true_us()
    disk.write(1)
    await disk.until(lambda: disk.durable == [1])
    assert true_us() - began >= 60 * MS


async def test_hung_disk_completes_nothing_until_healed(disk: Disk) -> None:
    disk.storage.set_fault("hang", 0)
    disk.write(1, 2)
    # A second, healthy disk is the reference: the first would have completed earlier if it had written.
    other = Disk(disk.directory / "other")
    other.storage.set_fault("slow", 30 * MS)
    other.write(1)
    await other.until(lambda: other.durable == [1])
    other.storage.close()
    assert disk.durable == []
    assert disk.storage.oldest_request_age_us(true_us()) >= 30 * MS
    disk.storage.set_fault("ok", 0)
    await disk.until(lambda: disk.durable[-1:] == [2])


async def test_writes_queued_on_a_hung_disk_are_lost_on_exit(disk: Disk) -> None:
    disk.write(1)
    await disk.until(lambda: disk.durable == [1])
    disk.storage.set_fault("hang", 0)
    disk.write(2)
    disk.close()
    assert disk.recover() == 1


async def test_failing_disk_warns_acks_nothing_and_recovers_when_healed(disk: Disk) -> None:
    disk.storage.set_fault("fail", 0)
    disk.write(1)
    await disk.until(lambda: len(disk.complaints) == 1)
    assert "input/output" in disk.complaints[0]
    assert disk.durable == []
    assert disk.failures == []
    disk.storage.set_fault("ok", 0)
    await disk.until(lambda: disk.durable == [1])


async def test_healed_slow_disk_completes_immediately(disk: Disk) -> None:
    disk.storage.set_fault("slow", 3_600 * SECOND)
    disk.write(1)
    disk.storage.set_fault("ok", 0)
    await disk.until(lambda: disk.durable == [1])


@needs_linux
async def test_io_error_is_fatal(disk: Disk) -> None:
    """ENOSPC is reported once, and no later write becomes durable."""
    full = os.open("/dev/full", os.O_WRONLY)
    os.dup2(full, disk.segments._tail.fd)
    os.close(full)
    disk.write(1)
    await disk.until(lambda: disk.failures != [])
    assert "No space left" in disk.failures[0]
    disk.write(2)
    assert disk.durable == []


async def test_write_queue_is_bounded(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(storage_module, "PENDING_REQUESTS_MAX", 3)
    disk.storage.set_fault("hang", 0)
    disk.write(1, 2, 3)
    assert disk.failures == []
    disk.write(4)
    assert len(disk.failures) == 1
