"""The workload and the metamorphic test cases of the cms-collateral incident.

Workload: 1,500 visitors, 80 partners, 10 abusers.

The cases vary the sketch's collision rate.
"""

import random
from typing import Any

from scenarios.incidents.aggregation.cms_collateral.callers import ABUSER_IP_PREFIX, PARTNER_IP_PREFIX, visitor_ip
from scenarios.metamorphic import MetamorphicCase


def workload(_rng: random.Random) -> list[dict[str, Any]]:
    """Return the clients. The list is not random, because the incident depends on specific hash collisions."""
    partners = [{"ip": f"{PARTNER_IP_PREFIX}{number}", "kind": "partner", "requests": 300} for number in range(1, 81)]
    abusers = [{"ip": f"{ABUSER_IP_PREFIX}{number}", "kind": "abuser", "requests": 400} for number in range(1, 11)]
    visitors = [
        {"ip": visitor_ip(number), "kind": "visitor", "requests": 3 + number * 7 % 18} for number in range(1_500)
    ]
    return [*partners, *abusers, *visitors]


# Each case starts from the settings that reproduce the incident, and overrides some of them.
METAMORPHIC = (
    MetamorphicCase(
        name="more rows only",
        overrides={"sketch": "256x4"},
        expect="FAIL",
        min_violations=10,
        why=(
            "with four rows, a visitor is less likely to share all of its counters with high-traffic clients; this "
            "reduces false rejections but does not eliminate them"
        ),
    ),
    MetamorphicCase(
        name="more rows and conservative update",
        overrides={"sketch": "256x4", "update": "conservative"},
        expect="FAIL",
        min_violations=1,
        why=(
            "conservative update increments only a client's lowest counters, which reduces "
            "overcounting, but some visitors are still rejected"
        ),
    ),
    MetamorphicCase(
        name="exact partner counters only",
        overrides={"allowlist": "exact"},
        expect="FAIL",
        min_violations=10,
        why=(
            "counting partners separately halves the traffic in the sketch, but each counter still averages 83 "
            "requests, close to the limit of 100"
        ),
    ),
    MetamorphicCase(
        name="wider sketch only",
        overrides={"sketch": "2048x4"},
        expect="PASS",
        why=(
            "the wider sketch overcounts by at most 60 requests, which is too little "
            "to push a legitimate client over its limit"
        ),
    ),
    MetamorphicCase(
        name="monitoring only",
        overrides={"overflow_monitor": "on"},
        expect="FAIL",
        min_violations=100,
        why="the alert fires before partner traffic starts, but monitoring does not prevent any rejections",
    ),
)
