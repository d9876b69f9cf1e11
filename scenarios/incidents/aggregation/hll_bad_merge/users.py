"""The client that sends the names of one day's users to the shards, which count distinct users.

Runs as the process `users`. The client is the same in the incident's broken and fixed variants.

User names are identical in every run, because they alone determine the sketches' estimates.

Process args:
    shards: The workload. Each item has `shard` (a process name), `users` (how many users the shard owns) and `first`
        (the first of their consecutive numbers).
    shards_max: The number of shards that receive traffic.
    overlap: The average number of shards that see a user. With 1.67, two thirds of the users are seen by two.
    lasts_ms: The time over which the requests are spread.
"""

import asyncio

from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient

BATCH_SIZE = 500  # users per request to a shard


async def main(process: Process) -> None:
    args = process.args
    shards = args["shards"][: round(args["shards_max"])]
    users_by_shard = _users_seen_by_shard(
        [range(shard["first"], shard["first"] + shard["users"]) for shard in shards], args["overlap"]
    )
    names = [shard["shard"] for shard in shards]
    max_users = max(map(len, users_by_shard), default=0)
    batches = [
        (name, users[start : start + BATCH_SIZE])
        for start in range(0, max_users, BATCH_SIZE)
        for name, users in zip(names, users_by_shard, strict=True)
    ]
    callers = {name: RpcClient(process.socket_path(name)) for name in names}
    await process.wait_for_start()
    clock = asyncio.get_running_loop().time
    start_s = clock()
    for number, (shard, users) in enumerate(batches):
        await asyncio.sleep(start_s + number * args["lasts_ms"] / 1_000 / len(batches) - clock())
        index = process.history.invoke("count", {"shard": shard, "users": users})
        response = await callers[shard].call_until_answered("count", users=[user_name(user) for user in users])
        process.history.ok(index, "count", {"shard": shard, **response.body})
    process.trace("users.done")


def _users_seen_by_shard(own_users_by_shard: list[range], overlap: str) -> list[list[int]]:
    """Return the users that each shard sees: its own, plus those that overlap from neighboring shards."""
    users_by_shard = [list(users) for users in own_users_by_shard]
    for number, users in enumerate(own_users_by_shard):
        for step in range(1, {"1": 1, "1.67": 2, "3": 3}[overlap]):
            users_by_shard[(number + step) % len(own_users_by_shard)] += [
                user for user in users if overlap != "1.67" or user % 3
            ]
    return users_by_shard


def user_name(user: int) -> str:
    return f"user-{user:05}"
