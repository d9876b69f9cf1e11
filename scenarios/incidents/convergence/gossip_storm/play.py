"""The workload and the metamorphic test cases of the gossip-storm incident.

Workload: requests for random slots.

The cases vary the gossip payload, fanout and interval.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

SLOT_COUNT = 1_000
REQUEST_COUNT = 500


def workload(rng: random.Random) -> list[dict[str, Any]]:
    return [{"slot": slot} for slot in rng.sample(range(SLOT_COUNT), REQUEST_COUNT)]


# By default, a case applies its `overrides` to the settings that reproduce the incident. With base="canonical", it
# applies them to the settings that fix the incident.
METAMORPHIC = (
    MetamorphicCase(
        name="full map in every message",
        overrides={"payload": "50"},
        expect="PASS",
        why="a fanout of 2 is enough when every message carries the full slot map",
    ),
    MetamorphicCase(
        name="five entries per message",
        overrides={"payload": "5"},
        expect="FAIL",
        min_violations=1,
        why="the share of messages that carry a given update rises from 4% to 10%, but convergence is still too slow",
    ),
    MetamorphicCase(
        name="fanout of 6",
        overrides={"fanout": "6"},
        expect="FAIL",
        min_violations=1,
        why=(
            "nodes send three times as many messages, but the share of messages "
            "that carry a given update is still only 4%"
        ),
    ),
    MetamorphicCase(
        name="fanout boost during slot moves",
        overrides={"boost": "on"},
        expect="FAIL",
        min_violations=1,
        why="a higher fanout has little effect, because receivers already have most of the entries that are sent",
    ),
    MetamorphicCase(
        name="half the gossip interval",
        overrides={"interval_ms": "50"},
        expect="FAIL",
        min_violations=2,
        why="gossiping twice as often halves the convergence time, which is still too long",
    ),
    MetamorphicCase(
        name="push-pull with random entries",
        overrides={"pull": "on"},
        expect="FAIL",
        min_violations=2,
        why="gossip responses have little effect, because they also carry only two random entries",
    ),
    MetamorphicCase(
        name="convergence monitoring only",
        overrides={"sli": "on"},
        expect="FAIL",
        min_violations=6,
        why="the metric reveals slow convergence but does not fix it",
    ),
    MetamorphicCase(
        name="deltas with a fanout of 1",
        base="canonical",
        overrides={"fanout": "1", "boost": "off"},
        expect="PASS",
        why="a fanout of 1 is enough when messages carry the entries that the receiver lacks",
    ),
)
