"""The workload and the metamorphic test cases of the stale-lock-holder incident.

Workload: ten orders.

The cases show that only fencing tokens prevent duplicate charges. A longer TTL, another lock service or a second check
of the lock does not.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

ORDER_COUNT = 10
_FIRST_ORDER_NUMBER = 1_001


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return orders with random amounts in cents."""
    return [
        {"id": f"order-{_FIRST_ORDER_NUMBER + i}", "cents": rng.randrange(100, 100_000)} for i in range(ORDER_COUNT)
    ]


# Each case starts from the settings that reproduce the incident, and overrides some of them.
METAMORPHIC = (
    MetamorphicCase(
        name="fencing alone",
        overrides={"fencing": "on"},
        expect="PASS",
        why="the payment service rejects stale fencing tokens, regardless of where the lock is stored",
    ),
    MetamorphicCase(
        name="shorter lock TTL",
        overrides={"ttl_ms": "500"},
        expect="FAIL",
        min_violations=ORDER_COUNT,
        why="the worker's pause is still longer than the lock TTL, so the lock expires",
    ),
    MetamorphicCase(
        name="longer lock TTL",
        overrides={"ttl_ms": "2000"},
        expect="FAIL",
        min_violations=ORDER_COUNT,
        why="pauses have no upper bound, so a pause can exceed any TTL",
    ),
    MetamorphicCase(
        name="lock renewal watchdog",
        overrides={"watchdog": "on"},
        expect="FAIL",
        min_violations=ORDER_COUNT,
        why="the watchdog is paused along with the rest of the process",
    ),
    MetamorphicCase(
        name="lock check before the write",
        overrides={"check_before_write": "on"},
        expect="FAIL",
        min_violations=ORDER_COUNT,
        why="the worker is paused after the lock check and before the write, so the check does not help",
    ),
    MetamorphicCase(
        name="Raft lock without fencing",
        overrides={"lock": "raft"},
        expect="FAIL",
        min_violations=ORDER_COUNT,
        why="the cluster agrees that the lease expired, but the paused worker still assumes that it holds the lock",
    ),
    MetamorphicCase(
        name="Redlock on five servers",
        overrides={"lock": "redlock5"},
        expect="FAIL",
        min_violations=ORDER_COUNT,
        why="Redlock tolerates server failures, but the lock still expires while the holder is paused",
    ),
)
