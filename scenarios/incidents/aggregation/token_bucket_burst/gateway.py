"""A payment API gateway that rate-limits each user with a token bucket.

Runs as the process `gateway`.

Each admitted request takes one token from its user's bucket, which refills at a fixed rate up to its capacity. Broken
variant: the capacity is 6,000, a full minute of tokens. Fixed variant: the capacity is 200.

Process args:
    service: The process to which admitted requests are forwarded.
    second_ms: The length of one simulated second. The run is six times faster than the incident that it reproduces.
    rate: The tokens added per simulated second.
    user: The user whose token count is traced.
    look_ms: The interval between those trace events.

Settings:
    capacity: The maximum number of tokens in a bucket.
    store: Where the buckets are kept: in this process ("local") or in Redis ("redis_lua").
    clock_source: The clock that drives refills: the gateway's ("node"), the request's timestamp ("client"), or the
        Redis server's ("redis"). With `store=local`, "redis" behaves like "node".
"""

import asyncio
from collections.abc import Callable
from typing import Any

from scenarios.incidents.aggregation.token_bucket_burst.bucket import BucketConfig, TokenBuckets
from scenarios.incidents.aggregation.token_bucket_burst.redis_bucket import RedisBuckets
from scenarios.kit import gateway
from scenarios.kit.process import Process
lazy from scenarios.backends.redis.client import RedisClient  # takes about 250 ms to load


async def main(process: Process) -> None:
    args = process.args

    def bucket_config() -> BucketConfig:
        return BucketConfig(float(process.setting("capacity")), args["second_ms"] / float(args["rate"]))

    buckets = await _open_buckets(process, bucket_config)

    def refill_time_ms(request: dict[str, Any]) -> float:
        """Return the refill time in ms: the request's timestamp or the gateway's wall clock."""
        return float(request["at_ms"]) if process.setting("clock_source") == "client" else process.wall_us() / 1_000

    async def trace_level() -> None:
        while True:
            level = await buckets.token_count(args["user"], process.wall_us() / 1_000)
            process.trace("bucket.level", user=args["user"], tokens=int(level), capacity=bucket_config().capacity)
            await asyncio.sleep(args["look_ms"] / 1_000)

    process.tasks.create_task(trace_level())
    await gateway.run(process, lambda: buckets, refill_time_ms)


async def _open_buckets(process: Process, bucket_config: Callable[[], BucketConfig]) -> TokenBuckets | RedisBuckets:
    """Return the buckets that the `store` setting selects: in memory or in Redis."""
    if process.setting("store") == "local":
        return TokenBuckets(bucket_config)
    redis = RedisClient(process.backends["redis"][0])
    await redis.connect()
    return RedisBuckets(redis, process.key_prefix, bucket_config, lambda: process.setting("clock_source") == "redis")
