"""A checkout worker: it holds a unit during a shopper's checkout, sells it, and releases the hold.

Runs as the processes `w1` to `w4`.

Broken variant: holds have no TTL, so they leak when the worker crashes. Fixed variant: holds have a TTL, are renewed by
a heartbeat, and are used only if they still carry the worker's owner token.

An owner token is the value of a hold's key. It identifies one purchase in one process (`w1/4711/3`: name, PID,
purchase). A worker remembers its holds only in memory, so after a restart it cannot release the earlier ones.

Process args:
    ttl_ms: The TTL of a hold.
    tick_ms: The length of a tick, the unit of checkout durations.
    alive_ms: The TTL of the lease that shows that this worker is running (see `reaper.py`).

Settings:
    ttl: With "2s", holds expire after `ttl_ms`, which the incident sets to 2000. With "none", they never expire.
    heartbeat: "on" renews a hold every TTL/3 during checkout.
    owner_token: "on" checks that a hold still has this purchase's token before renewing, selling or releasing it.
    atomic: "on" sets a hold and its TTL in one command. With "off", a crash can separate the two.
    crash_cleanup: What releases a stopped worker's holds: its own SIGTERM handler ("atexit"), the other workers
        ("reaper"), or nothing ("off").
"""

import asyncio
import os
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from scenarios.incidents.election.lock_leak_crash.holds import Holds
from scenarios.incidents.election.lock_leak_crash.reaper import Reaper
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient, serve

# The RPC statuses of a failed purchase.
NO_UNIT_AVAILABLE = 409
HOLD_LOST = 410


async def main(process: Process) -> None:
    holds = await Holds.open(process.backends["redis"][0], process.key_prefix)
    inventory = RpcClient(process.socket_path("inventory"))  # connects lazily, because servers start in any order
    worker = CheckoutWorker(process, holds, inventory)
    if process.setting("crash_cleanup") == "reaper":
        await Reaper(worker.worker_id, holds, inventory, process.args["alive_ms"]).open(process.tasks)
    if process.setting("crash_cleanup") == "atexit":
        worker.install_sigterm_handler()
        process.trace("exit_handler.installed", worker=worker.worker_id)
    await serve(process.socket_path(process.name), {"purchase": worker.purchase}, process.tasks)
    await process.serve_forever()


class CheckoutWorker:
    """The worker's RPC handler for shoppers, and the holds that it has in progress."""

    def __init__(self, process: Process, holds: Holds, inventory: RpcClient) -> None:
        self._process = process
        self._holds = holds
        self._inventory = inventory
        self._held: dict[str, tuple[str, asyncio.Task[Any]]] = {}  # unit -> (owner token, checkout task)
        self._purchase_count = 0
        self.worker_id = f"{process.name}/{os.getpid()}"

    async def purchase(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Hold a unit during checkout and sell it. Respond with 409 if none is free, or 410 if the hold was lost."""
        purchase = args["purchase"]
        sku = args["sku"]
        self._purchase_count += 1
        owner = f"{self.worker_id}/{self._purchase_count}"
        unit = await self._hold_free_unit(sku, owner, purchase)
        if unit is None:
            await self._inventory.call("refuse", sku=sku, purchase=purchase)
            return NO_UNIT_AVAILABLE, {}
        task = asyncio.current_task()
        assert task is not None
        self._held[unit] = owner, task
        try:
            return await self._check_out(unit, owner, purchase, args["checkout"])
        finally:
            del self._held[unit]

    async def _hold_free_unit(self, sku: str, owner: str, purchase_id: str) -> str | None:
        """Hold the first free unit of a product and return it, or return None if none is free."""
        for unit in (await self._inventory.call("stock", sku=sku)).body["units"]:
            if not await self._try_acquire_hold(unit, owner):
                continue
            if (await self._inventory.call("held", unit=unit, owner=owner, purchase=purchase_id)).status == OK:
                return str(unit)
            # The unit was sold between reading the stock and taking the hold.
            await self._holds.release(unit, self._owner_to_compare(owner))
        return None

    async def _try_acquire_hold(self, unit: str, owner: str) -> bool:
        """Try to acquire a hold, in one command or two as the `atomic` setting specifies."""
        ttl_ms = self._ttl_ms()
        atomic = self._process.setting("atomic") == "on"
        if not await self._holds.acquire(unit, owner, ttl_ms if atomic else None):
            return False
        self._process.trace("hold.taken", unit=unit, owner=owner)
        if not atomic or self._process.setting("crash", "") == "midway":
            await self._process.failpoint("inv.before_expire", unit=unit, owner=owner)
        if not atomic and ttl_ms is not None:
            await self._holds.extend(unit, ttl_ms, self._owner_to_compare(owner))
            self._process.trace("hold.expiry_set", unit=unit, owner=owner, ttl_ms=round(ttl_ms))
        return True

    async def _check_out(
        self, unit: str, owner: str, purchase_id: str, duration_ticks: int
    ) -> tuple[int, dict[str, Any]]:
        """Wait for the duration of the shopper's checkout, then sell the unit and release the hold."""
        async with self._keep_hold_alive(unit, owner):
            await self._process.failpoint("inv.after_hold", unit=unit, owner=owner)
            await asyncio.sleep(duration_ticks * self._process.args["tick_ms"] / 1_000)
        if self._owner_to_compare(owner) is not None and await self._holds.owner_of(unit) != owner:
            await self._inventory.call("end", how="lost", unit=unit, owner=owner, purchase=purchase_id)
            return HOLD_LOST, {}
        await self._inventory.call("sell", unit=unit, owner=owner, purchase=purchase_id)
        await self._holds.release(unit, self._owner_to_compare(owner))
        return OK, {"unit": unit}

    @asynccontextmanager
    async def _keep_hold_alive(self, unit: str, owner: str) -> AsyncIterator[None]:
        """Renew the hold every TTL/3 while the body runs, if `heartbeat` is on."""
        heartbeat = self._process.tasks.create_task(self._renew_periodically(unit, owner))
        try:
            yield
        finally:
            heartbeat.cancel()

    async def _renew_periodically(self, unit: str, owner: str) -> None:
        while True:
            await asyncio.sleep(self._process.args["ttl_ms"] / 3_000)
            ttl_ms = self._ttl_ms()
            if ttl_ms is None or self._process.setting("heartbeat") != "on":
                continue
            if await self._holds.extend(unit, ttl_ms, self._owner_to_compare(owner)):
                self._process.record_for_picture("hold.renewed", unit=unit)

    def install_sigterm_handler(self) -> None:
        """Install a SIGTERM handler that releases this worker's holds. It cannot help after SIGKILL."""

        def on_sigterm() -> None:
            self._process.tasks.create_task(self._release_and_exit())

        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, on_sigterm)

    async def _release_and_exit(self) -> None:
        held = list(self._held.items())
        for _, (_, checkout) in held:
            checkout.cancel()
        for unit, (owner, _) in held:
            await self._inventory.call("end", how="released", unit=unit, owner=owner)
            await self._holds.release(unit, owner)
        asyncio.get_running_loop().remove_signal_handler(signal.SIGTERM)
        signal.raise_signal(signal.SIGTERM)  # so that the supervisor sees the original signal

    def _ttl_ms(self) -> int | None:
        return round(self._process.args["ttl_ms"]) if self._process.setting("ttl") == "2s" else None

    def _owner_to_compare(self, owner: str) -> str | None:
        """Return the owner token to check, or None if `owner_token` is off."""
        return owner if self._process.setting("owner_token") == "on" else None
