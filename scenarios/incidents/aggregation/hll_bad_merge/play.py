"""The workload and the metamorphic test cases of the hll-bad-merge incident.

Workload: 60,000 users on ten shards.

The cases vary the seed, precision and merge method.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

USERS_PER_SHARD = 6_000


def workload(_rng: random.Random) -> list[dict[str, Any]]:
    """Return each shard's user range. It is not random, because the incident depends on the resulting estimates."""
    return [
        {"shard": f"s{number}", "first": (number - 1) * USERS_PER_SHARD, "users": USERS_PER_SHARD}
        for number in range(1, 11)
    ]


# Each case starts from the settings that reproduce the incident. With base="canonical", it starts from the settings
# that fix the incident.
METAMORPHIC = (
    MetamorphicCase(
        name="different seeds, no overlap",
        overrides={"precision": "14"},
        expect="PASS",
        why="each user is seen by only one shard and counted once, so different seeds do not affect the total",
    ),
    MetamorphicCase(
        name="different seeds, each user on three shards",
        overrides={"precision": "14", "overlap": "3"},
        expect="FAIL",
        min_violations=1,
        why="each hash seed maps the same user to a different value, so the merge counts each user three times",
    ),
    MetamorphicCase(
        name="different precisions, converted to the lower precision",
        overrides={"seed": "common", "merge": "fold"},
        expect="PASS",
        why=(
            "converting a sketch to a lower precision (folding) gives the same result as using that precision "
            "from the start"
        ),
    ),
    MetamorphicCase(
        name="two errors that cancel out",
        overrides={"overlap": "1.67"},
        expect="PASS",
        why=(
            "the total is correct only by coincidence: the merge drops 40% of the count, but two thirds of the users "
            "are counted twice, which offsets the loss"
        ),
    ),
    MetamorphicCase(
        name="merge that checks the headers",
        overrides={"merge": "checked"},
        expect="PASS",
        why="the merge job rejects incompatible sketches rather than publishing a wrong total",
    ),
    MetamorphicCase(
        name="PFMERGE with different seeds",
        overrides={"precision": "14", "merge": "pfmerge", "overlap": "3"},
        expect="FAIL",
        min_violations=1,
        why="Redis does not store the seed in a sketch, so PFMERGE cannot detect the mismatch",
    ),
    MetamorphicCase(
        name="PFMERGE with different precisions",
        overrides={"merge": "pfmerge"},
        expect="PASS",
        why="Redis rejects a sketch of a different length as an invalid HyperLogLog",
    ),
    MetamorphicCase(
        name="users counted by Redis",
        base="canonical",
        overrides={"seed": "redis", "overlap": "3"},
        expect="PASS",
        why=(
            "PFADD always uses the same seed and precision, so PFMERGE is correct even if several shards see the "
            "same user"
        ),
    ),
)
