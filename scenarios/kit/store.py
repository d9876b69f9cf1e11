"""An incident's client for the ring store, faultline's built-in Cassandra-style database.

The *ring* maps keys to the nodes that store them. The client fetches the ring by sending a *ring request* to a node.
Each key has a row of *cells*. A cell is one column's value with the timestamp of its write. The newest timestamp wins.

The client chooses the timestamps. An unacknowledged write may have reached any replica, so retry it with the same
timestamp. A retry with a new timestamp would overwrite what other clients have written since.
"""

import asyncio
from collections.abc import Mapping

from cluster.core.ringstore.cells import newest_stamp
from cluster.core.ringstore.messages import Read, Reply, RingRequest, Write
from cluster.core.ringstore.placement import Placement
from cluster.core.ringstore.timestamps import WALL, TimestampGenerator
from cluster.core.types import MS
from scenarios.backends.ringstore.client import StoreClient
from scenarios.kit.process import Process

RING_TIMEOUT_US = 500 * MS  # the timeout of each ring request in `primary_replica`
_BACKOFF_MIN_S = 0.05
_BACKOFF_MAX_S = 0.2


class RingStoreClient:
    """A client for the ring store backend named `backend`.

    Args:
        clock: The name of the method that generates write timestamps, from `cluster.core.ringstore.timestamps`. The
            default is the wall clock.
        replication_factor: The replication factor that `primary_replica` assumes.
    """

    def __init__(self, process: Process, backend: str, clock: str = WALL, replication_factor: int = 3) -> None:
        self._client = StoreClient(process.backends[backend], process.name)
        self._rng = process.rng
        self._process = process
        self._factors = {"": replication_factor}
        self._placement: Placement | None = None
        self.timestamps = TimestampGenerator(clock)

    def next_timestamp(self, after: int = 0) -> int:
        """Return a write timestamp from this process's clock that is greater than `after`."""
        return self.timestamps.next(self._process.wall_us(), after)

    async def write(
        self,
        node: str,
        key: str,
        values: Mapping[str, str | None],
        level: str,
        stamp: int,
        timeout_ms: float,
        read_timestamps: Mapping[str, int] | None = None,
    ) -> Reply:
        """Send one write through the coordinator `node`, without retrying.

        Errors are not raised: the reply's `outcome` is "ok", "fail" or "unknown".

        Args:
            values: The new value of each column; None deletes the column.
            level: A consistency level from `cluster.core.ringstore.consistency`.
            stamp: The write timestamp, usually from `next_timestamp`.
            read_timestamps: In a read-modify-write, the timestamp of the cell that the caller read, by column.
        """
        write = Write(key, dict(values), level, stamp, dict(read_timestamps or {}))
        return await self._client.request(node, write, round(timeout_ms * MS))

    async def read(self, node: str, key: str, level: str, timeout_ms: float) -> Reply:
        """Read a row through the coordinator `node`, without retrying. Check the reply's `outcome` and `cells`."""
        reply = await self._client.request(node, Read(key, level), round(timeout_ms * MS))
        self.timestamps.observe(newest_stamp(reply.cells), self._process.wall_us())
        return reply

    @property
    def nodes(self) -> tuple[str, ...]:
        return self._client.nodes

    async def responsive_nodes(self, timeout_ms: float) -> list[str]:
        """Return the nodes that respond to a ring request within `timeout_ms`."""
        replies = await asyncio.gather(
            *(self._client.request(node, RingRequest(), round(timeout_ms * MS)) for node in self.nodes)
        )
        return [node for node, reply in zip(self.nodes, replies, strict=True) if reply.ring]

    async def primary_replica(self, key: str) -> str:
        """Return the primary replica of `key` according to the cached ring, retrying until a ring is fetched."""
        while self._placement is None:
            node = self._rng.choice(self._client.nodes)
            reply = await self._client.request(node, RingRequest(), RING_TIMEOUT_US)
            if reply.ring:
                self._placement = Placement(reply.ring, self._factors)
        return self._placement.of(key).natural[0]

    def forget_ring(self) -> None:
        """Discard the cached ring, so that `primary_replica` fetches it again."""
        self._placement = None

    async def back_off(self) -> None:
        """Sleep for a random 50 to 200 ms before a retry."""
        await asyncio.sleep(self._rng.uniform(_BACKOFF_MIN_S, _BACKOFF_MAX_S))
