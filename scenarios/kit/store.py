"""The replicated store of a run, as its clients use it: they stamp their writes themselves, and ask again under the same stamp.

Law 1: a write that is not confirmed may be anywhere. The same cell sent once more changes nothing where it is already; a new stamp
would make it newer than what others have written since.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from cluster.backends.ringstore.client import StoreClient
from cluster.core.ringstore.cells import newest_stamp
from cluster.core.ringstore.messages import Read, Reply, RingAsk, Write
from cluster.core.ringstore.placement import Placement
from cluster.core.ringstore.stamps import WALL, Stamps
from cluster.core.types import MS
from scenarios.kit.process import Process

RING_TIMEOUT_US = 500 * MS
_BACKOFF_MIN_S = 0.05
_BACKOFF_MAX_S = 0.2


class Store:
    def __init__(self, process: Process, backend: str, clock: str = WALL, factor: int = 3) -> None:
        self._client = StoreClient(process.backends[backend], process.name)
        self._dice = process.rng
        self._process = process
        self._factors = {"": factor}
        self._placement: Placement | None = None
        self.stamps = Stamps(clock)

    def stamp(self, after: int = 0) -> int:
        """By this process's own clock; greater than `after`."""
        return self.stamps.next(self._process.wall_us(), after)

    async def write(
        self,
        node: str,
        key: str,
        values: Mapping[str, str | None],
        level: str,
        stamp: int,
        timeout_ms: float,
        over: Mapping[str, int] | None = None,
    ) -> Reply:
        """Once, through this coordinator. `over`: column -> stamp of the cell that was read before."""
        write = Write(key, dict(values), level, stamp, dict(over or {}))
        return await self._client.ask(node, write, round(timeout_ms * MS))

    async def read(self, node: str, key: str, level: str, timeout_ms: float) -> Reply:
        reply = await self._client.ask(node, Read(key, level), round(timeout_ms * MS))
        self.stamps.seen(newest_stamp(reply.cells), self._process.wall_us())
        return reply

    @property
    def nodes(self) -> tuple[str, ...]:
        return self._client.nodes

    async def answering(self, timeout_ms: float) -> list[str]:
        """The nodes that serve just now."""
        replies = await asyncio.gather(
            *(self._client.ask(node, RingAsk(), round(timeout_ms * MS)) for node in self.nodes)
        )
        return [node for node, reply in zip(self.nodes, replies, strict=True) if reply.ring]

    async def owner(self, key: str) -> str:
        """The first replica of a key, by the ring as this client knows it: it asks for the ring once, and again after `forget_ring`."""
        while self._placement is None:
            node = self._dice.choice(self._client.nodes)
            reply = await self._client.ask(node, RingAsk(), RING_TIMEOUT_US)
            if reply.ring:
                self._placement = Placement(reply.ring, self._factors)
        return self._placement.of(key).natural[0]

    def forget_ring(self) -> None:
        self._placement = None

    async def back_off(self) -> None:
        """Before asking again."""
        await asyncio.sleep(self._dice.uniform(_BACKOFF_MIN_S, _BACKOFF_MAX_S))
