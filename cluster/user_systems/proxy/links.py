"""Keeps the proxy's current faults and traffic counters for each link. Does no I/O.

A connection that n1 opens to the port n2.peer uses two links: n1 to n2.peer for its requests, and n2.peer to n1 for the
responses. A fault that names the server n2 applies to the links of all its ports.

An ordinary partition *holds* the bytes of open connections and *stalls* new connections until it heals. A partition
created by the `reject` command resets connections instead, and a `blackhole` also drops their packets.

A *selective* fault applies to one connection or to a percentage. It selects a connection only when it would first
affect that connection's data, so that an idle connection in a pool cannot use it up.
"""

import random
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator
from functools import reduce
from itertools import chain, count, repeat

import msgspec

from cluster.commands.roster import Pair
from cluster.commands.targets import CLIENT, is_port, without_port
from cluster.core.types import Micros, NodeId, Rng
from cluster.faults.bandwidth import Throttle
from cluster.faults.plan import CHANCE_FIELDS, LinkFault, compose_links, decide, decide_stream


class LinkCounters(msgspec.Struct):
    """The cumulative traffic on the link from `source` to `target`. Either can be `CLIENT`.

    Attributes:
        reads: The chunks read from the source, which approximate its messages.
        sent_bytes: The bytes read from the source, including those that a fault holds or delays.
        held_bytes: The bytes that a partition held, even if they were delivered later.
        connections: The connections that the source opened to the target.
        dropped_packets: The packets that a blackhole dropped, and the datagrams that any partition dropped.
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
    """The fault and counters of one directed link, which all connections on the link share.

    Attributes:
        fault: The combination of the faults that apply to a TCP connection.
        truncations: All `truncate` faults, selective or not.
        selective_faults: The other selective faults.
    """

    def __init__(self, source: str, target: str, table: LinkTable) -> None:
        self._table = table
        self._partition_ids: set[int] = set()
        self._degradation_ids: set[int] = set()
        self._blocked_since_healthy = 0
        self._faults: list[LinkFault] = []
        self._datagram_fault: LinkFault | None = None
        self.counters = LinkCounters(without_port(source), without_port(target))
        self.fault = LinkFault(source, target)
        self.throttle: Throttle | None = None
        self.truncations: list[LinkFault] = []
        self.selective_faults: list[LinkFault] = []

    @property
    def has_faults(self) -> bool:
        return bool(self._faults)

    def set_faults(self, faults: list[LinkFault]) -> None:
        self._faults = faults
        self._datagram_fault = reduce(compose_links, faults) if faults else None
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

    def count_read(self, size_bytes: int) -> None:
        self._count_traffic(size_bytes)
        if self.fault.cut:
            self.count_blocked(held_bytes=size_bytes)

    def decide_datagram(self, size_bytes: int, rng: Rng, now_us: Micros) -> list[Micros]:
        """Count a datagram, and return the delay of each copy to deliver."""
        return self.throttle_datagram(self.copy_datagram(size_bytes, rng), size_bytes, now_us)

    def copy_datagram(self, size_bytes: int, rng: Rng) -> list[Micros]:
        """Count a datagram, and apply every fault but the throttle."""
        self._count_traffic(size_bytes)
        if self.fault.cut:
            self.count_blocked(dropped_packets=1)
        decision = decide(self._datagram_fault, size_bytes, rng)
        self.count_effects(decision.effects)
        return list(decision.delays_us)

    def throttle_datagram(self, delays_us: list[Micros], size_bytes: int, now_us: Micros) -> list[Micros]:
        if self.throttle is None or not delays_us:
            return delays_us
        queued_us = self.throttle.admit(size_bytes, self.fault.bytes_per_s, now_us)
        return [] if queued_us is None else [queued_us + delay_us for delay_us in delays_us]

    def delay_segment(self, size_bytes: int, rng: Rng) -> Micros:
        """Return the delay that latency and message rules add to a segment of a simulated connection."""
        if not self._faults or self.fault.cut:  # a partition holds the segment instead
            return 0
        decision = decide_stream(self.fault, size_bytes, rng)
        self.count_effects(decision.effects)
        return decision.delays_us[0]

    def count_effects(self, verbs: Iterable[str]) -> None:
        for verb in verbs:
            field = CHANCE_FIELDS[verb]
            self._table.effective_faults.update(fault.fault_id for fault in self._faults if getattr(fault, field))

    def decide_loss(self, rng: Rng) -> bool:
        """Return whether `loss` drops a packet of a simulated connection."""
        dropping = [fault.fault_id for fault in self._faults if fault.loss and rng.random() < fault.loss]
        self._table.effective_faults.update(dropping)
        return bool(dropping)

    def _count_traffic(self, size_bytes: int) -> None:
        self.counters.reads += 1
        self.counters.sent_bytes += size_bytes
        if self._degradation_ids:
            self._table.effective_faults |= self._degradation_ids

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

    def __init__(self, seed: int) -> None:
        self._seed = seed
        self._selections: dict[int, Iterator[bool]] = {}  # by fault ID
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
            self._update(self._links[pair])
        return self._links[pair]

    def get_both(self, caller: str, endpoint: str) -> tuple[Link, Link]:
        """Return the link from `caller` to `endpoint`, and the link back."""
        return self.get(caller, endpoint), self.get(endpoint, caller)

    def select_connection(self, fault: LinkFault) -> bool:
        """Decide whether a fault applies to one more connection."""
        return next(self._selections[fault.fault_id]) if fault.is_selective else True

    def include_selected(self, link: Link, fault_ids: Container[int]) -> Link:
        """Return `link` for a connection that these faults have selected. It is valid until the faults change."""
        if not any(fault.fault_id in fault_ids for fault in link.selective_faults):
            return link
        private = Link(link.fault.source, link.fault.target, self)
        private.counters = link.counters
        self._update(private, fault_ids)
        return private

    def is_cut(self, source: str, target: str) -> bool:
        return self.find_fault(source, target).cut

    def blocks_any_server(self, port: str) -> bool:
        """Return whether a partition blocks the new connections of any server to `port`."""
        return any(
            fault.cut and not fault.is_selective
            for (source, target), faults in self._faults.items()
            if source != CLIENT and target in (port, without_port(port))
            for fault in faults
        )

    def list_refuse_ids(self) -> set[int]:
        """Return the IDs of the active `refuse` faults."""
        return {fault.fault_id for faults in self._faults.values() for fault in faults if fault.refuse}

    def find_fault(self, source: str, target: str) -> LinkFault:
        """Return the combined fault of every connection between two endpoints, without creating their link."""
        return _combine(source, target, (each for each in self._list_faults(source, target) if not each.is_selective))

    def _list_faults(self, source: str, target: str) -> list[LinkFault]:
        """Return the faults between two endpoints, including those that name the server of a port."""
        pairs = dict.fromkeys([(source, target), (without_port(source), without_port(target))])
        faults = (fault for pair in pairs for fault in self._faults.get(pair, ()))
        # A server whose ports are closed still receives responses on the connections that it opens.
        return [fault for fault in faults if is_port(target) or not fault.refuse]

    def set_faults(self, faults: Iterable[LinkFault]) -> None:
        self._faults = {}
        previous = self._selections
        self._selections = {}
        for fault in faults:
            self._faults.setdefault((fault.source, fault.target), []).append(fault)
            if fault.is_selective:
                self._selections[fault.fault_id] = previous.get(fault.fault_id) or self._create_selections(fault)
        for fault in list(self._throttles):
            if fault not in self._list_faults(fault.source, fault.target):
                del self._throttles[fault]
        for link in self._links.values():
            self._update(link)

    def _create_selections(self, fault: LinkFault) -> Iterator[bool]:
        if fault.once:
            return chain([True], repeat(False))
        # Each fault has its own stream, so that jitter and other faults do not change which connections it selects.
        rng = random.Random(f"{self._seed} {fault.fault_id}")
        return (rng.random() < fault.connection_chance for _ in count())

    def counters(self) -> tuple[LinkCounters, ...]:
        """Return the counters of each pair of servers or clients, summed over the ports."""
        totals: dict[Pair, LinkCounters] = {}
        for link in self._links.values():
            pair = (link.counters.source, link.counters.target)
            if pair in totals:
                totals[pair].add(link.counters)
            else:
                totals[pair] = msgspec.structs.replace(link.counters)
        return tuple(totals.values())

    def _update(self, link: Link, selected_ids: Container[int] = ()) -> None:
        candidates = self._list_faults(link.fault.source, link.fault.target)
        link.truncations = [fault for fault in candidates if fault.bytes_max is not None]
        link.selective_faults = [fault for fault in candidates if fault.is_selective and fault.bytes_max is None]
        faults = [fault for fault in candidates if not fault.is_selective or fault.fault_id in selected_ids]
        link.set_faults(faults)
        # The throttle belongs to the fault, so that the ports of a throttled server share its bandwidth.
        slowest = next((fault for fault in faults if 0 < fault.bytes_per_s == link.fault.bytes_per_s), None)
        link.throttle = None if slowest is None else self._throttles[slowest]


def _combine(source: str, target: str, faults: Iterable[LinkFault]) -> LinkFault:
    combined = reduce(compose_links, faults, LinkFault(source, target))
    # These three are documented to spare a byte stream, except for `decide_loss`. Every other fault applies to it.
    return msgspec.structs.replace(combined, loss=0.0, duplicate=0.0, reorder=0.0)
