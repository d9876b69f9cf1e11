"""The workload and the metamorphic test cases of the outbox-double-publish incident.

Workload: 50 orders.

The cases vary:
- how the consumer detects duplicates;
- the message bus (MQTT or Redis Streams), and MQTT's delivery guarantee (its QoS level);
- whether the relay marks an event as published before or after it sends the event.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

ORDER_COUNT = 50
BATCH_SIZE = 5  # events per relay batch
REPEAT_ORDERS = {12: 40, 23: 47}  # index -> index of a later order with an identical payload


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return one-unit orders from distinct customers, except for the repeat purchases in `REPEAT_ORDERS`."""
    customers = [f"customer-{number}" for number in rng.sample(range(1_000, 10_000), ORDER_COUNT)]
    for first, repeat in REPEAT_ORDERS.items():
        customers[repeat] = customers[first]
    return [
        {"id": f"order-{1_001 + i}", "customer": customer, "sku": "sku-7", "units": 1}
        for i, customer in enumerate(customers)
    ]


# By default, a case starts from the settings that reproduce the bug. With base="canonical", it starts from the fix.
METAMORPHIC = (
    MetamorphicCase(
        name="consumer deduplication only",
        overrides={"consumer_dedup": "on"},
        expect="PASS",
        why="the consumer applies each event once, even if the event is delivered several times",
    ),
    MetamorphicCase(
        name="QoS 2",
        overrides={"qos": "2"},
        expect="FAIL",
        min_violations=BATCH_SIZE,
        why="MQTT QoS 2 delivers each packet exactly once, but the relay republishes five events as new packets",
    ),
    MetamorphicCase(
        name="QoS 2 with deduplication",
        base="canonical",
        overrides={"qos": "2"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the client library acknowledges messages before the consumer processes them, "
            "so the broker does not redeliver unprocessed messages after the crash"
        ),
    ),
    MetamorphicCase(
        name="in-memory deduplication",
        base="canonical",
        overrides={"dedup_store": "memory"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the consumer discards the five republished events, but a crash erases its in-memory list of event IDs, "
            "so one event is applied twice"
        ),
    ),
    MetamorphicCase(
        name="deduplication by payload",
        base="canonical",
        overrides={"dedup_by": "payload"},
        expect="FAIL",
        min_violations=len(REPEAT_ORDERS),
        why=(
            "two distinct orders can have identical payloads, so the consumer "
            "wrongly drops the second order as a duplicate"
        ),
    ),
    MetamorphicCase(
        name="events marked as published before they are sent",
        base="canonical",
        overrides={"mark": "before"},
        expect="FAIL",
        min_violations=BATCH_SIZE,
        why=(
            "the relay crashes after marking events as published but before sending "
            "them, so the consumer never receives those events"
        ),
    ),
    MetamorphicCase(
        name="Redis Streams",
        overrides={"bus": "redis"},
        expect="FAIL",
        min_violations=BATCH_SIZE + 1,
        why="Redis Streams also deliver at least once, so the same duplicates occur",
    ),
    MetamorphicCase(
        name="Redis Streams with deduplication",
        base="canonical",
        overrides={"bus": "redis"},
        expect="PASS",
        why="the idempotent consumer discards duplicates from Redis Streams as well as from MQTT",
    ),
)
