"""The workload and the metamorphic test cases of the local-quorum-divergence incident.

Workload: 200 keys, half written in both datacenters.

The cases vary hinted handoff, repair and quorums.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

SHARED_KEYS = 100
KEYS_PER_DATACENTER = 50


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return 100 shared keys and 50 keys for each datacenter, shuffled."""
    keys = [{"key": f"shared-{i}", "dcs": ["eu", "us"]} for i in range(SHARED_KEYS)]
    keys += [{"key": f"{dc}-{i}", "dcs": [dc]} for dc in ("eu", "us") for i in range(KEYS_PER_DATACENTER)]
    rng.shuffle(keys)
    return keys


# Each case starts from the settings that reproduce the incident (the broken variant).
METAMORPHIC = (
    MetamorphicCase(
        name="hint window longer than the partition",
        overrides={"hint_window": "60000"},
        expect="PASS",
        why="hinted handoff stores every missed write and replays it when the partition heals",
    ),
    MetamorphicCase(
        name="inconsistency metric without repair",
        overrides={"inconsistency_metric": "on"},
        expect="FAIL",
        min_violations=180,
        why="the metric reports the divergence but does not repair it",
    ),
    MetamorphicCase(
        name="writes at EACH_QUORUM",
        overrides={"write_level": "EACH_QUORUM"},
        expect="PASS",
        why=(
            "writes that cannot reach both datacenters are rejected: "
            "nothing diverges, but writes are unavailable for 8 s"
        ),
    ),
    MetamorphicCase(
        name="scheduled repair only",
        overrides={"repair": "3000"},
        expect="PASS",
        why="each repair round compares all data on the live replicas, even data that no client reads",
    ),
)
