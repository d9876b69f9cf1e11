"""Detects connections that bypass an injected network partition.

A partition is enforced by proxies between the servers, so it has no effect on a direct connection.

The servers' sockets are sampled, so a short-lived connection can be missed.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, NamedTuple

import psutil

from cluster.core.types import NodeId
from cluster.external.maelstrom.control import ProblemKind
from cluster.external.maelstrom.outbox import Outbox
from cluster.external.router.process_groups import find_members
from cluster.faults.plan import FaultPlan

_INTERVAL_MIN_S: Final = 1.0
# Sampling many processes is slow, so the wait after a sample is at least this many times as long as the sample took.
_IDLE_RATIO: Final = 10


class DirectConnection(NamedTuple):
    """A connection that `caller` opened to the `port` on which `target` itself listens."""

    caller: NodeId
    target: NodeId
    port: int


def find_direct_connections(groups: Mapping[int, NodeId]) -> set[DirectConnection]:
    """Return the connections whose two ends belong to different servers. `groups` maps process groups to servers."""
    listening: set[tuple[NodeId, int]] = set()
    owners: dict[tuple[int, int], NodeId] = {}  # by local and remote port
    for group, processes in find_members(groups).items():
        for process in processes:
            with suppress(psutil.Error):
                for each in process.net_connections("tcp"):
                    if each.status == psutil.CONN_LISTEN:
                        listening.add((groups[group], each.laddr.port))
                    elif each.raddr:
                        owners[each.laddr.port, each.raddr.port] = groups[group]
    return {
        DirectConnection(caller, target, port)
        for (port, caller_port), target in owners.items()
        if (target, port) in listening and (caller := owners.get((caller_port, port), target)) != target
    }


class BypassDetector:
    """Reports a problem the first time that it finds two partitioned servers directly connected to each other.

    `pids` maps each running server to its process group ID. The caller keeps it up to date. `names` has the servers'
    display names.

    Attributes:
        is_busy: Whether a sample is due or in progress.
    """

    def __init__(self, names: Mapping[NodeId, str], pids: Mapping[NodeId, int], outbox: Outbox) -> None:
        self._names = names
        self._pids = pids
        self._outbox = outbox
        self._partitioned: set[frozenset[NodeId]] = set()
        self._unsampled: set[frozenset[NodeId]] = set()  # includes the pairs that have healed since the last sample
        self._reported: set[frozenset[NodeId]] = set()
        self._has_changed = asyncio.Event()
        self.is_busy = False

    def set_plan(self, plan: FaultPlan) -> None:
        self._partitioned = {frozenset((link.source, link.target)) for link in plan.links if link.cut}
        self._unsampled |= self._partitioned
        self.is_busy = True
        self._has_changed.set()

    async def run(self) -> None:
        """Sample the connections when a partition begins, and periodically while it lasts."""
        while True:
            self._has_changed.clear()
            pairs = (self._unsampled | self._partitioned) - self._reported
            self._unsampled = set()
            began_s = time.monotonic()
            if pairs:
                self.is_busy = True
                await self._sample(pairs)
            self.is_busy = self._has_changed.is_set()
            interval_s = max(_INTERVAL_MIN_S, _IDLE_RATIO * (time.monotonic() - began_s))
            with suppress(TimeoutError):
                await asyncio.wait_for(self._has_changed.wait(), interval_s if pairs else None)

    async def _sample(self, pairs: set[frozenset[NodeId]]) -> None:
        groups = {pid: node for node, pid in self._pids.items()}
        for caller, target, port in sorted(await asyncio.to_thread(find_direct_connections, groups)):
            pair = frozenset((caller, target))
            if pair in pairs and pair not in self._reported:
                self._reported.add(pair)
                text = (
                    f"{self._names[caller]} bypasses the partition: it is connected directly to port {port} of "
                    f"{self._names[target]}; list that port in proxied, and make {self._names[target]} advertise "
                    "its {PORT.proxy}"
                )
                self._outbox.report_problem(caller, f"bypass {target}", text, ProblemKind.BYPASS)
