"""`QueueMeter`: samples the depth of each queue in the background, and finds whether it grows."""

import asyncio
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from cluster.telemetry.event_types.servers import ServerInfo
from scenarios.drill.servers.own.queue_readers import LoginRejected, read_postgres_depth, read_redis_depth
from scenarios.drill.servers.own.queues import Queue, RedisKey
from scenarios.drill.servers.own.route_meter import WINDOW_S
from scenarios.drill.servers.own.server_file import find_database, list_presets
from scenarios.drill.servers.traffic import Clock, Connection
from scenarios.drill.trainee.routes import QueueState

_INTERVAL_S = 1.0
_REJECTED_INTERVAL_S = 60.0  # each rejected login adds a line to the server's log
_CHANGE_MIN = 2  # one more job is often just on its way to the consumer


class Sample(NamedTuple):
    at_s: float
    depth: int


def measure_growth_per_s(samples: Sequence[Sample]) -> float:
    """Return how fast the depth changes, or 0 if it has no trend.

    A healthy consumer that takes a batch every few seconds lets the depth rise in between. A queue therefore grows only
    if its lowest depth in the last window is above that in the window before.
    """
    last = samples[-1]
    recent = [sample for sample in samples if sample.at_s >= last.at_s - WINDOW_S]
    earlier = [sample.depth for sample in samples if sample.at_s < last.at_s - WINDOW_S]
    depths = [sample.depth for sample in recent]
    if last.depth and last.depth == min(depths) <= max(depths) - _CHANGE_MIN:
        start = max(reversed(recent), key=lambda sample: sample.depth)
    elif earlier and min(depths) - min(earlier) >= _CHANGE_MIN and depths[0] < last.depth == max(depths):
        start = recent[0]
    else:
        return 0.0
    return (last.depth - start.depth) / (last.at_s - start.at_s)


class QueueMeter:
    """A queue has a state from its first sample on, so one that cannot be read at all is never shown."""

    def __init__(self, queues: Sequence[Queue], connection: Connection, clock: Clock) -> None:
        self._queues = queues
        self._connection = connection
        self._clock = clock
        self._states: dict[Queue, QueueState] = {}

    def list_states(self) -> tuple[QueueState, ...]:
        return tuple(self._states[queue] for queue in self._queues if queue in self._states)

    async def run(self) -> None:
        """Sample the queues, until cancelled."""
        file = self._connection.workbench.drill.servers
        servers = {server.node: server for server in self._connection.lab.view.servers}
        async with asyncio.TaskGroup() as tasks:
            for queue in self._queues:
                presets = list_presets(file, "redis" if isinstance(queue.source, RedisKey) else "postgres")
                targets = [preset for preset in presets if preset.group == queue.route.target]
                if len(targets) == 1:  # a route does not say which of several instances has the queue
                    tasks.create_task(self._follow(queue, servers[targets[0].node], find_database(file, targets[0])))

    async def _follow(self, queue: Queue, server: ServerInfo, database: str) -> None:
        samples = deque[Sample]()
        while True:
            interval_s = _INTERVAL_S
            try:
                depth = await self._read_depth(queue, server, database)
            except LoginRejected:
                depth = None
                interval_s = _REJECTED_INTERVAL_S
            if depth is not None:
                samples.append(Sample(self._clock(), depth))
                while samples[0].at_s < samples[-1].at_s - 2 * WINDOW_S:
                    samples.popleft()
                self._states[queue] = QueueState(queue.name, *queue.route, depth, measure_growth_per_s(samples))
            elif queue in self._states:
                self._states[queue] = QueueState(queue.name, *queue.route, depth=None)
            await asyncio.sleep(interval_s)

    async def _read_depth(self, queue: Queue, server: ServerInfo, database: str) -> int | None:
        if self._connection.lab.view.nodes[server.node].process != "up":
            return None  # connections would fill the backlog of a paused server
        port = next(port.port for port in server.ports if port.name == "client")
        if isinstance(queue.source, RedisKey):
            return await asyncio.to_thread(read_redis_depth, port, queue.source)
        if not _accepts_sessions(server):
            return None
        return await asyncio.to_thread(read_postgres_depth, port, database, queue.source)


def _accepts_sessions(server: ServerInfo) -> bool:
    """Return False while PostgreSQL starts or stops. It would log each attempt to connect."""
    try:
        return b"\nready" in Path(server.data_dir, "pg/postmaster.pid").read_bytes()
    except OSError:
        return False
