"""A client that fills the store and then probes one key in each token range to measure availability.

Runs as the process `prober`.

The broken cluster has a single seed, which starts last. In the fixed cluster, each rack has a seed, and seeds start
first. The client is the same for both.

Like a real database driver, the client uses only nodes that respond. If no node responds, it records a failure for
every range. It stops once all ranges have been available for two seconds.

Process args:
    rows: The rows to write. Each has a `key`. Its `range` is a token range's number if the row is probed, else None.
    every_ms: The interval between probe rounds.
    timeout_ms: The request timeout.
    at_least_ms, at_most_ms: The minimum and maximum duration of probing.
"""

import asyncio
from typing import Any

from cluster.core.ringstore.consistency import ALL, QUORUM
from scenarios.kit.process import Process
from scenarios.kit.store import RingStoreClient

BACKEND = "db"
INITIAL_WRITE_CONCURRENCY = 25
HEALTHY_ROUNDS_TO_STOP = 8


async def main(process: Process) -> None:
    prober = Prober(process)
    await process.wait_for_start()
    await prober.write_initial_rows()
    process.trace("filled")
    await prober.probe_until_recovered()


class Prober:
    """Writes the initial rows, then probes the store and records every probe in the history."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._store = RingStoreClient(process, BACKEND)
        self._rows: list[dict[str, Any]] = process.args["rows"]
        self._timeout_ms: float = process.args["timeout_ms"]
        self._healthy_rounds = 0

    async def write_initial_rows(self) -> None:
        """Write every row to all of its replicas."""
        keys = iter([row["key"] for row in self._rows])

        async def write_remaining() -> None:
            for key in keys:
                await self._put(key)

        async with asyncio.TaskGroup() as filling:
            for _ in range(INITIAL_WRITE_CONCURRENCY):
                filling.create_task(write_remaining())

    async def _put(self, key: str) -> None:
        """Retry a write until all replicas have it. On a busy machine, a replica may be marked down briefly."""
        history = self._process.history
        store = self._store
        index = history.invoke("put", {"key": key})
        stamp = store.next_timestamp()
        while True:
            reply = await store.write(
                self._process.rng.choice(store.nodes), key, {"v": key}, ALL, stamp, 10 * self._timeout_ms
            )
            if reply.outcome == "ok":
                history.ok(index, "put", {"key": key})
                return
            await store.back_off()

    async def probe_until_recovered(self) -> None:
        """Start a probe round every `every_ms`, until the store has recovered or `at_most_ms` has passed."""
        args = self._process.args
        loop = asyncio.get_running_loop()
        start_s = loop.time()
        probe_rows = [row for row in self._rows if row["range"] is not None]
        number = 0
        async with asyncio.TaskGroup() as probing:
            while (elapsed_ms := (loop.time() - start_s) * 1_000) < args["at_most_ms"]:
                if elapsed_ms >= args["at_least_ms"] and self._healthy_rounds >= HEALTHY_ROUNDS_TO_STOP:
                    return
                probing.create_task(self._probe_round(number, probe_rows))
                number += 1
                await asyncio.sleep(max(0.0, start_s + number * args["every_ms"] / 1_000 - loop.time()))

    async def _probe_round(self, round_number: int, probe_rows: list[dict[str, Any]]) -> None:
        """Probe every range once, spreading the probes over the nodes that respond."""
        history = self._process.history
        indexes = [
            history.invoke("probe", {"round": round_number, "range": row["range"], "key": row["key"]})
            for row in probe_rows
        ]
        nodes = await self._store.responsive_nodes(self._timeout_ms / 2)
        if nodes:
            ranges = enumerate(zip(indexes, probe_rows, strict=True))
            served = await asyncio.gather(
                *(
                    self._probe_key(index, row["key"], nodes[(round_number + i) % len(nodes)])
                    for i, (index, row) in ranges
                )
            )
        else:
            served = [False]
            for index in indexes:
                history.fail(index, "probe", {"error": "no node available"})
        self._process.trace("served", ranges=sum(served))
        self._healthy_rounds = self._healthy_rounds + 1 if all(served) else 0

    async def _probe_key(self, history_index: int, key: str, node: str) -> bool:
        """Read a row and write another column of it, both at QUORUM. Return whether both succeeded."""
        history = self._process.history
        store = self._store
        reply = await store.read(node, key, QUORUM, self._timeout_ms)
        value = reply.cells["v"].value if "v" in reply.cells else None
        replaced_stamps = {name: cell.stamp for name, cell in reply.cells.items() if name == "probed"}
        if reply.outcome == "ok":
            reply = await store.write(
                node,
                key,
                {"probed": str(history_index)},
                QUORUM,
                store.next_timestamp(),
                self._timeout_ms,
                replaced_stamps,
            )
        if reply.outcome == "ok":
            history.ok(history_index, "probe", {"key": key, "value": value, "node": node})
        elif reply.outcome == "fail":
            history.fail(history_index, "probe", {"error": reply.error})
        else:
            history.info(history_index, "probe", reply.error)
        return reply.outcome == "ok"
