"""The workload and the metamorphic test cases of the rate-limit-bypass incident.

Workload: 4,995 requests from the abusive user mallory, and 400 from the legitimate user carol.

The cases vary the limiter.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase


def workload(_rng: random.Random) -> list[dict[str, Any]]:
    """Return the requests per gateway: 999 from mallory, as in the incident report, and 80 from carol."""
    return [{"gateway": f"gw{number}", "mallory": 999, "carol": 80} for number in range(1, 6)]


# Each case overrides some of the incident's broken settings. With base="canonical", it starts from the fixed settings.
METAMORPHIC = (
    MetamorphicCase(
        name="leased budgets",
        base="canonical",
        overrides={"limiter": "leased"},
        expect="PASS",
        why="each gateway reserves quota from the shared counter before it admits a request",
    ),
    MetamorphicCase(
        name="periodically synchronized counters",
        base="canonical",
        overrides={"limiter": "async_sync"},
        expect="FAIL",
        min_violations=1,
        why="between syncs, a gateway does not know how many requests the others have admitted",
    ),
    MetamorphicCase(
        name="a fifth of the limit per gateway",
        overrides={"limiter": "local_fifth"},
        expect="PASS",
        why=(
            "five gateways with a limit of 200 each admit the intended 1000 requests, provided that each user's "
            "traffic is spread evenly"
        ),
    ),
    MetamorphicCase(
        name="a fifth of the limit per gateway, with sticky sessions",
        overrides={"limiter": "local_fifth", "carol": "pinned"},
        expect="FAIL",
        min_violations=200,
        why=(
            "sticky sessions route all of a user's requests to one gateway, which admits only 200 requests although "
            "the user's limit is 1000"
        ),
    ),
    MetamorphicCase(
        name="burst across a fixed window boundary",
        base="canonical",
        overrides={"timing": "at_the_edge", "period_ms": "6000"},
        expect="FAIL",
        min_violations=100,
        why=(
            "the limit is exceeded because 1000 requests count against the window that is "
            "ending, and another 1000 against the next window"
        ),
    ),
    MetamorphicCase(
        name="burst with a sliding window",
        base="canonical",
        overrides={"timing": "at_the_edge", "period_ms": "6000", "window": "sliding"},
        expect="PASS",
        why="a sliding window has no boundary at which the count resets",
    ),
    MetamorphicCase(
        name="crash between INCR and EXPIRE",
        base="canonical",
        overrides={"crash": "after_incr", "carol": "pinned", "atomic_expire": "incr_then_expire"},
        expect="FAIL",
        min_violations=1,
        why="the counter has no TTL and never resets, so the user is eventually locked out",
    ),
    MetamorphicCase(
        name="crash with INCR and EXPIRE in one script",
        base="canonical",
        overrides={"crash": "after_incr", "carol": "pinned"},
        expect="PASS",
        why="the script runs INCR and EXPIRE atomically, so a crash cannot separate them",
    ),
    MetamorphicCase(
        name="Redis unreachable, fail open",
        base="canonical",
        overrides={"redis_link": "cut", "fail_mode": "open"},
        expect="FAIL",
        min_violations=100,
        why="gateway gw3 enforces no limit while it cannot reach Redis",
    ),
    MetamorphicCase(
        name="Redis unreachable, fail closed",
        base="canonical",
        overrides={"redis_link": "cut"},
        expect="FAIL",
        min_violations=10,
        why="the limit is enforced, but gateway gw3 also rejects requests from a legitimate user",
    ),
    MetamorphicCase(
        name="Redis unreachable, large lease",
        base="canonical",
        overrides={"redis_link": "cut", "limiter": "leased", "lease": "200"},
        expect="PASS",
        why="gateway gw3 has already reserved enough quota to serve the legitimate user until Redis is reachable again",
    ),
)
