"""The workload and the metamorphic test cases of the saga-no-compensation incident.

Workload: 30 bookings for 18 rooms.

The cases vary how compensations (the flight refunds) are delivered and retried.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

BOOKING_COUNT = 30
ROOM_COUNT = 18
REJECTED_BOOKINGS = BOOKING_COUNT - ROOM_COUNT

_DURABLE_COMPENSATION = {"compensation": "on", "delivery": "qos1-persistent"}


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return the bookings, each with a flight price in cents."""
    return [{"id": f"booking-{i:02}", "cents": rng.randrange(5_000, 60_000)} for i in range(1, BOOKING_COUNT + 1)]


# Each case overrides some of the incident's broken settings or, with base="canonical", some of its fixed settings.
METAMORPHIC = (
    MetamorphicCase(
        name="compensation with QoS 0",
        overrides={"compensation": "on"},
        expect="FAIL",
        min_violations=REJECTED_BOOKINGS,
        why="events published while the compensation service is down are never redelivered",
    ),
    MetamorphicCase(
        name="compensation with Redis pub/sub",
        overrides={"compensation": "on", "bus": "redis"},
        expect="FAIL",
        min_violations=REJECTED_BOOKINGS,
        why="like MQTT QoS 0, Redis pub/sub delivers events only to connected subscribers",
    ),
    MetamorphicCase(
        name="persistent session without a handler crash",
        overrides=_DURABLE_COMPENSATION,
        expect="PASS",
        why=(
            "the broker retains the missed events, and early acknowledgment is harmless while the handler keeps running"
        ),
    ),
    MetamorphicCase(
        name="acknowledge before handling",
        overrides=_DURABLE_COMPENSATION | {"handler_crash": "once"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the crash loses messages that the client library had already acknowledged, and the broker does not "
            "redeliver them"
        ),
    ),
    MetamorphicCase(
        name="acknowledge after handling, with idempotent steps",
        overrides=_DURABLE_COMPENSATION | {"handler_crash": "once", "ack": "after", "idempotent_steps": "on"},
        expect="PASS",
        why="the message is redelivered, and the steps that already completed have no further effect",
    ),
    MetamorphicCase(
        name="acknowledge after handling, without idempotent steps",
        overrides=_DURABLE_COMPENSATION | {"handler_crash": "once", "ack": "after"},
        expect="FAIL",
        min_violations=1,
        why="the message is redelivered, and the refund is issued a second time",
    ),
    MetamorphicCase(
        name="orchestrator without retries",
        base="canonical",
        overrides={"retry_until_confirmed": "off"},
        expect="FAIL",
        min_violations=REJECTED_BOOKINGS,
        why="the compensation request is sent while the compensation service is down, and is never retried",
    ),
    MetamorphicCase(
        name="orchestrator without compensation",
        base="canonical",
        overrides={"compensation": "off"},
        expect="FAIL",
        min_violations=REJECTED_BOOKINGS,
        why="the saga has no compensation step, so it ends without a refund",
    ),
    MetamorphicCase(
        name="orchestrator on Redis Streams",
        base="canonical",
        overrides={"bus": "redis"},
        expect="PASS",
        why="the orchestrator works with any message bus that retains undelivered messages",
    ),
    MetamorphicCase(
        name="orchestrator with a handler crash",
        base="canonical",
        overrides={"handler_crash": "once"},
        expect="PASS",
        why="unconfirmed compensations are retried, and idempotent steps make the retries safe",
    ),
)
