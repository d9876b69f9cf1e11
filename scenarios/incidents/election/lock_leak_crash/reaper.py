"""Crash cleanup by peers (`crash_cleanup=reaper`): workers release the holds of any worker whose lease has expired.

A lease is a Redis key with a TTL, which a worker keeps renewing to show that its process is running.

Invariants:
- A hold is released only after its owner's lease has expired in Redis, and only if its owner has not changed.
- A worker acquires its lease before it takes any hold.
"""

import asyncio

from scenarios.incidents.election.lock_leak_crash.holds import Holds
from scenarios.kit.rpc import RpcClient

RENEWALS_PER_TTL = 4  # lease renewals per lease TTL


class Reaper:
    """Renews this worker's lease and releases the holds of workers whose lease has expired.

    `worker_id` identifies this worker process by name and PID (`w1/4711`), and is stored in each hold as part of the
    owner's name. `lease_ms` is the TTL of the worker's lease.
    """

    def __init__(self, worker_id: str, holds: Holds, inventory: RpcClient, lease_ms: float) -> None:
        self._worker_id = worker_id
        self._holds = holds
        self._inventory = inventory
        self._lease_ms = round(lease_ms)

    async def open(self, tasks: asyncio.TaskGroup) -> None:
        """Acquire the worker's lease, and start a task that renews it and releases orphaned holds."""
        await self._holds.renew_lease(self._worker_id, self._lease_ms)
        tasks.create_task(self._renew_and_reap())

    async def _renew_and_reap(self) -> None:
        while True:
            await asyncio.sleep(self._lease_ms / 1_000 / RENEWALS_PER_TTL)
            await self._holds.renew_lease(self._worker_id, self._lease_ms)
            await self._reap()

    async def _reap(self) -> None:
        for unit in await self._holds.held_units():
            owner = await self._holds.owner_of(unit)
            if owner is None or await self._holds.has_lease(owner.rpartition("/")[0]):
                continue
            if await self._holds.release(unit, owner):
                await self._inventory.call("end", how="reaped", unit=unit, owner=owner)
