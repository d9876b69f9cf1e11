"""An analytics shard that counts distinct users in a local HyperLogLog sketch, or in Redis.

Runs as the processes `s1` to `s10`.

A sketch of precision p has 2^p registers. Each user is hashed to one register, which keeps the highest rank seen: the
position of the lowest set bit in the rest of the hash. Clients send the shard their users, and the merge job fetches
its sketch.

Broken variant: each shard has its own hash seed, and two shards use a lower precision. Fixed variant: all shards share
one seed and one precision.

Process args:
    number: The shard number, 1 to 10.
    precision: "14" for all shards, or "mixed", in which the first two shards use 13.
    seed: How users are hashed.
        - "per_shard": Locally, with a different seed on each shard.
        - "common": Locally, with the same seed on all shards.
        - "redis": By Redis (PFADD), which also stores the sketch.
    look_ms: The interval between trace events that describe the sketch.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve
from scenarios.kit.sketch.hyperloglog import HyperLogLog
lazy from scenarios.backends.redis.client import RedisClient  # takes about 250 ms to load

PRECISION = 14
LEGACY_PRECISION = 13
LEGACY_SHARD_COUNT = 2  # with `precision=mixed`, this many shards use `LEGACY_PRECISION`
# The dashboard draws a sketch as one row of a heat map. Each cell shows the mean rank of this many registers, as a
# level from 0 to 9.
REGISTERS_PER_HEAT_CELL = 128
HEAT_LEVELS_PER_RANK = 2.6  # chosen so that ten merged shards reach level 8
KEY_TTL_MS = 600_000
# Add the users in ARGV to the sketch KEYS[1], and renew its TTL.
PFADD_SCRIPT = f"""
redis.call('PFADD', KEYS[1], unpack(ARGV))
return redis.call('PEXPIRE', KEYS[1], {KEY_TTL_MS})
"""


async def main(process: Process) -> None:
    args = process.args
    number = round(args["number"])
    has_old_config = args["precision"] == "mixed" and number <= LEGACY_SHARD_COUNT
    sketch = HyperLogLog(
        LEGACY_PRECISION if has_old_config else PRECISION, number if args["seed"] == "per_shard" else 0
    )
    add_to_redis = await _connect_redis_counter(process) if args["seed"] == "redis" else None
    exported = asyncio.Event()  # once set, the merger traces this sketch instead

    async def add_users(request: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        if add_to_redis is not None:
            await add_to_redis(request["users"])
        else:
            for user in request["users"]:
                sketch.add(user)
        return OK, {"counted": len(request["users"])}

    async def get_sketch(_request: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        exported.set()
        trace_sketch(process, f"shard {number}", sketch)
        return OK, {"sketch": sketch.to_bytes()}

    async def trace_periodically() -> None:
        while add_to_redis is None and not exported.is_set():
            trace_sketch(process, f"shard {number}", sketch)
            await asyncio.sleep(args["look_ms"] / 1_000)

    process.tasks.create_task(trace_periodically())
    await serve(process.socket_path(process.name), {"count": add_users, "give": get_sketch}, process.tasks)
    await process.serve_forever()


async def _connect_redis_counter(process: Process) -> Callable[[list[str]], Awaitable[Any]]:
    """Connect to Redis and return a function that adds users to this shard's sketch there."""
    redis = RedisClient(process.backends["redis"][0])
    await redis.connect()
    return lambda users: redis.script(PFADD_SCRIPT, (redis_key(process, process.name),), *users)


def redis_key(process: Process, name: str) -> str:
    """Return the Redis key of the named sketch."""
    return f"{process.key_prefix}users:{name}"


def trace_sketch(
    process: Process, row_label: str, sketch: HyperLogLog, merged_register_count: int | None = None
) -> None:
    """Emit a trace event from which the dashboard draws a sketch as one row of its heat map.

    `merged_register_count` is how many of the sketch's registers a merge read. The default is all of them.
    """
    ranks = sketch.registers
    levels = [
        min(
            9,
            round(HEAT_LEVELS_PER_RANK * sum(ranks[start : start + REGISTERS_PER_HEAT_CELL]) / REGISTERS_PER_HEAT_CELL),
        )
        for start in range(0, len(ranks), REGISTERS_PER_HEAT_CELL)
    ]
    cells = {
        "levels": "".join(map(str, levels)),
        "used": (len(ranks) if merged_register_count is None else merged_register_count) // REGISTERS_PER_HEAT_CELL,
    }
    process.trace(
        "hll.row", row=row_label, users=sketch.estimate, precision=sketch.precision, seed=sketch.seed, cells=cells
    )
