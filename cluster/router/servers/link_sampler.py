"""Converts the proxy's cumulative counters to the rates and totals of a `TrafficCounted` event."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from cluster.core.types import SECOND, Micros, NodeId
from cluster.proxy.links import CLIENT, LinkCounters
from cluster.telemetry.traffic import CLIENTS, LinkTraffic, TrafficCounted

# A role change is reported at once. Rates over a shorter time than this would be mostly noise.
_RATE_WINDOW_MIN_US: Micros = SECOND // 4

_Pair = tuple[NodeId, NodeId]


class LinkSampler:
    def __init__(self) -> None:
        self._attributed: Counter[_Pair] = Counter()
        self._blocked_by_fault: Counter[int] = Counter()
        self._previous: dict[_Pair, LinkCounters] = {}
        self._rates: dict[_Pair, tuple[float, float]] = {}  # bytes sent and blocked, per second
        self._sampled_us: Micros = 0

    def attribute_blocked(self, links: Sequence[LinkCounters]) -> None:
        """Credit what was blocked since the last call to each link's partition. Call this before the faults change."""
        for link in links:
            pair = (link.source, link.target)
            if link.blocked > self._attributed[pair]:
                self._blocked_by_fault[link.fault_id] += link.blocked - self._attributed[pair]
                self._attributed[pair] = link.blocked

    def sample(self, links: Sequence[LinkCounters], now_us: Micros) -> TrafficCounted:
        """Return the counters of the links, without those of the nodes."""
        self.attribute_blocked(links)
        if now_us - self._sampled_us >= _RATE_WINDOW_MIN_US:
            self._update_rates(links, (now_us - self._sampled_us) / SECOND)
            self._sampled_us = now_us
        between_servers = [link for link in links if link.source not in (CLIENT, link.target) and link.target != CLIENT]
        connections = sum(link.connections for link in between_servers)
        return TrafficCounted(
            at_us=now_us,
            links=tuple(map(self._describe, links)),
            messages=sum(link.connections for link in links),
            server_messages=connections,
            node_messages=connections,
            dropped=sum(link.blocked for link in links),
            drops_by_fault=dict(self._blocked_by_fault),
        )

    def _update_rates(self, links: Sequence[LinkCounters], elapsed_s: float) -> None:
        for link in links:
            pair = (link.source, link.target)
            before = self._previous.get(pair) or LinkCounters(*pair)
            sent_bytes = link.sent_bytes - before.sent_bytes
            self._rates[pair] = (sent_bytes / elapsed_s, (link.blocked - before.blocked) / elapsed_s)
            self._previous[pair] = link

    def _describe(self, link: LinkCounters) -> LinkTraffic:
        bytes_per_s, blocked_per_s = self._rates.get((link.source, link.target), (0.0, 0.0))
        return LinkTraffic(
            source=CLIENTS if link.source == CLIENT else link.source,
            target=CLIENTS if link.target == CLIENT else link.target,
            sent=link.connections,
            sent_bytes=link.sent_bytes,
            dropped=link.blocked,
            in_flight=link.open_connections,
            held=0,
            sent_per_s=0.0,
            dropped_per_s=blocked_per_s,
            fault=link.fault_id,
            bytes_per_s=bytes_per_s,
        )
