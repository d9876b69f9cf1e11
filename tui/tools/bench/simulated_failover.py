"""Measures leader failover time in the simulator, for the election timeout ranges of `bench failover`.

The simulator runs the same Raft core as real nodes, with a one-way network latency of 0.2 to 0.3 ms and a disk latency
of 0.1 ms. The seed determines where between two heartbeats the leader fails.
"""

import random
from typing import Final

from cluster.core.types import MS, SECOND, Micros
from cluster.sim.setup import Setup
from cluster.sim.world import World

# Election timeout ranges in ms, from figure 16 of the Raft paper.
TIMEOUT_RANGES_MS: Final = ((150, 150), (150, 155), (150, 200), (150, 300), (12, 24))
WARM_UP_US: Final[Micros] = 2 * SECOND  # the time that the cluster runs before the leader can fail
# With a fixed election timeout, split votes can repeat indefinitely.
FAILOVER_MAX_US: Final[Micros] = 30 * SECOND
STEPS_MAX: Final = 5_000_000


def simulate_failover_us(fault_type: str, timeout_range_ms: tuple[int, int], seed: int, node_count: int) -> Micros:
    """Return the time from the leader's failure to the next leader, at most `FAILOVER_MAX_US`.

    `fault_type` is "crash" or "pause". `timeout_range_ms` is the minimum and the maximum election timeout.
    """
    least, most = (bound * MS for bound in timeout_range_ms)
    at_us = WARM_UP_US + random.Random(seed).randrange(least)
    schedule = (f"at {at_us / SECOND:.6f} {fault_type} leader for 60s",)
    world = World(
        Setup(
            seed=seed,
            nodes=node_count,
            fault_kinds=(),
            schedule=schedule,
            uniform_environment=True,
            clients=1,
            think_us=20 * MS,
            election_us=(least, most),
        )
    )
    world.begin()
    for _ in range(STEPS_MAX):
        if any(world.schedule_run.was_applied):
            break
        world.run(1)  # a larger batch of steps could run past the next election
    assert world.leader() is None, "the previous leader is crashed or paused"
    for _ in range(STEPS_MAX):
        world.run(1)
        if world.leader() is not None or world.now - at_us > FAILOVER_MAX_US:
            break
    return min(world.now - at_us, FAILOVER_MAX_US)
