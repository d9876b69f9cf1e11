"""The saga orchestrator against stub services over real sockets: retries, giving up and resuming."""

import asyncio
from pathlib import Path
from typing import Any, cast

import pytest

from scenarios.incidents.transactions.saga_no_compensation import messaging
from scenarios.incidents.transactions.saga_no_compensation.saga import FINAL_PHASES, Saga
from scenarios.incidents.transactions.saga_no_compensation.saga_log import SagaLog
from scenarios.incidents.transactions.saga_no_compensation.sagad import Orchestrator
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve
from tests.scenarios.fake_process import FakeProcess

SETTINGS = {"compensation": "on", "retry_until_confirmed": "on"}
BOOKING = {"id": "b1", "cents": 1}


class Over(Exception):
    pass


class MemorySagaLog:
    """An in-memory saga log. `ended` is set when a saga ends."""

    def __init__(self, *sagas: Saga) -> None:
        self.sagas = {saga.id: saga for saga in sagas}
        self.ended = asyncio.Event()

    async def begin(self, saga: Saga) -> bool:
        return self.sagas.setdefault(saga.id, saga) is saga

    async def write(self, saga: Saga) -> None:
        assert self.sagas[saga.id].version == saga.version - 1
        self.sagas[saga.id] = saga
        if saga.phase in FINAL_PHASES:
            self.ended.set()

    async def unfinished(self) -> list[Saga]:
        return [saga for saga in self.sagas.values() if saga.phase not in FINAL_PHASES]


class StubServices:
    """Stub services that record their calls.

    `rooms` is the hotel's response, and `comp_starts_at` the attempt at which the compensator starts listening.
    """

    def __init__(
        self, folder: Path, tasks: asyncio.TaskGroup, *, rooms: int = OK, comp_starts_at: int = 1, **toggles: str
    ) -> None:
        self.calls: list[str] = []
        self.traced: list[str] = []
        self._folder = folder
        self._tasks = tasks
        self._comp_starts_at = comp_starts_at
        self._rooms = rooms
        process: Any = FakeProcess(folder, {"patience_ms": 20_000, "retry_ms": 1}, tasks, SETTINGS | toggles)
        process.trace = self._trace
        process.failpoint = self._failpoint
        self.process = cast(Process, process)

    async def open(self) -> None:
        await self._serve("flight", "book", OK)
        await self._serve("hotel", "book", self._rooms)

    async def _serve(self, name: str, method: str, status: int) -> None:
        async def handle(_args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
            self.calls.append(name)
            return status, {}

        await serve(str(self._folder / f"{name}.sock"), {method: handle}, self._tasks)

    def _trace(self, event: str, **fields: Any) -> None:
        self.traced.append(event)
        if fields.get("tries") == self._comp_starts_at:
            self._tasks.create_task(self._serve("comp", "undo", OK))

    async def _failpoint(self, name: str, **_fields: Any) -> None:
        self.traced.append(name)


async def run_saga(folder: Path, *sagas: Saga, **services: Any) -> tuple[StubServices, MemorySagaLog]:
    """Run a new saga, or the one already in the log, until it ends."""
    log = MemorySagaLog(*sagas)
    created: list[StubServices] = []
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks, asyncio.timeout(30):
            created.append(StubServices(folder, tasks, **services))
            await created[0].open()
            orchestrator = Orchestrator(created[0].process, cast(SagaLog, log))
            await (orchestrator.resume_unfinished() if sagas else orchestrator.begin(BOOKING))
            await log.ended.wait()
            raise Over
    return created[0], log


async def test_a_saga_that_goes_well_is_done(tmp_path: Path) -> None:
    services, log = await run_saga(tmp_path)
    assert services.calls == ["flight", "hotel"]
    assert log.sagas["b1"].phase == "done"
    assert "saga.after_fail_before_compensate" not in services.traced


async def test_compensation_is_retried_until_confirmed(tmp_path: Path) -> None:
    services, log = await run_saga(tmp_path, rooms=messaging.HOTEL_FULL, comp_starts_at=3)
    assert services.calls == ["flight", "hotel", "comp"]
    assert services.traced.count("saga.compensating") >= 3  # the compensator was down
    assert services.traced.index("saga.after_fail_before_compensate") < services.traced.index("saga.compensating")
    assert log.sagas["b1"].phase == "undone"


async def test_saga_is_stuck_without_retries(tmp_path: Path) -> None:
    services, log = await run_saga(tmp_path, rooms=messaging.HOTEL_FULL, comp_starts_at=0, retry_until_confirmed="off")
    assert (services.calls, log.sagas["b1"].phase) == (["flight", "hotel"], "stuck")


async def test_without_compensation_there_is_nothing_to_undo(tmp_path: Path) -> None:
    services, log = await run_saga(tmp_path, rooms=messaging.HOTEL_FULL, compensation="off")
    assert (services.calls, log.sagas["b1"].phase) == (["flight", "hotel"], "undone")


@pytest.mark.parametrize(
    ("saga", "calls", "phase"),
    [
        (Saga("b1", BOOKING, completed_steps=1, version=1), ["hotel"], "done"),
        (Saga("b1", BOOKING, completed_steps=1, phase="undoing", version=2), ["comp"], "undone"),
    ],
)
async def test_restarted_orchestrator_resumes_from_the_log(
    tmp_path: Path, saga: Saga, calls: list[str], phase: str
) -> None:
    services, log = await run_saga(tmp_path, saga)
    assert (services.calls, log.sagas["b1"].phase) == (calls, phase)
