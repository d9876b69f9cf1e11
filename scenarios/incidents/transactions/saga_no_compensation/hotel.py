"""The hotel: it assigns rooms until it is full, then rejects bookings.

Runs as the process `hotel`.

Broken variant (choreography): this process subscribes to booked flights and publishes an event for each rejection.
Fixed variant: a saga orchestrator calls this process, and repeating a call has no further effect.

Process args: `rooms` (the capacity).
"""

from typing import Any

from scenarios.incidents.transactions.saga_no_compensation import messaging
from scenarios.incidents.transactions.saga_no_compensation.bookings import Bookings
from scenarios.kit.bus import Bus
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve


async def main(process: Process) -> None:
    bookings = Bookings(process.work_dir / f"{process.name}.sqlite", process.args["rooms"])
    ledger = await bookings.open_ledger(process)
    hotel = Hotel(process, bookings, ledger)
    await serve(
        process.socket_path(process.name), {"book": hotel.book, "status": hotel.report_booking_counts}, process.tasks
    )
    async with messaging.open_booking_bus(process) as bus:
        if messaging.is_choreography(process):
            await messaging.consume_forever(
                process, bus, messaging.FLIGHT_BOOKED_TOPIC, lambda booking: hotel.on_flight_booked(bus, booking)
            )
        await process.serve_forever()


class Hotel:
    """The hotel's RPC handlers and its subscriber for booked flights."""

    def __init__(self, process: Process, bookings: Bookings, ledger: Ledger) -> None:
        self._process = process
        self._bookings = bookings
        self._ledger = ledger

    async def on_flight_booked(self, bus: Bus, booking: dict[str, Any]) -> None:
        status, _ = await self.book(booking)
        if status == messaging.HOTEL_FULL:
            await bus.publish(messaging.ROOM_REJECTED_TOPIC, booking)

    async def book(self, booking: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Assign a room. Respond with 409 if the hotel is full."""
        entry, has_room = self._bookings.book(booking["id"], once=messaging.has_idempotent_steps(self._process))
        await entry.append_to(self._ledger)
        return (OK if has_room else messaging.HOTEL_FULL), {}

    async def report_booking_counts(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return the numbers of booked rooms (`taken`) and of rejected requests (`refused`)."""
        return OK, {"taken": self._bookings.booked_count(), "refused": self._bookings.rejected_count()}
