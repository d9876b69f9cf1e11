"""The workload and the metamorphic test cases of the seed-bootstrap incident.

The workload writes 500 rows. One key in each range of the hash ring is read to test whether that range is available.

The cases vary how a starting node finds its peers, and the order in which the nodes start.
"""

import random
from typing import Any

from cluster.core.ringstore.placement import Placement
from cluster.core.ringstore.ring import MemberStatus, RingEntry, even_tokens
from scenarios.metamorphic import MetamorphicCase

NODE_COUNT = 9
TOKENS_PER_NODE = 3  # a token is a position on the hash ring, and ends one range of keys (a token range)
ROW_COUNT = 500


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return the rows to write.

    The first key in each token range is the one that is read to probe the range's availability. In its row, `range` is
    the number of the token range. In all other rows, `range` is None.
    """
    tokens = even_tokens([f"n{i}" for i in range(1, NODE_COUNT + 1)], TOKENS_PER_NODE)
    placement = Placement({node: RingEntry(1, MemberStatus.NORMAL, tokens=tokens[node]) for node in tokens}, {"": 1})
    first = rng.randrange(1_000_000)
    seen = set()
    rows: list[dict[str, Any]] = []
    for number in range(first, first + ROW_COUNT):
        token_range = placement.range_of(f"k{number}")
        rows.append({"key": f"k{number}", "range": None if token_range in seen else token_range})
        seen.add(token_range)
    return rows


# Each case starts from the broken variant.
METAMORPHIC = (
    MetamorphicCase(
        name="a seed in each rack, started last",
        overrides={"seeds": "each_rack"},
        expect="PASS",
        why=(
            "two of the three seed nodes have power, so the cluster forms; "
            "starting the seed nodes last delays recovery by only one second"
        ),
    ),
    MetamorphicCase(
        name="saved peers",
        overrides={"saved_peers": "on"},
        expect="PASS",
        why="a majority of the previously known peers can form the cluster without a seed node",
    ),
    MetamorphicCase(
        name="seed registry",
        overrides={"seeds": "registry"},
        expect="PASS",
        why=(
            "when the old seed node's registry entry expires, the first node to query the registry becomes the "
            "new seed node"
        ),
    ),
    MetamorphicCase(
        name="nodes wait instead of exiting",
        overrides={"on_no_seed": "wait"},
        expect="FAIL",
        min_violations=24,
        why="nodes that wait for a seed node avoid the restart backoff, but the only seed node is still down",
    ),
    MetamorphicCase(
        name="single seed started first",
        overrides={"order": "seeds_first"},
        expect="FAIL",
        min_violations=24,
        why="the startup order does not matter while the only seed node has no power",
    ),
)
