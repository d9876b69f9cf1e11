"""The input of a run, and further test cases for `faultline meta`."""

from random import Random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

CARTS = 40


def workload(rng: Random) -> list[dict[str, Any]]:
    """Generate the carts. Use only `rng` for random choices, so that a seed always gives the same input."""
    return [
        {"cart": f"cart-{number}", "customer": f"user-{rng.randint(100, 999)}"}
        for number in rng.sample(range(1000, 10000), CARTS)
    ]


# Optional: changes to the broken variant, each with the verdict that the root cause predicts.
METAMORPHIC = (
    MetamorphicCase(
        name="longer timeout",
        overrides={"timeout_ms": "1000"},
        expect="FAIL",
        why="a pause can exceed any timeout",
    ),
    MetamorphicCase(
        name="shorter timeout with idempotency keys",
        overrides={"timeout_ms": "250", "idempotency_keys": "on"},
        expect="PASS",
        why="idempotency keys make any number of retries safe",
    ),
)
