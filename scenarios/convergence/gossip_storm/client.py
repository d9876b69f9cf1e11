"""A client of the cluster with a map of its own: it asks the node that it believes to own a slot, and follows whoever knows better.

Law 1: MOVED corrects the slot that was asked for, and says that the map is old: a whole one comes from some node, drawn at random.
Law 2: nobody is followed further than `HOPS_MAX` times: two nodes that are both behind may send one in a circle.

Args: `requests` (the workload: a `slot` each, asked for over and over), `nodes`, `every_ms`, `tell_ms` (how often it says how many of its
requests were sent on).
"""

from __future__ import annotations

import asyncio
from itertools import cycle

from cluster.core.types import NodeId
from scenarios.convergence.gossip_storm.node import node_names
from scenarios.convergence.gossip_storm.slotmap import SlotCache
from scenarios.kit.calls import OK, Answer, Caller, Undecided, Unreached
from scenarios.kit.process import Process

HOPS_MAX = 5
_PATIENCE_MS = 1_000.0
_BACK_OFF_S = 0.05


async def main(process: Process) -> None:
    client = Client(process)
    await process.go()
    if process.args["requests"]:
        process.tasks.create_task(client.tell())
        await client.work()


class Client:
    def __init__(self, process: Process) -> None:
        self._process = process
        self._nodes = node_names(process.args["nodes"])
        self._cache = SlotCache(self._nodes)
        self._callers = {node: Caller(process.socket_of(node)) for node in self._nodes}
        self._asked = self._sent_on = 0

    async def work(self) -> None:
        """For as long as the run lasts."""
        requests = self._process.args["requests"]
        first = self._process.rng.randrange(len(requests))
        for request in cycle(requests[first:] + requests[:first]):
            self._process.tasks.create_task(self._get(request["slot"]))
            await asyncio.sleep(self._process.args["every_ms"] / 1_000)

    async def tell(self) -> None:
        while True:
            await asyncio.sleep(self._process.args["tell_ms"] / 1_000)
            percent = 100 * self._sent_on / self._asked if self._asked else 0.0
            self._process.trace("redirects", percent=round(percent), asked=self._asked)
            self._asked = self._sent_on = 0

    async def _get(self, slot: int) -> None:
        history = self._process.history
        hops = 0
        index = history.invoke("get", {"slot": slot})
        node = self._cache.node_of(slot)
        self._asked += 1
        while (answer := await self._ask(node, "get", slot=slot)) is None or answer.status != OK:
            if hops == HOPS_MAX:
                history.fail(index, "get", {"slot": slot, "hops": hops})
                return
            hops += 1
            if answer is None:  # perhaps it is being restarted
                await asyncio.sleep(_BACK_OFF_S)
            await self._refresh()
            if answer is not None:
                self._sent_on += hops == 1
                self._cache.moved(slot, answer.body["to"])
            node = self._cache.node_of(slot)
        history.ok(index, "get", {"slot": slot, "node": node, "hops": hops})

    async def _refresh(self) -> None:
        """Law 1."""
        answer = await self._ask(self._process.rng.choice(self._nodes), "slots")
        if answer is not None:
            self._cache.replace(answer.body["owners"])

    async def _ask(self, node: NodeId, method: str, **args: int) -> Answer | None:
        """None from a node that is down."""
        try:
            return await self._callers[node].call(method, _PATIENCE_MS, **args)
        except (Unreached, Undecided):
            return None
