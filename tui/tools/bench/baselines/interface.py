"""The interface and the workload that all systems in the throughput benchmark share.

Invariants:
- Every system gets the same number of nodes on loopback and the same closed loop: a fixed number of puts in flight
  ("slots") over at most `CONNECTIONS_MAX` connections, with `VALUE_BYTES` values and `KEY_COUNT` possible keys.
- The CPU time of the servers and of the load generator is reported separately, so that a saturated load generator is
  not mistaken for the system's limit.
"""

import random
from collections.abc import Callable, Sequence
from typing import Final, Protocol

import msgspec
import psutil

VALUE_BYTES: Final = 100
KEY_COUNT: Final = 20_000
CONNECTIONS_MAX: Final = 8
# The number of puts that are encoded in advance for each slot. It is small enough to make that practical, but covers
# enough distinct keys that caching does not inflate the result.
REQUESTS_PER_SLOT: Final = 64
WARM_UP_S: Final = 1.0


class LoadResult(msgspec.Struct, frozen=True):
    """The result of one measurement, without its warm-up.

    Attributes:
        succeeded: The number of successful puts.
        latencies_us: The latency of each successful put.
        server_cpu_s: The CPU time of all nodes.
        load_cpu_s: The CPU time of the load generator, or -1 if the load runs inside a node.
    """

    succeeded: int
    failed: int
    elapsed_s: float
    latencies_us: list[int]
    server_cpu_s: float
    load_cpu_s: float


class BenchedSystem(Protocol):
    """A cluster of one of the systems being compared."""

    name: str

    async def start(self, node_count: int) -> None:
        """Start the cluster and wait for a leader. Raise `EnvironmentFailed` if it cannot run on this machine."""
        ...

    async def run_load(self, in_flight: int, duration_s: float) -> LoadResult:
        """Keep `in_flight` puts in flight, warm up, and then measure for `duration_s` seconds."""
        ...

    async def stop(self) -> None:
        """Stop all processes and remove their files."""
        ...


class LoadCounter:
    """Counts completed requests and their latencies while `counting` is set. Clearing `running` stops the load."""

    def __init__(self) -> None:
        self.running = True
        self.counting = False
        self.succeeded = 0
        self.failed = 0
        self.latencies_us: list[int] = []

    def record(self, ok: bool, elapsed_ns: int) -> None:
        if not self.counting:
            return
        if ok:
            self.succeeded += 1
            self.latencies_us.append(elapsed_ns // 1_000)
        else:
            self.failed += 1


def slots_per_connection(in_flight: int) -> list[int]:
    """Divide the requests in flight among the connections, and return the number of slots for each."""
    connections = min(CONNECTIONS_MAX, in_flight)
    return [in_flight // connections + (number < in_flight % connections) for number in range(connections)]


def encode_requests(slot_count: int, encode: Callable[[int, str, str], bytes]) -> list[list[bytes]]:
    """Pre-encode a reproducible list of puts for each slot with `encode(slot, key, value)`."""
    rng = random.Random(slot_count)
    value = "v" * VALUE_BYTES
    return [
        [encode(slot, f"key-{rng.randrange(KEY_COUNT):012}", value) for _ in range(REQUESTS_PER_SLOT)]
        for slot in range(slot_count)
    ]


def total_cpu_s(pids: Sequence[int]) -> float:
    """Return the total user and system CPU seconds of the processes."""
    times = [psutil.Process(pid).cpu_times() for pid in pids]
    return float(sum(each.user + each.system for each in times))
