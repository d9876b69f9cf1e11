"""The workload and the metamorphic test cases of the token-bucket-burst incident.

Workload: the user mallory is idle for a minute and then sends 6,000 requests at once, while carol sends steadily.

The cases vary the token bucket.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase


def workload(_rng: random.Random) -> list[dict[str, Any]]:
    """Return each user's number of `requests`, and how many of those form the final `burst`.

    In simulated time, which runs six times faster than real time, mallory sends 50 requests per second for 12 s before
    going idle, and carol sends 30 per second for 84 s.
    """
    return [{"user": "mallory", "requests": 6_600, "burst": 6_000}, {"user": "carol", "requests": 2_520, "burst": 0}]


# Each case modifies the settings that cause the incident. With base="canonical", it modifies those that fix it.
METAMORPHIC = (
    MetamorphicCase(
        name="half the refill rate",
        overrides={"rate": "50"},
        expect="FAIL",
        min_violations=1_000,
        why=(
            "the bucket still accumulates 3000 tokens in an idle minute; the refill rate does not limit the burst size"
        ),
    ),
    MetamorphicCase(
        name="capacity of one token",
        base="canonical",
        overrides={"capacity": "1"},
        expect="FAIL",
        min_violations=500,
        why=(
            "a legitimate user stays well below the rate limit but sends bursts of five requests; the bucket admits "
            "only one request per burst"
        ),
    ),
    MetamorphicCase(
        name="gateway clock jumps forward a minute",
        base="canonical",
        overrides={"clock": "jumps"},
        expect="PASS",
        why="the clock jump refills the bucket, but only up to its capacity",
    ),
    MetamorphicCase(
        name="buckets in Redis, using the Redis clock",
        base="canonical",
        overrides={"store": "redis_lua", "clock_source": "redis"},
        expect="PASS",
        why="the bucket's capacity limits the burst size, whether the bucket is stored in memory or in Redis",
    ),
)
