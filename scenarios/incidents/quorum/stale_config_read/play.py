"""The workload and the metamorphic test cases of the stale-config-read incident.

The workload is 50 services that read the configuration, 20 of which are in the partitioned member's rack.

The cases vary how services read.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

SERVICE_COUNT = 50
SERVICES_IN_PARTITIONED_RACK = 20  # rack 5, which has the member kv5
SERVICES_WITH_MIN_VERSION = 10  # how many of those are deployed with a minimum configuration version of 2


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return the services in startup order.

    In each item, `member` is the number of the store member in the service's rack. `told` is the minimum configuration
    version that the service was deployed with: 2 for half of the services in rack 5, and 0 for all others.
    """
    services = [
        {"member": 5, "told": 2 if number < SERVICES_WITH_MIN_VERSION else 0}
        for number in range(SERVICES_IN_PARTITIONED_RACK)
    ]
    services += [
        {"member": number % 4 + 1, "told": 0} for number in range(SERVICE_COUNT - SERVICES_IN_PARTITIONED_RACK)
    ]
    rng.shuffle(services)
    numbers = rng.sample(range(1_000, 10_000), SERVICE_COUNT)
    return [{"service": f"svc-{number}", **service} for number, service in zip(numbers, services, strict=True)]


# Each case overrides some of the settings with which the incident fails (its broken variant).
METAMORPHIC = (
    MetamorphicCase(
        name="lease reads on the leader",
        overrides={"read": "lease"},
        expect="PASS",
        why="a follower holds no lease, so the read goes to the leader, which has every committed write",
    ),
    MetamorphicCase(
        name="reads with a minimum version",
        overrides={"read": "at_least_told"},
        expect="FAIL",
        min_violations=10,
        why=(
            "requiring a minimum config version protects only the services that know which version to expect; the "
            "others still accept stale data"
        ),
    ),
    MetamorphicCase(
        name="services avoid the partitioned member",
        overrides={"asks": "others"},
        expect="PASS",
        why="no service reads from the partitioned member; this is a workaround, since any member can fall behind",
    ),
)
