"""The workload and the metamorphic test cases of the gc-false-positive incident.

Workload: 2,700 keys, each written once.

The cases vary the failure detector, and what the store does with a suspected node.
"""

import random
from typing import Any

from cluster.core.ringstore.placement import Placement
from cluster.core.ringstore.ring import MemberStatus, RingEntry, even_tokens
from scenarios.metamorphic import MetamorphicCase

NODE_COUNT = 6
KEY_COUNT = 2_700


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return keys ordered round-robin by owner node, so that a paused node gets equally many writes in every run."""
    tokens = even_tokens([f"n{i}" for i in range(1, NODE_COUNT + 1)])
    placement = Placement(
        {node: RingEntry(1, MemberStatus.NORMAL, "dc1", node, tokens[node]) for node in tokens}, {"": 1}
    )
    first = rng.randrange(1_000_000)
    keys_by_owner: dict[str, list[str]] = {node: [] for node in tokens}
    number = first
    while any(len(keys) < KEY_COUNT // NODE_COUNT for keys in keys_by_owner.values()):
        key = f"k{number}"
        keys_by_owner[placement.of(key).natural[0]].append(key)
        number += 1
    return [{"key": keys_by_owner[node][index]} for index in range(KEY_COUNT // NODE_COUNT) for node in tokens]


# Each case overrides some of the settings that reproduce the bug.
METAMORPHIC = (
    MetamorphicCase(
        name="suspected nodes marked down instead of removed",
        overrides={"on_suspect": "mark_down"},
        expect="PASS",
        why="a node that is marked down keeps its token ranges and rows, so no data moves when it resumes",
    ),
    MetamorphicCase(
        name="accrual detector with a longer pause and automatic removal",
        overrides={"detector": "phi_exponential", "pause_ms": "2500"},
        expect="FAIL",
        min_violations=2,
        why=(
            "an accrual detector adapts to observed heartbeat intervals, "
            "but it still suspects a node after a long pause"
        ),
    ),
    MetamorphicCase(
        name="timeout longer than the pause",
        overrides={"timeout_ms": "2000"},
        expect="PASS",
        why="a paused node is not suspected if the pause is shorter than the failure detection timeout",
    ),
)
