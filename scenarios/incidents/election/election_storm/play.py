"""The workload and the metamorphic test cases of the election-storm incident.

Workload: three writers at a steady pace.

The cases vary the Raft timeouts and link latency.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

WRITERS = ("w1", "w2", "w3")
KEY_COUNT = 12
# Enough for 17 s at one operation per 50 ms. A writer that waits for slow responses runs fewer.
OPERATIONS_PER_WRITER = 340
READ_EVERY = 5  # every fifth operation is a read


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return each writer's operations in order. Values contain the writer's name and a sequence number."""
    return [
        _build_operation(writer, number, rng) for writer in WRITERS for number in range(1, OPERATIONS_PER_WRITER + 1)
    ]


def _build_operation(writer: str, number: int, rng: random.Random) -> dict[str, Any]:
    key = f"k{rng.randrange(KEY_COUNT)}"
    if number % READ_EVERY == 0:
        return {"writer": writer, "f": "get", "key": key}
    return {"writer": writer, "f": "put", "key": key, "value": f"{writer}-{number}"}


# Each case starts from the settings that reproduce the incident (the broken variant), and overrides some of them.
METAMORPHIC = (
    MetamorphicCase(
        name="timeouts above the round-trip time, without CheckQuorum",
        overrides={"election_ms": "300", "spread": "wide", "heartbeat": "T/3"},
        expect="PASS",
        why=(
            "each election finishes before the next one starts, and followers "
            "tolerate a delay of two heartbeat intervals"
        ),
    ),
    MetamorphicCase(
        name="longer timeout, wide range, heartbeat just below the timeout",
        overrides={"election_ms": "300", "spread": "wide", "heartbeat": "T*0.9"},
        expect="PASS",
        why=(
            "every AppendEntries request also acts as a heartbeat, so a long heartbeat interval matters only when "
            "no client is writing"
        ),
    ),
    MetamorphicCase(
        name="PreVote with a running leader",
        overrides={"prevote": "on"},
        expect="PASS",
        why="a pre-vote that times out does not increment the term, so the leader does not step down",
    ),
    MetamorphicCase(
        name="PreVote with a leader crash",
        overrides={"prevote": "on", "kill_leader": "on"},
        expect="FAIL",
        min_violations=12,
        why="every pre-vote times out, so no new leader is elected until latency returns to normal 7 s later",
    ),
    MetamorphicCase(
        name="highly variable latency",
        overrides={"flap": "0to50"},
        expect="FAIL",  # no min_v: across twelve runs, the time without a leader varied from 3.5 to 10 s
        why="an election occasionally succeeds while latency is low, but the next late heartbeat triggers another one",
    ),
    MetamorphicCase(
        name="highly variable latency with long timeouts",
        overrides={"flap": "0to50", "election_ms": "300", "spread": "wide", "heartbeat": "T/3"},
        expect="PASS",
        why="the timeout exceeds the slowest round trip, so latency variation does not trigger elections",
    ),
)
