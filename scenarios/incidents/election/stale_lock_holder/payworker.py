"""A payment worker that charges each order under its own lock, and retries until all orders are charged.

Runs as the processes `w1` and `w2`.

For each order it acquires the lock, checks the order's status, runs a fraud check, charges, and releases the lock. If
the worker is paused just before the charge, the lock can expire unnoticed.

In the incident's broken variant, the payment service accepts the late charge. In the fixed variant, the lock comes from
Raft, and the payment service rejects the stale fencing token.

Process args:
    orders: The workload, each with `id` and `cents`.
    lock, ttl_ms: The lock implementation and its TTL.
    poll_ms: The interval between attempts.
    watchdog: "on" renews the lock every TTL/3.
    check_before_write: "on" checks the lock again just before charging.
"""

import asyncio
import secrets
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from scenarios.incidents.election.stale_lock_holder.locks import Lock, open_lock
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, RpcClient


async def main(process: Process) -> None:
    lock = await open_lock(process.args["lock"], process)
    payd = await RpcClient.connect(process.socket_path("payd"))
    fraud = await RpcClient.connect(process.socket_path("fraud"))
    worker = PaymentWorker(process, lock, payd, fraud)
    await process.wait_for_start()
    await worker.run()


class PaymentWorker:
    """Processes all orders concurrently, one task per order.

    Each order's lock is named after the order's ID. `owner` is the unique ID of one acquisition, and `token` is its
    fencing token. `payd` is the payment service.
    """

    def __init__(self, process: Process, lock: Lock, payd: RpcClient, fraud: RpcClient) -> None:
        self._process = process
        self._lock = lock
        self._payd = payd
        self._fraud = fraud
        self._ttl_ms = round(process.args["ttl_ms"])
        self._poll_s = process.args["poll_ms"] / 1_000
        self._orders: list[dict[str, Any]] = process.args["orders"]
        self._locks_held = 0

    async def run(self) -> None:
        await asyncio.gather(*map(self._retry_until_charged, self._orders))

    async def _retry_until_charged(self, order: dict[str, Any]) -> None:
        """Retry one order until it is charged.

        The incident's injected fault blocks each order just before its charge, until all orders have reached that
        point. One retry loop for all orders would therefore hang, so each order has its own.
        """
        while True:
            if await self._try_lock_and_charge(order):
                return
            await asyncio.sleep(self._poll_s)

    async def _try_lock_and_charge(self, order: dict[str, Any]) -> bool:
        """Try once to lock and charge an order. Return True if the order is now charged."""
        name = order["id"]
        owner = f"{self._process.name}-{secrets.token_hex(8)}"
        token = await self._lock.acquire(name, owner, self._ttl_ms)
        if token is None:
            return False
        self._trace_lock_acquired(name, token)
        try:
            return await self._charge_under_lock(order, owner, token)
        finally:
            released = await self._lock.release(name, owner)
            self._locks_held -= 1
            self._process.trace("lock.released" if released else "lock.lost", order=name, token=token)

    def _trace_lock_acquired(self, order_id: str, token: int) -> None:
        self._locks_held += 1
        self._process.trace("lock.acquired", order=order_id, token=token)
        if self._locks_held == len(self._orders):
            self._process.trace("worker.holds_all")

    async def _charge_under_lock(self, order: dict[str, Any], owner: str, token: int) -> bool:
        """Check and charge an order whose lock this worker has acquired. Return True if the order is now charged."""
        name = order["id"]
        if (await self._payd.call_until_answered("status", order=name, token=token)).body["charged"]:
            return True
        async with self._keep_lock_alive(name, owner):
            await self._fraud.call_until_answered("check", order=name)
            if self._process.args["check_before_write"] == "on":
                if await self._lock.holder(name) != owner:
                    self._process.trace("worker.gave_up", order=name)
                    return False
                self._process.trace("lock.still_held", order=name, token=token)
            await self._process.failpoint("pay.before_charge", order=name, token=token)
            return await self._charge(order, token)

    async def _charge(self, order: dict[str, Any], token: int) -> bool:
        value = {"order": order["id"], "cents": order["cents"], "token": token}
        index = self._process.history.invoke("charge", value)
        try:
            response = await self._payd.call("charge", caller=self._process.name, request=index, **value)
        except (OutcomeUnknown, RequestNotSent) as error:
            self._process.history.info(index, "charge", str(error))
            return False
        if response.status == OK:
            self._process.history.ok(index, "charge", value)
            return True
        self._process.history.fail(index, "charge", {**value, "status": response.status, **response.body})
        return False

    @asynccontextmanager
    async def _keep_lock_alive(self, order_id: str, owner: str) -> AsyncIterator[None]:
        """Renew the lock every TTL/3 while the body runs, if `watchdog` is on."""
        if self._process.args["watchdog"] != "on":
            yield
            return
        watchdog = self._process.tasks.create_task(self._renew_periodically(order_id, owner))
        try:
            yield
        finally:
            watchdog.cancel()

    async def _renew_periodically(self, order_id: str, owner: str) -> None:
        while True:
            await asyncio.sleep(self._ttl_ms / 3_000)
            if not await self._lock.extend(order_id, owner, self._ttl_ms):
                self._process.trace("watchdog.too_late", order=order_id)
                return
            self._process.record_for_picture("lock.renewed", order=order_id)
