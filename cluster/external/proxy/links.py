"""Keeps the proxy's current faults and traffic counters for each link. Does no I/O.

A connection that n1 opens to the port n2.peer uses two links: n1 to n2.peer for its requests, and n2.peer to n1 for the
responses. A fault that names the server n2 applies to the links of all its ports.

An ordinary partition *holds* the bytes of open connections and *stalls* new connections until it heals. A partition
created by the `reject` command resets connections instead, and a `blackhole` also drops their packets.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from functools import reduce

import msgspec

from cluster.commands.roster import Pair
from cluster.commands.targets import without_port
from cluster.core.types import NodeId
from cluster.faults.bandwidth import Throttle
from cluster.faults.plan import LinkFault, compose_links


class LinkCounters(msgspec.Struct):
    """The cumulative traffic on the link from `source` to `target`. Either can be `CLIENT`.

    Attributes:
        reads: The chunks read from the source, which approximate its messages.
        sent_bytes: The bytes read from the source, including those that a fault holds or delays.
        held_bytes: The bytes that a partition held, even if they were delivered later.
        connections: The connections that the source opened to the target.
        dropped_packets: The packets that a blackhole dropped.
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
    dropped_packets: int = 0
    fault_id: int = 0

    @property
    def blocked(self) -> int:
        """The sum of the bytes, connections and packets that partitions blocked."""
        return self.held_bytes + self.stalled_connections + self.rejected_connections + self.dropped_packets

    def add(self, other: LinkCounters) -> None:
        for name in self.__struct_fields__:
            if name not in ("source", "target", "fault_id"):
                setattr(self, name, getattr(self, name) + getattr(other, name))
        self.fault_id = max(self.fault_id, other.fault_id)


class Link:
    """The fault and counters of one directed link, which all connections on the link share."""

    def __init__(self, source: str, target: str, table: LinkTable) -> None:
        self._table = table
        self._partition_ids: set[int] = set()
        self._degradation_ids: set[int] = set()
        self._truncation_ids: set[int] = set()
        self._blocked_since_healthy = 0
        self.counters = LinkCounters(without_port(source), without_port(target))
        self.fault = LinkFault(source, target)
        self.throttle: Throttle | None = None

    def set_faults(self, faults: list[LinkFault]) -> None:
        self.fault = _combine(self.fault.source, self.fault.target, faults)
        partition_ids = {fault.fault_id for fault in faults if fault.cut}
        if not partition_ids:
            self._blocked_since_healthy = 0
        elif self._blocked_since_healthy:
            # The senders may already be stalled, so a further partition takes over the traffic that is being held.
            self._table.blocked_by_fault.update(
                dict.fromkeys(partition_ids - self._partition_ids, self._blocked_since_healthy)
            )
        self._partition_ids = partition_ids
        self._degradation_ids = {fault.fault_id for fault in faults if fault.delay_us or fault.bytes_per_s}
        self._truncation_ids = {fault.fault_id for fault in faults if fault.bytes_max is not None}

    def count_truncation(self) -> None:
        self._table.effective_faults |= self._truncation_ids

    def count_read(self, size_bytes: int) -> None:
        self.counters.reads += 1
        self.counters.sent_bytes += size_bytes
        if self._degradation_ids:
            self._table.effective_faults |= self._degradation_ids
        if self.fault.cut:
            self.count_blocked(held_bytes=size_bytes)

    def count_blocked(
        self, *, held_bytes: int = 0, stalled: int = 0, rejected: int = 0, dropped_packets: int = 0
    ) -> None:
        """Count blocked traffic for every partition that covers this link."""
        self.counters.held_bytes += held_bytes
        self.counters.stalled_connections += stalled
        self.counters.rejected_connections += rejected
        self.counters.dropped_packets += dropped_packets
        self.counters.fault_id = self.fault.fault_id
        blocked = held_bytes + stalled + rejected + dropped_packets
        self._blocked_since_healthy += blocked
        self._table.blocked_by_fault.update(dict.fromkeys(self._partition_ids, blocked))


class LinkTable:
    """The links that have been used, with their current faults.

    Attributes:
        blocked_by_fault: The bytes plus connections that each partition has blocked, by fault ID.
        effective_faults: The IDs of the other faults that have affected any data.
    """

    def __init__(self) -> None:
        self.blocked_by_fault: Counter[int] = Counter()
        self.effective_faults: set[int] = set()
        self._links: dict[Pair, Link] = {}
        self._faults: dict[Pair, list[LinkFault]] = {}
        self._throttles: defaultdict[LinkFault, Throttle] = defaultdict(Throttle)

    def get(self, source: str, target: str) -> Link:
        """Return the link between two endpoints, creating it on first use."""
        pair = (source, target)
        if pair not in self._links:
            self._links[pair] = Link(source, target, self)
            self._update(pair)
        return self._links[pair]

    def has_partition_to(self, port: str) -> bool:
        """Return whether a new connection from any caller to `port` would be stalled or rejected."""
        names = (port, without_port(port))
        return any(
            (fault.cut and fault.target in names) or (fault.reject and fault.source in names)
            for faults in self._faults.values()
            for fault in faults
        )

    def find_fault(self, source: str, target: str) -> LinkFault:
        """Return the combined fault between two endpoints, without creating their link."""
        return _combine(source, target, self._list_faults(source, target))

    def _list_faults(self, source: str, target: str) -> list[LinkFault]:
        """Return the faults between two endpoints, including those that name the server of a port."""
        pairs = dict.fromkeys([(source, target), (without_port(source), without_port(target))])
        return [fault for pair in pairs for fault in self._faults.get(pair, ())]

    def set_faults(self, faults: Iterable[LinkFault]) -> None:
        self._faults = {}
        for fault in faults:
            self._faults.setdefault((fault.source, fault.target), []).append(fault)
        for fault in list(self._throttles):
            if fault not in self._list_faults(fault.source, fault.target):
                del self._throttles[fault]
        for pair in self._links:
            self._update(pair)

    def counters(self) -> tuple[LinkCounters, ...]:
        """Return the counters of each pair of servers or clients, summed over the ports."""
        totals: dict[Pair, LinkCounters] = {}
        for link in self._links.values():
            pair = (link.counters.source, link.counters.target)
            totals.setdefault(pair, LinkCounters(*pair)).add(link.counters)
        return tuple(totals.values())

    def _update(self, pair: Pair) -> None:
        link = self._links[pair]
        faults = self._list_faults(*pair)
        link.set_faults(faults)
        # The throttle belongs to the fault, so that the ports of a throttled server share its bandwidth.
        slowest = next((fault for fault in faults if 0 < fault.bytes_per_s == link.fault.bytes_per_s), None)
        link.throttle = None if slowest is None else self._throttles[slowest]


def _combine(source: str, target: str, faults: Iterable[LinkFault]) -> LinkFault:
    combined = reduce(compose_links, faults, LinkFault(source, target))
    # A byte stream cannot lose, duplicate or reorder data.
    return msgspec.structs.replace(combined, loss=0.0, duplicate=0.0, reorder=0.0)
