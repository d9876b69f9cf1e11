"""A client of the Cassandra-style store that writes each key once, directly to the key's owner, at a steady pace.

Runs as the processes `w1` and `w2`.

The client is the same in the incident's broken and fixed variants. In the broken variant, the cluster removes a node
after a timeout. In the fixed variant, the cluster uses a phi accrual detector and only marks the node down.

Invariants:
- The client caches the ring (the map of keys to nodes), and refreshes it only after an unsuccessful write. Writes
  therefore keep going to a paused node.
- A write without a response is recorded with an unknown outcome.

Process args:
    keys: The keys of all writers together.
    share: This writer's index, from 0. With two writers, writer 0 writes the keys at positions 0, 2, 4 and so on.
    of: The number of writers.
    every_ms: The interval between writes.
    patience_ms: The write timeout.
"""

import asyncio

from cluster.core.ringstore.consistency import ONE
from scenarios.kit.process import Process
from scenarios.kit.store import RingStoreClient

BACKEND = "db"
REPLICATION_FACTOR = 2


async def main(process: Process) -> None:
    args = process.args
    writer = Writer(process, RingStoreClient(process, BACKEND, replication_factor=REPLICATION_FACTOR))
    await process.wait_for_start()
    loop = asyncio.get_running_loop()
    start_s = loop.time()
    async with asyncio.TaskGroup() as writing:
        for number, item in enumerate(args["keys"][int(args["share"]) :: int(args["of"])]):
            await asyncio.sleep(max(0.0, start_s + number * args["every_ms"] / 1_000 - loop.time()))
            writing.create_task(writer.put(item["key"]))


class Writer:
    """Writes keys to the store and records each outcome in the history."""

    def __init__(self, process: Process, store: RingStoreClient) -> None:
        self._process = process
        self._store = store
        self._timeout_ms: float = process.args["patience_ms"]

    async def put(self, key: str) -> None:
        history = self._process.history
        store = self._store
        owner = await store.primary_replica(key)
        index = history.invoke("put", {"key": key, "node": owner})
        reply = await store.write(owner, key, {"v": key}, ONE, store.next_timestamp(), self._timeout_ms)
        if reply.outcome == "ok":
            history.ok(index, "put", {"key": key, "acks": list(reply.nodes)})
            return
        store.forget_ring()
        if reply.outcome == "fail":
            history.fail(index, "put", {"key": key, "error": reply.error})
        else:
            history.info(index, "put", reply.error)
