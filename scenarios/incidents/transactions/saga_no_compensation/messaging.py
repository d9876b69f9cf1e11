"""Code that the booking saga's services share: bus topics, the subscriber loop and payment calls.

Settings:
    style: With "choreography" (as in the incident), each service subscribes to events and publishes its results. With
        "orchestrator" (the fix), only the orchestrator subscribes, and it calls the services directly.
    bus: The message bus: "mqtt" or "redis".
    delivery: Whether a message is fire-and-forget ("qos0") or kept until it is acknowledged ("qos1-persistent").
    ack: Whether a subscriber acknowledges a message "before" or "after" handling it.
    idempotent_steps: With "on", the services ignore a repeated saga step.
"""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

from scenarios.kit.bus import Bus, open_bus
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient

BOOKING_REQUESTED_TOPIC = "booking.requested"
FLIGHT_BOOKED_TOPIC = "flight.booked"
ROOM_REJECTED_TOPIC = "room.refused"

HOTEL_FULL = 409  # the RPC status when the hotel has no free room


@asynccontextmanager
async def open_booking_bus(process: Process) -> AsyncIterator[Bus]:
    """Open the booking services' message bus, as configured by the `bus`, `delivery` and `ack` settings."""
    qos = 0 if process.setting("delivery") == "qos0" else 1
    async with open_bus(process, process.setting("bus"), qos=qos, auto_ack=process.setting("ack") == "before") as bus:
        yield bus


def is_choreography(process: Process) -> bool:
    return process.setting("style") == "choreography"


def has_idempotent_steps(process: Process) -> bool:
    """Return whether repeated steps are deduplicated."""
    return process.setting("idempotent_steps") == "on"


async def consume_forever(
    process: Process, bus: Bus, topic: str, handler: Callable[[dict[str, Any]], Awaitable[None]]
) -> None:
    """Subscribe to a topic and handle its messages forever, one at a time.

    Each message is acknowledged after `handler` returns, unless the bus already acknowledged it (`ack=before`).
    """
    await bus.subscribe(topic)
    process.report_ready()
    while True:
        delivery = await bus.next()
        await handler(delivery.body)
        await bus.ack(delivery)


async def call_payd(process: Process, payd: RpcClient, method: str, booking: dict[str, Any]) -> None:
    """Charge or refund a booking at the payment service (payd), retrying until it responds.

    `method` is the RPC method to call. The idempotency key is the same on every retry.
    """
    value = {"order": booking["id"], "cents": booking["cents"], "key": f"{booking['id']}/{method}"}
    index = process.history.invoke(method, value)
    response = await payd.call_until_answered(method, token=0, caller=process.name, request=index, **value)
    assert response.status == OK, f"{method} of {booking['id']}: {response.status}"
    process.history.ok(index, method, value)
