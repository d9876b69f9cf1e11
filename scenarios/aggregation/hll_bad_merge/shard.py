"""A shard of an analytics platform: it counts the users that it sees in a HyperLogLog of its own, or has Redis count them.

Args: `number` (1 to 10), `precision` (mixed: the first two shards still have 13), `seed` (per_shard, common, or redis: PFADD), `look_ms`
(how often it tells of its sketch).
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from scenarios.kit.calls import OK, serve
from scenarios.kit.process import Process
from scenarios.kit.sketch.hyperloglog import HyperLogLog

PRECISION = 14
OLD_PRECISION = 13
OLD_SHARDS = 2
STRETCH = 128  # registers that are told as one
SHADES_PER_RANK = 2.6  # ten shards merged come to 8 of 9
KEPT_MS = 600_000
COUNT = f"""
redis.call('PFADD', KEYS[1], unpack(ARGV))
return redis.call('PEXPIRE', KEYS[1], {KEPT_MS})
"""


async def main(process: Process) -> None:
    args = process.args
    number = round(args["number"])
    is_old = args["precision"] == "mixed" and number <= OLD_SHARDS
    sketch = HyperLogLog(OLD_PRECISION if is_old else PRECISION, number if args["seed"] == "per_shard" else 0)
    in_redis = await _in_redis(process) if args["seed"] == "redis" else None
    given = asyncio.Event()  # from then on whoever merges tells of it

    async def count(asked: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        if in_redis is not None:
            await in_redis(asked["users"])
        else:
            for user in asked["users"]:
                sketch.add(user)
        return OK, {"counted": len(asked["users"])}

    async def give(_asked: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        given.set()
        tell(process, f"shard {number}", sketch)
        return OK, {"sketch": sketch.to_bytes()}

    async def look() -> None:
        while in_redis is None and not given.is_set():
            tell(process, f"shard {number}", sketch)
            await asyncio.sleep(args["look_ms"] / 1_000)

    process.tasks.create_task(look())
    await serve(process.socket_of(process.name), {"count": count, "give": give}, process.tasks)
    await process.for_ever()


async def _in_redis(process: Process) -> Callable[[list[str]], Awaitable[Any]]:
    from cluster.backends.redis.client import RedisPort  # a quarter of a second that nobody else should pay

    port = RedisPort(process.backends["redis"][0])
    await port.ping()
    return lambda users: port.script(COUNT, (key_of(process, process.name),), *users)


def key_of(process: Process, name: str) -> str:
    """Where a sketch lies in Redis."""
    return f"{process.key_prefix}users:{name}"


def tell(process: Process, row: str, sketch: HyperLogLog, used: int | None = None) -> None:
    """`used`: so many of its registers went into a merge; all, where there was none."""
    ranks = sketch.registers
    levels = [
        min(9, round(SHADES_PER_RANK * sum(ranks[at : at + STRETCH]) / STRETCH)) for at in range(0, len(ranks), STRETCH)
    ]
    cells = {"levels": "".join(map(str, levels)), "used": (len(ranks) if used is None else used) // STRETCH}
    process.trace("hll.row", row=row, users=sketch.estimate, precision=sketch.precision, seed=sketch.seed, cells=cells)
