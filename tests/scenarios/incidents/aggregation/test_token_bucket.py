"""Token buckets in memory (property-based) and in a real Redis server, and the fraud service's queue."""

import hypothesis
import hypothesis.strategies as st
import pytest

from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.aggregation.token_bucket_burst.bucket import Bucket, BucketConfig, TokenBuckets
from scenarios.incidents.aggregation.token_bucket_burst.fraud import FraudCheckQueue
from scenarios.incidents.aggregation.token_bucket_burst.redis_bucket import RedisBuckets

CONFIG = BucketConfig(capacity=5.0, ms_per_token=10.0)
TIMES = st.lists(st.integers(0, 400), max_size=80).map(sorted)


async def test_idle_time_refills_up_to_capacity() -> None:
    buckets = TokenBuckets(lambda: CONFIG)
    assert not await buckets.admit("ann", 0.0)  # a new bucket is empty
    assert await buckets.token_count("ann", 49.0) == pytest.approx(4.9)
    assert [await buckets.admit("ann", 6_000.0) for _ in range(7)] == [True] * 5 + [False] * 2
    assert await buckets.admit("ann", 6_010.0)
    assert await buckets.token_count("bob", 6_010.0) == 0


@hypothesis.given(TIMES)
async def test_admissions_never_exceed_capacity_plus_refill(times: list[int]) -> None:
    buckets = TokenBuckets(lambda: CONFIG)
    admitted = [at for at in times if await buckets.admit("ann", float(at))]
    for first, begin in enumerate(admitted):
        for last, end in enumerate(admitted[first:], first):
            assert last + 1 - first <= CONFIG.capacity + (end - begin) / CONFIG.ms_per_token + 1e-6


@hypothesis.given(st.lists(st.integers(-500, 500), max_size=30))
def test_backward_clock_does_not_change_the_level(times: list[int]) -> None:
    bucket = Bucket(2.0, 0.0)
    for at in times:
        after = bucket.refilled(CONFIG, float(at))
        assert bucket.tokens <= after.tokens <= CONFIG.capacity
        assert after.tokens == bucket.tokens or at > bucket.updated_ms
        bucket = after


async def test_reduced_capacity_applies_immediately() -> None:
    config = [BucketConfig(100.0, 10.0)]
    buckets = TokenBuckets(lambda: config[0])
    await buckets.admit("ann", 0.0)
    assert await buckets.token_count("ann", 2_000.0) == 100
    config[0] = CONFIG
    assert await buckets.token_count("ann", 2_000.0) == 5


@pytest.mark.processes
async def test_redis_buckets_match_in_memory_buckets(port: RedisClient) -> None:
    in_memory, in_redis = TokenBuckets(lambda: CONFIG), RedisBuckets(port, "run:", lambda: CONFIG, lambda: False)
    for at in (0.0, 4.0, 10.5, 11.0, 30.0, 29.0, 31.0, 31.0, 31.0, 90.0, *[100.0] * 6, 104.0, 110.25):
        assert await in_redis.admit("ann", at) is await in_memory.admit("ann", at), at
        assert await in_redis.token_count("ann", at) == pytest.approx(await in_memory.token_count("ann", at)), at
    assert 0 < await port.ttl_ms("run:tb:ann") <= 60_050


@pytest.mark.processes
async def test_redis_clock_ignores_the_callers_timestamp(port: RedisClient) -> None:
    buckets = RedisBuckets(port, "run:", lambda: BucketConfig(5.0, 3_600_000.0), lambda: True)
    assert [await buckets.admit("ann", at) for at in (0.0, 1e12, 1e15)] == [False] * 3


def test_checks_run_sequentially_and_full_queue_drops() -> None:
    checks = FraudCheckQueue(capacity=3, check_duration_s=1.0, now_s=0.0)
    assert [checks.enqueue(f"r{number}", 10.0) for number in range(4)] == [True, True, True, False]
    assert [checks.length(at) for at in (10.9, 11.0, 12.5, 13.0, 99.0)] == [3, 2, 1, 0, 0]
    assert checks.enqueue("r5", 99.5)
    assert [checks.length(at) for at in (100.4, 100.5)] == [1, 0]
