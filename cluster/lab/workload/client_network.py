"""`ClientNetwork`: the distances and faults between the clients of each zone and the nodes.

Every socket of a lab is local, so the client itself waits for as long as its request and the reply would travel.
"""

import asyncio
from collections.abc import Awaitable, Callable

from cluster.commands.zones import NO_ZONES
from cluster.core.kv.ops import Reply
from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.faults.client_links import ClientLink, ClientRoute
from cluster.telemetry.control import SetClientRoutes


class ClientNetwork:
    """The routes that the supervisor has last sent. Without zones, there are none."""

    def __init__(self, rng: Rng) -> None:
        self.zones = NO_ZONES
        self._routes: dict[str, dict[NodeId, ClientRoute]] = {}
        self._rng = rng

    def update(self, message: SetClientRoutes) -> None:
        self.zones = message.zones
        self._routes = message.routes

    async def carry(
        self, zone: str, node: NodeId, request: Callable[[Micros], Awaitable[Reply]], timeout_us: Micros
    ) -> Reply:
        """Call `request` with a timeout, as if from `zone`. The timeout is extended by the time that distance adds."""
        timeout_us += self.zones.request_allowance_us
        try:
            async with asyncio.timeout(timeout_us / SECOND):
                await self._cross(self._find_route(zone, node).request)
                reply = await request(timeout_us)
                await self._cross(self._find_route(zone, node).reply)
        except TimeoutError:
            return Reply("unknown", error="timeout")  # a real client cannot tell which of the two was lost
        return reply

    def _find_route(self, zone: str, node: NodeId) -> ClientRoute:
        return self._routes[zone].get(node, ClientRoute())

    async def _cross(self, link: ClientLink) -> None:
        delay_us = link.sample_delay_us(self._rng)
        if delay_us is None:
            await asyncio.Event().wait()  # the message is lost, so only the timeout ends the request
        elif delay_us:
            await asyncio.sleep(delay_us / SECOND)
