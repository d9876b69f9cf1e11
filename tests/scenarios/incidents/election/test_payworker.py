"""The payment worker of stale-lock-holder."""

import asyncio
from pathlib import Path
from typing import Any, cast

from scenarios.incidents.election.stale_lock_holder.payworker import PaymentWorker
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, Response, RpcClient
from tests.scenarios.fake_process import FakeProcess

ORDERS = [{"id": f"order-{number}", "cents": 1} for number in range(3)]


class FakeLocks:
    """Fake locks that are all free, except for one that is unavailable at first."""

    def __init__(self) -> None:
        self.requested: list[str] = []

    async def acquire(self, name: str, _owner: str, _ttl_ms: int) -> int | None:
        self.requested.append(name)
        return None if self.requested == [order["id"] for order in ORDERS] else 0

    async def release(self, _name: str, _owner: str) -> bool:
        return True


class FakeServices:
    async def call_until_answered(self, _method: str, **_fields: Any) -> Response:
        return Response(0, OK, {"charged": False})

    async def call(self, _method: str, **_fields: Any) -> Response:
        return Response(0, OK, {})


class BarrierProcess(FakeProcess):
    """Blocks each charge until all others are ready, like the incident's failpoint."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.barrier = asyncio.Barrier(len(ORDERS))

    async def failpoint(self, _name: str, **_fields: Any) -> None:
        await self.barrier.wait()


async def test_order_without_a_lock_retries_independently_of_the_others(tmp_path: Path) -> None:
    async with asyncio.TaskGroup() as tasks:
        args = {"orders": ORDERS, "ttl_ms": 1_000.0, "poll_ms": 1.0, "watchdog": "off", "check_before_write": "off"}
        process, locks = BarrierProcess(tmp_path, args, tasks), FakeLocks()
        services = cast(RpcClient, FakeServices())
        await PaymentWorker(cast(Process, process), cast(Any, locks), services, services).run()
    assert locks.requested == ["order-0", "order-1", "order-2", "order-2"]
    assert [event for event, _ in process.traced].count("lock.released") == len(ORDERS)
