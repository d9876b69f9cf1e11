"""The airline: it charges the customer through the payment service (payd), issues tickets and cancels them.

Runs as the process `flight`.

In the broken variant of the incident, this process subscribes to booking requests and publishes an event for each
booked flight (choreography). In the fixed variant, a saga orchestrator calls this process, and the calls are
idempotent. The airline never runs out of seats.
"""

from typing import Any

from scenarios.incidents.transactions.saga_no_compensation import messaging
from scenarios.incidents.transactions.saga_no_compensation.bookings import Bookings
from scenarios.kit.bus import Bus
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, Handler, RpcClient, serve


async def main(process: Process) -> None:
    bookings = Bookings(process.work_dir / f"{process.name}.sqlite")
    ledger = await bookings.open_ledger(process)
    flight = Airline(process, bookings, ledger, RpcClient(process.socket_path("payd")))
    methods: dict[str, Handler] = {"book": flight.book, "cancel": flight.cancel, "status": flight.report_ticket_count}
    await serve(process.socket_path(process.name), methods, process.tasks)
    async with messaging.open_booking_bus(process) as bus:
        if messaging.is_choreography(process):
            await messaging.consume_forever(
                process,
                bus,
                messaging.BOOKING_REQUESTED_TOPIC,
                lambda booking: flight.on_booking_requested(bus, booking),
            )
        await process.serve_forever()


class Airline:
    """The airline's RPC handlers and its subscriber for booking requests."""

    def __init__(self, process: Process, bookings: Bookings, ledger: Ledger, payd: RpcClient) -> None:
        self._process = process
        self._bookings = bookings
        self._ledger = ledger
        self._payd = payd

    async def on_booking_requested(self, bus: Bus, booking: dict[str, Any]) -> None:
        await self.book(booking)
        await bus.publish(messaging.FLIGHT_BOOKED_TOPIC, booking)

    async def book(self, booking: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Charge the customer and issue a ticket."""
        await messaging.call_payd(self._process, self._payd, "charge", booking)
        entry, _ = self._bookings.book(booking["id"], once=messaging.has_idempotent_steps(self._process))
        await entry.append_to(self._ledger)
        return OK, {}

    async def cancel(self, booking: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Cancel the booking's tickets. The refund is a separate call to the payment service."""
        await self._bookings.cancel(booking["id"]).append_to(self._ledger)
        return OK, {}

    async def report_ticket_count(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        return OK, {"taken": self._bookings.booked_count()}
