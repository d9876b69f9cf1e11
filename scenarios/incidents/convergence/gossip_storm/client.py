"""A cluster client that routes requests by a cached slot map and follows MOVED redirects.

Runs as the processes `c1` to `c4`.

A node that does not own the requested slot responds with MOVED and the name of the owner in its own map.

This process is the same in the broken and fixed variants.

Invariants:
- A MOVED response corrects the requested slot and triggers a full map refresh from a random node.
- A request is redirected at most `MAX_REDIRECTS` times, because two stale nodes can redirect to each other.

Process args:
    requests: The workload: a list of requests, each with a `slot`. The list is repeated until the run ends.
    nodes: The cluster size.
    every_ms: The interval between requests.
    tell_ms: The interval between trace events with the redirect rate.
"""

import asyncio
from itertools import cycle

from cluster.core.types import NodeId
from scenarios.incidents.convergence.gossip_storm.node import node_names
from scenarios.incidents.convergence.gossip_storm.slotmap import SlotCache
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, Response, RpcClient

MAX_REDIRECTS = 5
_TIMEOUT_MS = 1_000.0
_BACKOFF_S = 0.05


async def main(process: Process) -> None:
    client = Client(process)
    await process.wait_for_start()
    if process.args["requests"]:
        process.tasks.create_task(client.trace_redirect_rate())
        await client.run()


class Client:
    """Sends the workload's requests and tracks how many of them are redirected."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._nodes = node_names(process.args["nodes"])
        self._cache = SlotCache(self._nodes)
        self._rpc_clients = {node: RpcClient(process.socket_path(node)) for node in self._nodes}
        self._request_count = self._redirected_count = 0

    async def run(self) -> None:
        """Send requests until the run ends."""
        requests = self._process.args["requests"]
        first = self._process.rng.randrange(len(requests))
        for request in cycle(requests[first:] + requests[:first]):
            self._process.tasks.create_task(self._request_slot(request["slot"]))
            await asyncio.sleep(self._process.args["every_ms"] / 1_000)

    async def trace_redirect_rate(self) -> None:
        """Trace the percentage of redirected requests in each `tell_ms` interval, forever."""
        while True:
            await asyncio.sleep(self._process.args["tell_ms"] / 1_000)
            percent = 100 * self._redirected_count / self._request_count if self._request_count else 0.0
            self._process.trace("redirects", percent=round(percent), asked=self._request_count)
            self._request_count = self._redirected_count = 0

    async def _request_slot(self, slot: int) -> None:
        """Request a slot, following redirects, and record the outcome in the history."""
        history = self._process.history
        hops = 0
        index = history.invoke("get", {"slot": slot})
        node = self._cache.node_for_slot(slot)
        self._request_count += 1
        while (response := await self._call_node(node, "get", slot=slot)) is None or response.status != OK:
            if hops == MAX_REDIRECTS:
                history.fail(index, "get", {"slot": slot, "hops": hops})
                return
            hops += 1
            if response is None:  # the node may be restarting
                await asyncio.sleep(_BACKOFF_S)
            await self._refresh_slot_map()
            if response is not None:
                self._redirected_count += hops == 1
                self._cache.apply_redirect(slot, response.body["to"])
            node = self._cache.node_for_slot(slot)
        history.ok(index, "get", {"slot": slot, "node": node, "hops": hops})

    async def _refresh_slot_map(self) -> None:
        """Replace the cached map with that of a random node."""
        response = await self._call_node(self._process.rng.choice(self._nodes), "slots")
        if response is not None:
            self._cache.replace(response.body["owners"])

    async def _call_node(self, node: NodeId, method: str, **args: int) -> Response | None:
        """Call a node. Return None if it is unreachable or times out."""
        try:
            return await self._rpc_clients[node].call(method, _TIMEOUT_MS, **args)
        except RequestNotSent, OutcomeUnknown:
            return None
