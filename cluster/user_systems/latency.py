"""The distributions of `--latency-dist`, for the simulated networks of message nodes and of servers."""

import math

from cluster.core.types import Micros, Rng


def sample_latency(distribution: str, mean_us: Micros, rng: Rng) -> Micros:
    if distribution == "uniform":
        return round(2 * mean_us * rng.random())
    if distribution == "exponential":
        return round(-mean_us * math.log(1 - rng.random()))
    return mean_us
