"""The connections of a link share its bandwidth limit, take turns, and keep the order of their bytes."""

import random

import pytest

from cluster.core.types import MS, SECOND, Micros
from cluster.faults.bandwidth import SLICE_US, Throttle
from cluster.faults.plan import LinkFault
from cluster.user_systems.proxy.delay_queue import DelayQueue


def throttled_queue(
    throttle: Throttle, data: bytes, now_us: Micros = 0, delay_us: Micros = 0, bytes_per_s: int = 1_000
) -> DelayQueue:
    queue = DelayQueue(random.Random(1), lossy=False)
    queue.set_fault(LinkFault("a", "b", delay_us=delay_us, bytes_per_s=bytes_per_s), throttle)
    queue.put(data, now_us)
    return queue


def drain(queues: list[DelayQueue], timer_lag_us: Micros = 0) -> list[tuple[Micros, bytes]]:
    """Return, for each queue, the time at which it became empty and the bytes that it released."""
    results = [(0, b"")] * len(queues)
    while pending := [(queue.next_due_us, i) for i, queue in enumerate(queues) if queue.next_due_us is not None]:
        due_us, index = min(pending)
        now_us = due_us + timer_lag_us
        results[index] = (now_us, results[index][1] + b"".join(queues[index].take(now_us)))
    return results


@pytest.mark.parametrize("bytes_per_s", [1, 1_000, 50_000])
@pytest.mark.parametrize("timer_lag_us", [0, 5 * MS])
def test_transfer_takes_size_divided_by_rate(bytes_per_s: int, timer_lag_us: Micros) -> None:
    data = random.Random(1).randbytes(3 * bytes_per_s)
    queue = throttled_queue(Throttle(), data, bytes_per_s=bytes_per_s)
    assert drain([queue], timer_lag_us) == [(3 * SECOND + timer_lag_us, data)]


def test_connections_share_the_limit_and_a_small_one_is_not_starved() -> None:
    throttle = Throttle()
    bulk, heartbeat = drain([throttled_queue(throttle, bytes(9_990)), throttled_queue(throttle, bytes(10))])
    assert bulk[0] == 10 * SECOND
    assert heartbeat[0] <= 2 * SLICE_US


def test_idle_link_earns_no_credit_and_latency_adds_to_the_transfer_time() -> None:
    queue = throttled_queue(Throttle(), bytes(1_000), now_us=60 * SECOND, delay_us=SECOND)
    assert drain([queue]) == [(62 * SECOND, bytes(1_000))]
