"""The workload and the metamorphic test cases of the double-refund incident.

Workload: 20 cancelled orders with two refunds each.

The cases vary the retries, the idempotency key, and where the service stores the result for each key.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

ORDER_COUNT = 20
GOODS_CENTS = 50_00
SHIPPING_CENTS = 5_00
CRASH_COUNT = 3  # times that the service crashes between committing a refund and responding


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return two refunds per order, for the goods and then for the shipping. The orders are shuffled."""
    orders = [f"order-{1_001 + number}" for number in range(ORDER_COUNT)]
    rng.shuffle(orders)
    return [
        {"id": f"{order}/{what}", "saga": f"cancel-{order}", "order": order, "step": step, "what": what, "cents": cents}
        for order in orders
        for step, (what, cents) in enumerate((("goods", GOODS_CENTS), ("shipping", SHIPPING_CENTS)), 1)
    ]


# Each case modifies the settings that cause the incident. With base="canonical", it modifies those that fix it.
METAMORPHIC = (
    MetamorphicCase(
        name="results stored in memory",
        base="canonical",
        overrides={"store": "memory"},
        expect="FAIL",
        min_violations=CRASH_COUNT,
        why="the crash erases the in-memory result before the response is sent, so the retry issues a second refund",
    ),
    MetamorphicCase(
        name="results stored in a separate transaction",
        base="canonical",
        overrides={"store": "separate"},
        expect="FAIL",
        min_violations=CRASH_COUNT,
        why=(
            "the service crashes between the two transactions, so the refund is committed but its idempotency key "
            "is not"
        ),
    ),
    MetamorphicCase(
        name="order ID as the key",
        base="canonical",
        overrides={"key": "order"},
        expect="FAIL",
        min_violations=ORDER_COUNT,
        why="both refunds of an order share one key, so the shipping refund is treated as a retry and is never issued",
    ),
    MetamorphicCase(
        name="new key per attempt",
        base="canonical",
        overrides={"key": "per_attempt"},
        expect="FAIL",
        min_violations=CRASH_COUNT,
        why="the retry has a different idempotency key, so the server treats it as a new request",
    ),
    MetamorphicCase(
        name="key ignored by the server",
        overrides={"key": "saga+step+kind", "store": "same_txn"},
        expect="FAIL",
        min_violations=CRASH_COUNT,
        why="an idempotency key has no effect unless the server deduplicates requests",
    ),
    MetamorphicCase(
        name="no retries",
        overrides={"retry": "off"},
        expect="FAIL",
        min_violations=CRASH_COUNT,
        why="no refund is duplicated, but the outcome of three refunds is unknown",
    ),
    MetamorphicCase(
        name="stable key and transactional deduplication",
        overrides={"key": "saga+step+kind", "store": "same_txn", "idempotency": "on"},
        expect="PASS",
        why="a retry is safe when the client reuses its key and the server deduplicates by that key",
    ),
)
