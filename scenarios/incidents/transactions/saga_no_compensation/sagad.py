"""The coordinator process (`coord`) of the saga-no-compensation incident.

A saga books a flight and then a room. If the hotel is full, a *compensation* must undo the flight (see `saga.py`).
- In the fixed variant, this process orchestrates each saga: it calls the services and saves the progress in a saga log.
  After a restart, it resumes every unfinished saga in that log.
- In the broken variant, the services react to each other's events, and this process only observes room rejections.

Settings:
    ack: "after" acknowledges a booking request only after its saga is in the log, so that a crash cannot lose it.
    compensation: "on" asks the refund service (the process `comp`) to undo the flight.
    retry_until_confirmed: "on" retries a compensation until the refund service responds. Otherwise it is tried once,
        and a failure ends the saga in the phase "stuck".

Process args: `patience_ms` (the timeout per compensation attempt), `retry_ms` (the delay between attempts).
"""

import asyncio
from typing import Any

from scenarios.incidents.transactions.saga_no_compensation import messaging
from scenarios.incidents.transactions.saga_no_compensation.saga import (
    Plan,
    Saga,
    Step,
    abandon,
    confirm_action,
    next_action,
    reject_step,
)
from scenarios.incidents.transactions.saga_no_compensation.saga_log import SagaConflict, SagaLog
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
from scenarios.kit.rpc import OutcomeUnknown, RequestNotSent, RpcClient

# Step or compensation -> (service, RPC method)
_RPC_BY_ACTION = {"flight": ("flight", "book"), "room": ("hotel", "book"), "undo_flight": ("comp", "undo")}


async def main(process: Process) -> None:
    async with messaging.open_booking_bus(process) as bus:
        if messaging.is_choreography(process):
            await messaging.consume_forever(
                process,
                bus,
                messaging.ROOM_REJECTED_TOPIC,
                lambda booking: _hit_rejection_failpoint(process, booking["id"]),
            )
        log = SagaLog(await open_kv(process, "kv"), process.key_prefix)
        orchestrator = Orchestrator(process, log)
        await orchestrator.resume_unfinished()
        await messaging.consume_forever(process, bus, messaging.BOOKING_REQUESTED_TOPIC, orchestrator.begin)


async def _hit_rejection_failpoint(process: Process, booking: str) -> None:
    """Reach the failpoint between a room rejection and the refund.

    Both variants reach it, so that the same fault can crash this process in each.
    """
    await process.failpoint("saga.after_fail_before_compensate", booking=booking)


class Orchestrator:
    """Runs sagas concurrently, one task per saga."""

    def __init__(self, process: Process, log: SagaLog) -> None:
        self._process = process
        self._log = log
        self._services = {service: RpcClient(process.socket_path(service)) for service, _ in _RPC_BY_ACTION.values()}

    async def begin(self, booking: dict[str, Any]) -> None:
        """Log and start the saga for a booking request. A duplicate request is ignored."""
        saga = Saga(booking["id"], booking)
        if await self._log.begin(saga):
            self._process.tasks.create_task(self._run_to_end(saga))

    async def resume_unfinished(self) -> None:
        for saga in await self._log.unfinished():
            self._process.trace("saga.resumed", booking=saga.id, phase=saga.phase)
            self._process.tasks.create_task(self._run_to_end(saga))

    async def _run_to_end(self, saga: Saga) -> None:
        """Run a saga to its end, logging each new state before the next action."""
        try:
            while (action := next_action(self._build_plan(saga), saga)) is not None:
                next_state = await self._perform_action(saga, action)
                await self._log.write(next_state)
                if saga.phase == "forward" and next_state.phase in ("undoing", "undone"):
                    await _hit_rejection_failpoint(self._process, saga.id)
                saga = next_state
        except SagaConflict:
            self._process.trace("saga.overtaken", booking=saga.id)
        else:
            self._process.trace(f"saga.{saga.phase}", booking=saga.id)

    def _build_plan(self, saga: Saga) -> Plan:
        """Return the saga's steps. A compensation in progress completes even if `compensation` is turned off."""
        compensates = saga.phase == "undoing" or self._process.setting("compensation") == "on"
        return (Step("flight", "undo_flight" if compensates else ""), Step("room"))

    async def _perform_action(self, saga: Saga, action: str) -> Saga:
        """Run one step or compensation and return the saga's next state."""
        service, method = _RPC_BY_ACTION[action]
        if saga.phase == "undoing":
            return (
                confirm_action(self._build_plan(saga), saga)
                if await self._compensate(saga, service, method)
                else abandon(saga)
            )
        response = await self._services[service].call_until_answered(method, **saga.args)
        plan = self._build_plan(saga)  # read after the call, since compensation may have been enabled meanwhile
        return reject_step(plan, saga) if response.status == messaging.HOTEL_FULL else confirm_action(plan, saga)

    async def _compensate(self, saga: Saga, service: str, method: str) -> bool:
        """Request a compensation and return whether it was confirmed."""
        tries = 0
        while True:
            tries += 1
            self._process.trace("saga.compensating", booking=saga.id, tries=tries)
            try:
                await self._services[service].call(method, within_ms=self._process.args["patience_ms"], **saga.args)
            except RequestNotSent, OutcomeUnknown:
                if self._process.setting("retry_until_confirmed") == "off":
                    return False
                await asyncio.sleep(self._process.args["retry_ms"] / 1_000)
            else:
                return True
