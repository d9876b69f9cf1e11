"""The compensator, which undoes a booked flight: it refunds the payment, then cancels the ticket.

Runs as the process `comp`.

Broken variant (choreography): the hotel publishes a room-rejected event when it has no room. This process receives the
event, but ignores it while the `compensation` setting is off. Fixed variant: the saga orchestrator (`sagad.py`) calls
this process until the compensation is confirmed.

This process is stateless. Retries are safe because the refund and the cancellation are both idempotent.
"""

from typing import Any

from scenarios.incidents.transactions.saga_no_compensation import messaging
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient, serve


async def main(process: Process) -> None:
    compensator = Compensator(process, RpcClient(process.socket_path("payd")), RpcClient(process.socket_path("flight")))
    await serve(process.socket_path(process.name), {"undo": compensator.undo}, process.tasks)
    async with messaging.open_booking_bus(process) as bus:
        if messaging.is_choreography(process):
            await messaging.consume_forever(process, bus, messaging.ROOM_REJECTED_TOPIC, compensator.on_room_rejected)
        await process.serve_forever()


class Compensator:
    """The compensator's RPC handler and its subscriber to the hotel's room-rejected events."""

    def __init__(self, process: Process, payments: RpcClient, airline: RpcClient) -> None:
        self._process = process
        self._payments = payments
        self._airline = airline

    async def on_room_rejected(self, booking: dict[str, Any]) -> None:
        if self._process.setting("compensation") == "on":
            await self.undo(booking)
        else:
            self._process.trace("comp.ignored", booking=booking["id"])

    async def undo(self, booking: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Refund the payment and cancel the ticket. A fault can be injected between the two steps."""
        await messaging.call_payd(self._process, self._payments, "refund", booking)
        await self._process.failpoint("comp.refunded_not_cancelled", booking=booking["id"])
        await self._airline.call_until_answered("cancel", **booking)
        return OK, {}
