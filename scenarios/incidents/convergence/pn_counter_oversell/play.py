"""The workload and the metamorphic test cases of the pn-counter-oversell incident.

Workload: customers place orders at both shops, which share a stock of 20 units.

The cases vary how the stock is counted, and how it is divided into a quota for each shop.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

MAX_CUSTOMERS_BY_SHOP = {"europe": 25, "america": 25}


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return every order that a run can place. The `customers` setting selects how many are placed at each shop."""
    shops = [shop for shop, count in MAX_CUSTOMERS_BY_SHOP.items() for _ in range(count)]
    return [
        {"order": f"order-{number:03}", "shop": shop}
        for number, shop in zip(rng.sample(range(1_000), len(shops)), shops, strict=True)
    ]


# A case overrides the settings that reproduce the bug. With base="canonical", it overrides the settings of the fix.
METAMORPHIC = (
    MetamorphicCase(
        name="single count with a quorum",
        base="canonical",
        overrides={"inventory": "cp"},
        expect="PASS",
        why=(
            "the European region has three of the five Raft members and sells all 20 units; the "
            "American region has no quorum and sells nothing during the partition"
        ),
    ),
    MetamorphicCase(
        name="single count in Redis",
        base="canonical",
        overrides={"inventory": "redis"},
        expect="PASS",
        why="a Lua script checks and decrements the stock atomically; a shop that cannot reach Redis sells nothing",
    ),
    MetamorphicCase(
        name="uneven quotas",
        base="canonical",
        overrides={"split": "15+5"},
        expect="PASS",
        why="each unit belongs to exactly one shop, so the shops cannot oversell with any split of the stock",
    ),
    MetamorphicCase(
        name="fewer customers than units in stock",
        overrides={"customers": "8+7"},
        expect="PASS",
        why="a PN-counter cannot enforce a lower bound, but demand is too low for the stock to reach zero",
    ),
    MetamorphicCase(
        name="fewer customers, sales replicated as increments",
        overrides={"customers": "8+7", "tells": "news"},
        expect="FAIL",
        min_violations=1,
        why="increments are not idempotent, so a sale that is retransmitted during the partition is counted again",
    ),
    MetamorphicCase(
        name="uneven demand with quota transfer",
        base="canonical",
        overrides={"customers": "20+4"},
        expect="PASS",
        why="after the partition heals, the American shop transfers its unused quota to the European shop",
    ),
    MetamorphicCase(
        name="uneven demand without quota transfer",
        base="canonical",
        overrides={"customers": "20+4", "rights_transfer": "off"},
        expect="FAIL",
        min_violations=6,
        why="the European shop rejects 10 orders while 6 units remain unsold in the American shop's quota",
    ),
    MetamorphicCase(
        name="reclaiming an unreachable shop's quota",
        base="canonical",
        overrides={"reclaim": "when_silent"},
        expect="FAIL",
        min_violations=15,
        why="each shop reclaims the other's 10-unit quota while the other is still selling, so units are sold twice",
    ),
    MetamorphicCase(
        name="no local stock check",
        overrides={"customers": "25+25", "local_check": "off"},
        expect="FAIL",
        min_violations=30,
        why=(
            "as in the original report, the stock goes below zero in each region, and the merge then adds up both "
            "regions' sales"
        ),
    ),
    MetamorphicCase(
        name="crash with each sale persisted",
        base="canonical",
        overrides={"crash": "europe"},
        expect="PASS",
        why="every sale is on disk, so the shop restarts with the correct remaining quota",
    ),
    MetamorphicCase(
        name="crash before sales are persisted",
        base="canonical",
        overrides={"crash": "europe", "saves": "each_exchange"},
        expect="FAIL",
        min_violations=5,
        why="the shop restarts with its full quota of 10, although it has already sold 5",
    ),
)
