"""The workload and the metamorphic test cases of the lock-leak-crash incident.

Workload: 80 purchases for 40 units. When the worker w1 crashes, it has reserved all five units of the product sku3.
Twenty later purchases request sku3. One purchase of another product has a long checkout. Times and durations are in
ticks of 100 ms, multiplied by the run's time scale.

The cases vary the TTL, heartbeat and crash cleanup.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

UNITS_PER_PRODUCT = 5
LEAKED_SKU = "sku3"  # the product whose units w1 holds when it crashes
LONG_CHECKOUT_SKU = "sku5"
CRASH_TICK = 10
# Two purchases come before the crashed worker's reservations can have expired, and 18 come well afterwards.
LEAKED_SKU_PURCHASE_TICKS = (15, 25, *(45 + 4 * i for i in range(18)))
LONG_CHECKOUT_START_TICK = 20
LONG_CHECKOUT_DURATION_TICKS = 50
PURCHASE_TICKS_DURING_LONG_CHECKOUT = (50, 60)
OTHER_PURCHASE_COUNT = 52
_LAST_TICK = 118
_SURVIVING_WORKERS = ("w2", "w3", "w4")


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return the purchases in time order. Before its crash, w1 receives only five purchases, all of sku3."""
    purchases: list[tuple[int, str, str, int]] = [(CRASH_TICK, LEAKED_SKU, "w1", 3)] * UNITS_PER_PRODUCT
    purchases += [
        (tick, LEAKED_SKU, rng.choice(_SURVIVING_WORKERS), rng.randint(2, 4)) for tick in LEAKED_SKU_PURCHASE_TICKS
    ]
    purchases += [(LONG_CHECKOUT_START_TICK, LONG_CHECKOUT_SKU, "w2", LONG_CHECKOUT_DURATION_TICKS)]
    purchases += [(tick, LONG_CHECKOUT_SKU, "w3", 2) for tick in PURCHASE_TICKS_DURING_LONG_CHECKOUT]
    for _ in range(OTHER_PURCHASE_COUNT):
        tick = rng.randint(0, _LAST_TICK)
        worker = rng.choice(_SURVIVING_WORKERS if tick < LONG_CHECKOUT_DURATION_TICKS else ("w1", *_SURVIVING_WORKERS))
        purchases.append((tick, f"sku{rng.choice((1, 2, 4, 6, 7, 8))}", worker, rng.randint(2, 4)))
    purchases.sort(key=lambda purchase: purchase[0])
    return [
        {"id": f"p-{number:02}", "at": tick, "sku": sku, "worker": worker, "checkout": checkout}
        for number, (tick, sku, worker, checkout) in enumerate(purchases, 1)
    ]


# Each case starts from the incident's broken settings, and applies its `overrides`.
METAMORPHIC = (
    MetamorphicCase(
        name="TTL without a heartbeat",
        overrides={"ttl": "2s"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the TTL releases the crashed worker's locks, but also expires the lock of a "
            "slow (5 s) checkout, so one unit is sold twice"
        ),
    ),
    MetamorphicCase(
        name="TTL and owner check, without a heartbeat",
        overrides={"ttl": "2s", "owner_token": "on"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the owner check prevents a duplicate sale, but two shoppers still "
            "hold a reservation for the same unit at once"
        ),
    ),
    MetamorphicCase(
        name="TTL and heartbeat",
        overrides={"ttl": "2s", "heartbeat": "on"},
        expect="PASS",
        why="running workers renew their reservations, and the crashed worker's reservations expire",
    ),
    MetamorphicCase(
        name="exit handler and SIGKILL",
        overrides={"crash_cleanup": "atexit"},
        expect="FAIL",
        min_violations=UNITS_PER_PRODUCT,
        why="no cleanup code runs after SIGKILL",
    ),
    MetamorphicCase(
        name="exit handler and SIGTERM",
        overrides={"crash_cleanup": "atexit", "crash": "term"},
        expect="PASS",
        why="the worker handles the signal and releases its reservations",
    ),
    MetamorphicCase(
        name="SIGTERM without an exit handler",
        overrides={"crash": "term"},
        expect="FAIL",
        min_violations=UNITS_PER_PRODUCT,
        why="the worker does not handle the signal, so its reservations are never released",
    ),
    MetamorphicCase(
        name="cleanup by other workers",
        overrides={"crash_cleanup": "reaper"},
        expect="PASS",
        why=("each worker has a lease, and other workers release its reservations when that lease expires"),
    ),
    MetamorphicCase(
        name="separate SETNX and EXPIRE",
        overrides={"ttl": "2s", "heartbeat": "on", "atomic": "off", "crash": "midway"},
        expect="FAIL",
        min_violations=UNITS_PER_PRODUCT,
        why="a crash between the two commands leaves the lock without a TTL",
    ),
)
