"""The workload and the metamorphic test cases of the one-quorum-stale incident.

Workload: 90 carts, each written twice and read once.

The cases vary the write and read consistency levels, hinted handoff and repair.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

CART_COUNT = 90


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return the carts in the order in which they are written and read."""
    names = [f"cart-{number:04d}" for number in rng.sample(range(10_000), CART_COUNT)]
    return [{"cart": name} for name in names]


# Each case starts from the settings that reproduce the incident (the broken variant), and overrides some of them.
METAMORPHIC = (
    MetamorphicCase(
        name="write ONE, read ALL",
        overrides={"read_level": "ALL"},
        expect="PASS",
        why=(
            "every read includes the replica that has the write, so no read is stale; however, all reads fail "
            "while one replica is paused"
        ),
    ),
    MetamorphicCase(
        name="read repair only",
        overrides={"read_repair": "on"},
        expect="FAIL",
        min_violations=60,
        why=(
            "read repair copies data only between the two replicas that respond, and "
            "neither replica has the latest version of the cart"
        ),
    ),
    MetamorphicCase(
        name="durable hints",
        overrides={"hints": "durable"},
        expect="PASS",
        why="after restarting, the coordinator uses hinted handoff to send the missed writes to the other replicas",
    ),
    MetamorphicCase(
        name="repair when a replica returns",
        overrides={"repair_on_return": "on"},
        expect="PASS",
        why=(
            "repair synchronizes the replicas before the reads start, so the missed "
            "writes arrive even without hinted handoff"
        ),
    ),
    MetamorphicCase(
        name="write ONE, read ONE",
        overrides={"read_level": "ONE"},
        expect="FAIL",
        min_violations=60,
        why=(
            "writes and reads each need only one of three replicas, and the reads go to replicas that missed the write"
        ),
    ),
    MetamorphicCase(
        name="write QUORUM, read ONE",
        overrides={"write_level": "QUORUM", "read_level": "ONE"},
        expect="FAIL",
        min_violations=40,
        why=(
            "with W=2, R=1 and N=3, the read and write sets need not overlap; half of the reads go to the replica "
            "that was down during the writes"
        ),
    ),
)
