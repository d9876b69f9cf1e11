"""A client that writes every key once, to the node that owns it, at a steady pace.

Law 1: it knows the ring from its start, and asks for it again only when an answer is an error: a node that is silent is not one.
Law 2: of a write without an answer it knows nothing, and says so.

Args: `keys` (the workload), `share` and `of` (which of them are its own), `every_ms`, `patience_ms`.
"""

from __future__ import annotations

import asyncio

from cluster.core.ringstore.levels import ONE
from scenarios.kit.process import Process
from scenarios.kit.store import Store

BACKEND = "db"
COPIES = 2


async def main(process: Process) -> None:
    args = process.args
    writer = Writer(process, Store(process, BACKEND, factor=COPIES))
    await process.go()
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    async with asyncio.TaskGroup() as writing:
        for number, one in enumerate(args["keys"][int(args["share"]) :: int(args["of"])]):
            await asyncio.sleep(max(0.0, began_s + number * args["every_ms"] / 1_000 - loop.time()))
            writing.create_task(writer.put(one["key"]))


class Writer:
    def __init__(self, process: Process, store: Store) -> None:
        self._process = process
        self._store = store
        self._patience_ms: float = process.args["patience_ms"]

    async def put(self, key: str) -> None:
        history = self._process.history
        store = self._store
        owner = await store.owner(key)
        index = history.invoke("put", {"key": key, "node": owner})
        reply = await store.write(owner, key, {"v": key}, ONE, store.stamp(), self._patience_ms)
        if reply.outcome == "ok":
            history.ok(index, "put", {"key": key, "acks": list(reply.nodes)})
            return
        store.forget_ring()
        if reply.outcome == "fail":
            history.fail(index, "put", {"key": key, "error": reply.error})
        else:
            history.info(index, "put", reply.error)
