"""The admin client: it writes configuration version 1 at the start, and version 2 while one member is partitioned.

Runs as the process `admin`.

This process is the same in the incident's broken and fixed variants.

Process args:
    second_ms: The time from the first write to the second.
    lead_ms: Optional. How long before the second write to report the event that triggers the partition.
"""

import asyncio

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Refused
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process

BACKEND = "kv"
KEY = "config/pool"
_RETRY_S = 0.05


async def main(process: Process) -> None:
    kv = await open_kv(process, BACKEND)
    history = process.history

    async def write_version(version: int) -> None:
        """Write a version, retrying until it is acknowledged. Writing the same value twice is harmless."""
        index = history.invoke("put", {"version": version})
        while True:
            try:
                revision = await kv.put(process.key_prefix + KEY, str(version))
            except Refused, OutcomeUnknown:
                await asyncio.sleep(_RETRY_S)
            else:
                history.ok(index, "put", {"version": version, "revision": revision})
                return

    await process.wait_for_start()
    await write_version(1)
    lead_ms = process.args.get("lead_ms", 0)
    await asyncio.sleep((process.args["second_ms"] - lead_ms) / 1_000)
    process.trace("config.rollout_started")
    await asyncio.sleep(lead_ms / 1_000)
    await write_version(2)
    process.trace("config.updated")
