"""A client that fills the store, and then asks for one key of each range over and over: who can be served just now?

Law 1: it asks only nodes that answer, as drivers do; where none does, nobody is served, and it says so of every range.
Law 2: it goes on until every range has been served for two seconds, and for `at_least_ms` in any case.

Args: `rows` (the workload), `every_ms`, `timeout_ms`, `at_least_ms`, `at_most_ms`.
"""

from __future__ import annotations

import asyncio
from typing import Any

from cluster.core.ringstore.levels import ALL, QUORUM
from scenarios.kit.process import Process
from scenarios.kit.store import Store

BACKEND = "db"
AT_ONCE = 25
SERVED_ROUNDS = 8


async def main(process: Process) -> None:
    prober = Prober(process)
    await process.go()
    await prober.fill()
    process.trace("filled")
    await prober.probe()


class Prober:
    def __init__(self, process: Process) -> None:
        self._process = process
        self._store = Store(process, BACKEND)
        self._rows: list[dict[str, Any]] = process.args["rows"]
        self._timeout_ms: float = process.args["timeout_ms"]
        self._served_rounds = 0

    async def fill(self) -> None:
        """All copies of every row."""
        keys = iter([row["key"] for row in self._rows])

        async def some() -> None:
            for key in keys:
                await self._put(key)

        async with asyncio.TaskGroup() as filling:
            for _ in range(AT_ONCE):
                filling.create_task(some())

    async def _put(self, key: str) -> None:
        """Until all copies are there: on a busy machine a replica may be late, and be taken for dead for a moment."""
        history = self._process.history
        store = self._store
        index = history.invoke("put", {"key": key})
        stamp = store.stamp()
        while True:
            reply = await store.write(
                self._process.rng.choice(store.nodes), key, {"v": key}, ALL, stamp, 10 * self._timeout_ms
            )
            if reply.outcome == "ok":
                history.ok(index, "put", {"key": key})
                return
            await store.back_off()

    async def probe(self) -> None:
        args = self._process.args
        loop = asyncio.get_running_loop()
        began_s = loop.time()
        probed = [row for row in self._rows if row["range"] is not None]
        number = 0
        async with asyncio.TaskGroup() as probing:
            while (past_ms := (loop.time() - began_s) * 1_000) < args["at_most_ms"]:
                if past_ms >= args["at_least_ms"] and self._served_rounds >= SERVED_ROUNDS:
                    return
                probing.create_task(self._round(number, probed))
                number += 1
                await asyncio.sleep(max(0.0, began_s + number * args["every_ms"] / 1_000 - loop.time()))

    async def _round(self, number: int, probed: list[dict[str, Any]]) -> None:
        """Law 1."""
        history = self._process.history
        asked = [history.invoke("probe", {"round": number, "range": row["range"], "key": row["key"]}) for row in probed]
        nodes = await self._store.answering(self._timeout_ms / 2)
        if nodes:
            ranges = enumerate(zip(asked, probed, strict=True))
            served = await asyncio.gather(
                *(self._ask(index, row["key"], nodes[(number + i) % len(nodes)]) for i, (index, row) in ranges)
            )
        else:
            served = [False]
            for index in asked:
                history.fail(index, "probe", {"error": "no node available"})
        self._process.trace("served", ranges=sum(served))
        self._served_rounds = self._served_rounds + 1 if all(served) else 0

    async def _ask(self, index: int, key: str, node: str) -> bool:
        """Read what was there, and write beside it."""
        history = self._process.history
        store = self._store
        reply = await store.read(node, key, QUORUM, self._timeout_ms)
        value = reply.cells["v"].value if "v" in reply.cells else None
        over = {name: cell.stamp for name, cell in reply.cells.items() if name == "probed"}
        if reply.outcome == "ok":
            reply = await store.write(node, key, {"probed": str(index)}, QUORUM, store.stamp(), self._timeout_ms, over)
        if reply.outcome == "ok":
            history.ok(index, "probe", {"key": key, "value": value, "node": node})
        elif reply.outcome == "fail":
            history.fail(index, "probe", {"error": reply.error})
        else:
            history.info(index, "probe", reply.error)
        return reply.outcome == "ok"
