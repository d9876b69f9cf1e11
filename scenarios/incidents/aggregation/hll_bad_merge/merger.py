"""The merge job of the hll-bad-merge incident: combines the shards' user counts. Runs as the process `merger`.

Each shard estimates its distinct users with a HyperLogLog *sketch*, an array of small counters called *registers*.
Sketches are merged by taking the maximum of each register. That is correct only if they have the same hash seed and the
same *precision*, which determines the number of registers. With two seeds, for example, a user seen by both shards is
counted twice.

Broken variant: the job merges incompatible sketches without a check. Fixed variant: the sketches are compatible, and
the job merges them with Redis PFMERGE.

Process args:
    shards: The workload, with one item per shard. An item's `shard` is the name of the shard's process.

Settings:
    merge: The merge method.
        - "registers": Take the maximum of each register, without any check.
        - "fold": Reduce all sketches to the lowest precision among them, and then merge their registers.
        - "checked": Like "fold", but reject sketches whose hash seeds differ.
        - "pfmerge": Upload the sketches to Redis and merge them there.
    seed: The shards' hash seed, or "redis" if they count directly in Redis. With "redis", `merge` is ignored.
"""

from scenarios.incidents.aggregation.hll_bad_merge.shard import KEY_TTL_MS, redis_key, trace_sketch
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient
from scenarios.kit.sketch.hyperloglog import (
    HyperLogLog,
    Incompatible,
    from_bytes,
    is_dense,
    merge_sketches,
    merge_unchecked,
)
lazy from scenarios.backends.redis.client import RedisClient  # takes about 250 ms to load

# Store a binary string given as hex digits, because this project's Redis client only sends text.
UPLOAD_SCRIPT = f"""
local data = string.gsub(ARGV[1], '%x%x', function(pair) return string.char(tonumber(pair, 16)) end)
return redis.call('SET', KEYS[1], data, 'PX', {KEY_TTL_MS})
"""
# Merge KEYS[2..] into KEYS[1] and return the count and the hex-encoded sketch, or the error message. The destination is
# deleted first because PFMERGE also treats it as a source.
MERGE_SCRIPT = """
redis.call('DEL', KEYS[1])
local done = redis.pcall('PFMERGE', unpack(KEYS))
if done.err then return done.err end
local count, data = redis.call('PFCOUNT', KEYS[1]), redis.call('GET', KEYS[1])
redis.call('DEL', KEYS[1])
return {count, (string.gsub(data, '.', function(byte) return string.format('%02x', string.byte(byte)) end))}
"""


async def main(process: Process) -> None:
    shards = [shard["shard"] for shard in process.args["shards"]]
    # The total, or the reason for rejecting the sketches, is recorded for the oracle before it is shown.
    ledger = Ledger.open(process.ledger_path, process.tasks)
    await process.wait_for_start()
    try:
        if process.setting("seed") == "redis":
            users, sum_of_estimates = await _merge_in_redis(process, shards, []), 0  # per-shard estimates stay in Redis
        else:
            responses = [await RpcClient(process.socket_path(shard)).call_until_answered("give") for shard in shards]
            sketches = [from_bytes(response.body["sketch"]) for response in responses]
            sum_of_estimates = sum(sketch.estimate for sketch in sketches)
            users = await _merge_and_estimate(process, shards, sketches)
    except Incompatible as error:
        await ledger.append("refused", why=str(error), shards=len(shards))
    else:
        await ledger.append("published", users=users, parts=sum_of_estimates, shards=len(shards))


async def _merge_and_estimate(process: Process, shard_names: list[str], sketches: list[HyperLogLog]) -> int:
    """Merge the sketches as the `merge` setting specifies, and return the estimated number of users."""
    if not sketches:
        return 0
    method = process.setting("merge")
    if method == "pfmerge":
        return await _merge_in_redis(process, shard_names, sketches)
    if method == "registers":
        merged = merge_unchecked(sketches)
        for number, sketch in enumerate(sketches, 1):
            trace_sketch(process, f"shard {number}", sketch, len(merged.registers))
    else:
        merged = merge_sketches(sketches, check_seeds=method == "checked")
    trace_sketch(process, "merged", merged)
    return merged.estimate


async def _merge_in_redis(process: Process, shard_names: list[str], sketches: list[HyperLogLog]) -> int:
    """Merge the shards' sketches in Redis, and return the estimated number of users.

    `sketches` are uploaded first. The list is empty if the shards counted directly in Redis. Raise `Incompatible` if
    Redis rejects a sketch.
    """
    redis = RedisClient(process.backends["redis"][0])
    await redis.connect()
    # Every key is deleted by the merge or expires after ten minutes, because the server may be the user's own.
    keys = [redis_key(process, shard) for shard in shard_names]
    for key, sketch in zip(keys, sketches, strict=False):
        await redis.script(UPLOAD_SCRIPT, (key,), sketch.to_bytes().hex())
    response = await redis.script(MERGE_SCRIPT, (redis_key(process, "all"), *keys))
    if isinstance(response, str):
        raise Incompatible(f"Redis: {response}")
    count, sketch_hex = response
    if is_dense(
        sketch_bytes := bytes.fromhex(sketch_hex)
    ):  # small sketches use the sparse encoding and are not displayed
        trace_sketch(process, "merged", from_bytes(sketch_bytes))
    return int(count)
