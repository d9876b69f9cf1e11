"""A process that records the Redis keys of an incident run, and then deletes them.

The records go to the process's *ledger*, a JSON lines file that the incident's checker reads after the run. The process
writes one `key` record (`key`, `value`, `left_ms`) per key, followed by a `dumped` record with the count.
`left_ms` is the key's remaining TTL, or -1 if it never expires.

Invariants:
- It queries Redis directly, never the application. Expiry is read with PTTL, not inferred.
- It deletes the keys that it dumped, so an external server is left as it was found.
"""

from scenarios.backends.redis.client import RedisClient
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process

# Returns the value of a string key, or the type name of any other key.
_READ_VALUE_SCRIPT = """
local kind = redis.call('TYPE', KEYS[1]).ok
if kind == 'string' then return redis.call('GET', KEYS[1]) end
return kind
"""


async def main(process: Process) -> None:
    client = RedisClient(process.backends["redis"][0])
    await client.connect()
    ledger = Ledger.open(process.ledger_path, process.tasks)
    await process.wait_for_start()
    keys = await client.keys(process.key_prefix)
    for key in keys:
        left_ms = await client.ttl_ms(key)
        await ledger.append(
            "key",
            key=key.removeprefix(process.key_prefix),
            value=await client.script(_READ_VALUE_SCRIPT, (key,)),
            left_ms=left_ms,
        )
    await ledger.append("dumped", keys=len(keys))
    await client.remove(keys)
    await client.close()
