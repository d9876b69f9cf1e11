"""The operator who changes the configuration: the first version before anything happens, the second while one member is cut off.

Args: `second_ms`, when.
"""

from __future__ import annotations

import asyncio

from cluster.backends.etcd.port import Refused
from cluster.core.errors import Undecided
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process

BACKEND = "kv"
KEY = "config/pool"
_AGAIN_S = 0.05


async def main(process: Process) -> None:
    kv = await open_kv(process, BACKEND)
    history = process.history

    async def change(version: int) -> None:
        """Until it is confirmed: the same value may be written twice."""
        index = history.invoke("put", {"version": version})
        while True:
            try:
                revision = await kv.put(process.key_prefix + KEY, str(version))
            except (Refused, Undecided):
                await asyncio.sleep(_AGAIN_S)
            else:
                history.ok(index, "put", {"version": version, "revision": revision})
                return

    await process.go()
    began_s = asyncio.get_running_loop().time()
    await change(1)
    await asyncio.sleep(max(0.0, began_s + process.args["second_ms"] / 1_000 - asyncio.get_running_loop().time()))
    await change(2)
