"""Compatibility of serialized HyperLogLog sketches with Valkey and Redis."""

from collections.abc import AsyncIterator, Iterator

import pytest

from scenarios.backends.redis.client import RedisClient
from scenarios.incidents.aggregation.hll_bad_merge.merger import MERGE_SCRIPT, UPLOAD_SCRIPT
from scenarios.incidents.aggregation.hll_bad_merge.shard import PFADD_SCRIPT
from scenarios.kit.sketch.hyperloglog import HyperLogLog, from_bytes, merge_sketches
from tests.scenarios.backends import servers

pytestmark = pytest.mark.processes

SHARDS = range(2)
USERS = [f"user {number}" for number in range(12_000)]
SERVERS = {"valkey": lambda folder: servers.embedded("redis", folder), "redis-server": servers.redis_server}


@pytest.fixture(scope="module", params=list(SERVERS))
def url(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with SERVERS[request.param](tmp_path_factory.mktemp("redis")) as url:
        yield url


@pytest.fixture
async def port(url: str) -> AsyncIterator[RedisClient]:
    port = RedisClient(url)
    yield port
    await port.close()


def build_sketch(users: list[str], precision: int = 14, seed: int = 0) -> HyperLogLog:
    result = HyperLogLog(precision, seed)
    for user in users:
        result.add(user)
    return result


async def merge_in_redis(port: RedisClient, *sketches: HyperLogLog) -> str | list[int | str]:
    keys = [f"faultline:{number}" for number in range(len(sketches) + 1)]
    for key, hll in zip(keys[1:], sketches, strict=True):
        await port.script(UPLOAD_SCRIPT, (key,), hll.to_bytes().hex())
    return await port.script(MERGE_SCRIPT, tuple(keys))


@pytest.mark.exhaustive
async def test_redis_counts_and_merges_our_sketches_identically(port: RedisClient) -> None:
    parts = [build_sketch(USERS[:8_000]), build_sketch(USERS[4_000:])]
    count, sketch_hex = await merge_in_redis(port, *parts)
    total = merge_sketches(parts)
    assert from_bytes(bytes.fromhex(sketch_hex)).registers == total.registers
    assert abs(count - total.estimate) <= 1  # floating-point rounding
    assert abs((await merge_in_redis(port, parts[0]))[0] - parts[0].estimate) <= 1


async def test_redis_merges_different_seeds_but_rejects_different_sizes(port: RedisClient) -> None:
    count, _ = await merge_in_redis(port, build_sketch(USERS, seed=1), build_sketch(USERS, seed=2))
    assert count > 1.9 * len(USERS)
    assert "not a valid HyperLogLog" in await merge_in_redis(
        port, build_sketch(USERS), build_sketch(USERS, precision=13)
    )


async def test_sketch_built_by_redis_can_be_decoded(port: RedisClient) -> None:
    for number in SHARDS:
        for at in range(0, 8_000, 500):
            await port.script(
                PFADD_SCRIPT, (f"faultline:own{number}",), *USERS[4_000 * number + at : 4_000 * number + at + 500]
            )
    count, sketch_hex = await port.script(MERGE_SCRIPT, ("faultline:all", "faultline:own0", "faultline:own1"))
    assert abs(count - len(USERS)) < 3 * HyperLogLog(14).error * len(USERS)
    assert abs(from_bytes(bytes.fromhex(sketch_hex)).estimate - count) <= 1


async def test_all_redis_keys_expire(port: RedisClient) -> None:
    await merge_in_redis(port, build_sketch(USERS[:10]), build_sketch(USERS[10:20]))
    await port.script(PFADD_SCRIPT, ("faultline:own",), *USERS[:10])
    keys = await port.keys("faultline:")
    assert {"faultline:1", "faultline:2", "faultline:own"} <= {*keys}
    assert all([await port.ttl_ms(key) > 0 for key in keys])
