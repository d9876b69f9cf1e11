"""Keeps the proxy's current faults and traffic counters for each link between servers. Does no I/O.

A connection that n1 opens to n2 uses two links: n1 to n2 for its requests, and n2 to n1 for the responses.

An ordinary partition *holds* the bytes of open connections and *stalls* new connections until it heals. A partition
created by the `reject` command resets or refuses connections instead.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final

import msgspec

from cluster.core.types import NodeId
from cluster.faults.bandwidth import Throttle
from cluster.faults.plan import FaultPlan, LinkFault

# Stands for all processes that are not servers. No fault applies to its links.
CLIENT: Final[NodeId] = "client"

# The links of all active partitions. A link that several partitions cover occurs once for each of them.
Partitions = Iterable[LinkFault]


class LinkCounters(msgspec.Struct):
    """The cumulative traffic on the link from `source` to `target`. Either can be `CLIENT`.

    Attributes:
        reads: The chunks read from the source, which approximate its messages.
        sent_bytes: The bytes read from the source, including those that a fault holds or delays.
        held_bytes: The bytes that a partition held, even if they were delivered later.
        connections: The connections that the source opened to the target.
        fault_id: The ID of the partition that last blocked something, or 0.
    """

    source: NodeId
    target: NodeId
    reads: int = 0
    sent_bytes: int = 0
    held_bytes: int = 0
    connections: int = 0
    open_connections: int = 0
    stalled_connections: int = 0
    rejected_connections: int = 0
    fault_id: int = 0

    @property
    def blocked(self) -> int:
        """The sum of held bytes and of stalled and rejected connections. It shows whether partitions had any effect."""
        return self.held_bytes + self.stalled_connections + self.rejected_connections


class Link:
    """The fault and counters of one directed link, which all connections on the link share."""

    def __init__(self, source: NodeId, target: NodeId, blocked_by_fault: Counter[int]) -> None:
        self._blocked_by_fault = blocked_by_fault
        self._partition_ids: set[int] = set()
        self._blocked_since_healthy = 0
        self.counters = LinkCounters(source, target)
        self.fault = LinkFault(source, target)
        self.throttle: Throttle | None = None

    def set_fault(self, fault: LinkFault, partition_ids: set[int]) -> None:
        if not fault.cut:
            self._blocked_since_healthy = 0
        elif self._blocked_since_healthy:
            # The senders may already be stalled, so a further partition takes over the traffic that is being held.
            self._blocked_by_fault.update(
                dict.fromkeys(partition_ids - self._partition_ids, self._blocked_since_healthy)
            )
        self._partition_ids = partition_ids
        if fault.bytes_per_s != self.fault.bytes_per_s:
            self.throttle = Throttle() if fault.bytes_per_s else None
        self.fault = fault

    def count_blocked(self, *, held_bytes: int = 0, stalled: int = 0, rejected: int = 0) -> None:
        """Count held bytes and stalled or rejected connections, for every partition that covers this link."""
        self.counters.held_bytes += held_bytes
        self.counters.stalled_connections += stalled
        self.counters.rejected_connections += rejected
        self.counters.fault_id = self.fault.fault_id
        blocked = held_bytes + stalled + rejected
        self._blocked_since_healthy += blocked
        self._blocked_by_fault.update(dict.fromkeys(self._partition_ids, blocked))


class LinkTable:
    """The links that have been used, with their faults from the current plan."""

    def __init__(self) -> None:
        self.blocked_by_fault: Counter[int] = Counter()
        self._links: dict[tuple[NodeId, NodeId], Link] = {}
        self._faults: dict[tuple[NodeId, NodeId], LinkFault] = {}
        self._partition_ids: defaultdict[tuple[NodeId, NodeId], set[int]] = defaultdict(set)

    def get(self, source: NodeId, target: NodeId) -> Link:
        """Return a link, creating it on first use."""
        pair = (source, target)
        if pair not in self._links:
            self._links[pair] = Link(source, target, self.blocked_by_fault)
            self._update(pair)
        return self._links[pair]

    def has_partition_to(self, target: NodeId) -> bool:
        """Return whether a new connection from any server to `target` would be stalled or rejected."""
        return any(
            (fault.cut and fault.target == target) or (fault.reject and fault.source == target)
            for fault in self._faults.values()
        )

    def set_plan(self, plan: FaultPlan, partitions: Partitions) -> None:
        self._partition_ids = defaultdict(set)
        for fault in (*plan.links, *partitions):
            if fault.cut:
                self._partition_ids[fault.source, fault.target].add(fault.fault_id)
        # A byte stream cannot lose, duplicate or reorder data.
        self._faults = {
            (fault.source, fault.target): msgspec.structs.replace(fault, loss=0.0, duplicate=0.0, reorder=0.0)
            for fault in plan.links
        }
        for pair in self._links:
            self._update(pair)

    def counters(self) -> tuple[LinkCounters, ...]:
        """Return a copy of every link's counters."""
        return tuple(msgspec.structs.replace(link.counters) for link in self._links.values())

    def _update(self, pair: tuple[NodeId, NodeId]) -> None:
        self._links[pair].set_fault(self._faults.get(pair) or LinkFault(*pair), self._partition_ids[pair])
