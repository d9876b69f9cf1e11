"""The scheduler as leader: job order, the job log, catching up, and stepping down."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

import pytest

from cluster.core.errors import OutcomeUnknown
from scenarios.incidents.election.split_brain_scheduler.mailer import Mailer
from scenarios.incidents.election.split_brain_scheduler.scheduler import Scheduler
from scenarios.kit.history import History
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import Response, RpcClient
from scenarios.record_writer import now_ns
from scenarios.records import Records

# All jobs are already due and the last slot has ended, so no test sleeps.
JOBS = [
    {"job": "tick", "slot": 0, "batches": 1, "recipients": 1},
    {"job": "letter", "slot": 0, "batches": 3, "recipients": 10},
]


class MemoryLeaderStore:
    """An in-memory leader lock and job log. With `is_unresponsive`, it does not respond."""

    def __init__(self, holder: str) -> None:
        self.owner: str | None = holder
        self.job_log: set[str] = set()
        self.is_unresponsive = False

    async def acquire(self, owner, _ttl_ms):
        self.owner = owner
        return 2

    async def release(self, _owner):
        self.owner = None

    async def holder(self) -> str | None:
        if self.is_unresponsive:
            raise OutcomeUnknown("no answer")
        return self.owner

    async def record(self, entry: str) -> None:
        self.job_log.add(entry)

    async def recorded(self) -> set[str]:
        return set(self.job_log)


class DirectMailer:
    def __init__(self, mailer: Mailer) -> None:
        self._mailer = mailer

    async def call(self, method: str, **args: Any) -> Response:
        return Response(0, *await self._mailer.rpc_handlers[method](args))


class ProcessStub:
    """A process stub. `at` maps failpoints to actions that run once."""

    name = "s2"

    def __init__(self, root: Path, fence_on_acquire: str) -> None:
        self.args = {"ttl_ms": 60_000, "poll_ms": 0, "slot_ms": 1, "batch_ms": 0, "slots": 0, "jobs": JOBS}
        self.history = History("s2", root / "history" / "s2.jsonl")
        self.at: dict[str, Any] = {}
        self._fence_on_acquire = fence_on_acquire

    def setting(self, name: str) -> str:
        assert name == "fence_on_acquire"
        return self._fence_on_acquire

    def trace(self, _event, **_fields):
        pass

    async def failpoint(self, name: str, **_fields: Any) -> None:
        self.at.pop(name, lambda: None)()


class Harness:
    def __init__(self, root: Path, tasks: asyncio.TaskGroup, fence_on_acquire: str = "on") -> None:
        self.root = root
        self.store = MemoryLeaderStore("me")
        self.mailer = Mailer(Ledger.open(root / "ledger" / "mailer.jsonl", tasks), is_fencing_on=lambda: True)
        self.process = ProcessStub(root, fence_on_acquire)
        self.process.tasks = tasks
        caller = cast(RpcClient, DirectMailer(self.mailer))
        self.scheduler = Scheduler(cast(Process, self.process), cast(Any, self.store), caller, now_ns())

    async def send_as_previous_leader(self, job: str, batch: int, token: int = 1) -> None:
        """Record the batches that another scheduler sent earlier."""
        line = {"job": job, "slot": 0, "batch": batch, "first": 1, "last": 1, "token": token, "caller": "s1"}
        await self.mailer.send_batch(line)

    @property
    def sent(self) -> list[tuple[str, str, int]]:
        lines = Records(self.root).ledger("mailer")
        return [(line["caller"], line["job"], line["batch"]) for line in lines if line["kind"] == "delivered"]


class _Over(Exception):
    pass


@asynccontextmanager
async def open_harness(root: Path, fence_on_acquire: str = "on") -> AsyncIterator[Harness]:
    with pytest.RaisesGroup(_Over):
        async with asyncio.TaskGroup() as tasks:
            yield Harness(root, tasks, fence_on_acquire)
            raise _Over


ALL_BATCHES = [("s2", "letter", 0), ("s2", "letter", 1), ("s2", "letter", 2), ("s2", "tick", 0)]


async def test_every_job_runs_once_and_is_logged(tmp_path: Path) -> None:
    async with open_harness(tmp_path) as harness:
        await harness.scheduler.run_outstanding_jobs("me", token=2)
        assert harness.sent == ALL_BATCHES
        assert harness.store.job_log == {"letter@0", "tick@0"}


async def test_job_log_tracks_jobs_and_mailer_tracks_batches(tmp_path: Path) -> None:
    async with open_harness(tmp_path / "book", fence_on_acquire="off") as harness:
        await harness.send_as_previous_leader("letter", 0)
        harness.store.job_log.add("tick@0")
        await harness.scheduler.run_outstanding_jobs("me", token=2)
        # The first batch is resent, because the job log lists only complete jobs.
        assert harness.sent == [
            ("s1", "letter", 0),
            *ALL_BATCHES[:3],
        ]
    async with open_harness(tmp_path / "mailer") as harness:
        await harness.send_as_previous_leader("letter", 0)
        await harness.send_as_previous_leader("tick", 0)
        await harness.scheduler.run_outstanding_jobs("me", token=2)
        assert harness.sent == [("s1", "letter", 0), ("s1", "tick", 0), *ALL_BATCHES[1:3]]


async def test_leader_with_a_stale_token_sends_nothing(tmp_path: Path) -> None:
    async with open_harness(tmp_path) as harness:
        await harness.mailer.register_token({"token": 7, "caller": "s3"})
        await harness.scheduler.run_outstanding_jobs("me", token=2)
        assert harness.sent == []


async def test_leader_fenced_mid_job_stops_at_the_first_rejection(tmp_path: Path) -> None:
    async with open_harness(tmp_path) as harness:
        fence = harness.mailer.register_token({"token": 7, "caller": "s3"})
        harness.process.at["sched.after_check_before_execute"] = lambda: asyncio.ensure_future(fence)
        await harness.scheduler.run_outstanding_jobs("me", token=2)
        assert harness.sent in ([], ALL_BATCHES[:1])  # its first batch races with the newer token
        assert harness.store.job_log == set()
        assert [line["type"] for line in Records(tmp_path).history("s2")][-1] == "fail"


@pytest.mark.parametrize("failure", ["another leader", "store unresponsive"])
async def test_lock_is_checked_before_every_job(tmp_path: Path, failure: str) -> None:
    async with open_harness(tmp_path) as harness:

        def lose_leadership() -> None:
            harness.store.owner = "other"
            harness.store.is_unresponsive = failure == "store unresponsive"

        harness.process.at["sched.after_execute_before_record"] = lose_leadership
        await harness.scheduler.run_outstanding_jobs("me", token=2)
        assert harness.sent == ALL_BATCHES[:3]
        assert harness.store.job_log == {"letter@0"}


async def test_jobs_left_after_the_last_slot_are_taken_over(tmp_path):
    async with open_harness(tmp_path) as harness:
        await harness.scheduler.run()
        assert harness.sent == ALL_BATCHES
