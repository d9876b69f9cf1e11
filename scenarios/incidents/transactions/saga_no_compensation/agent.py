"""The travel agency: it publishes booking requests at a steady pace, then waits until all bookings are settled.

Runs as the process `agent`.

This process is the same in the incident's broken and fixed variants. A booking is settled once it has both a ticket and
a room, or has been rejected and has neither. The agency only publishes requests; the subscribers are responsible for
completing them.

Process args: `bookings` (each with `id` and `cents`), `every_ms` (the interval between requests), `look_ms` (the
interval between status polls).
"""

import asyncio

from scenarios.incidents.transactions.saga_no_compensation.messaging import BOOKING_REQUESTED_TOPIC, open_booking_bus
from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient


async def main(process: Process) -> None:
    bookings = process.args["bookings"]
    flight, hotel = [await RpcClient.connect(process.socket_path(service)) for service in ("flight", "hotel")]
    async with open_booking_bus(process) as bus:
        await process.wait_for_start()
        for booking in bookings:
            index = process.history.invoke("request", booking)
            await bus.publish(BOOKING_REQUESTED_TOPIC, booking)
            process.history.ok(index, "request", booking)
            process.trace("agent.requested", booking=booking["id"])
            await asyncio.sleep(process.args["every_ms"] / 1_000)
        while True:
            await asyncio.sleep(process.args["look_ms"] / 1_000)
            if await _are_all_settled(flight, hotel, len(bookings)):
                break
        process.trace("agent.settled")


async def _are_all_settled(airline: RpcClient, hotel: RpcClient, booking_count: int) -> bool:
    """Return whether the hotel has handled every booking, and there are as many valid tickets as booked rooms."""
    rooms = (await hotel.call_until_answered("status")).body
    tickets = (await airline.call_until_answered("status")).body
    return bool(rooms["taken"] + rooms["refused"] == booking_count and tickets["taken"] == rooms["taken"])
