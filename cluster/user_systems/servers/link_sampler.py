"""Converts cumulative traffic counters to the rates and totals of a `TrafficCounted` event.

The counters come from the fault-injecting proxy in front of the cluster's servers. It counts per link.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.commands.targets import CLIENT
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, LinkTraffic, TrafficCounted
from cluster.user_systems.proxy.links import LinkCounters

# Rates are recomputed at most this often, because over a shorter time they would be mostly noise. Samples can be closer
# together than this: a change in a server's role triggers an extra one.
_RATE_WINDOW_MIN_US: Micros = SECOND // 4

_Pair = tuple[NodeId, NodeId]


class _Rates(NamedTuple):
    reads_per_s: float = 0.0
    bytes_per_s: float = 0.0
    blocked_per_s: float = 0.0


class LinkSampler:
    """Keeps the previous counters, from which it computes the rates."""

    def __init__(self) -> None:
        self._previous: dict[_Pair, LinkCounters] = {}
        self._rates: dict[_Pair, _Rates] = {}
        self._sampled_us: Micros = 0

    def sample(self, links: Sequence[LinkCounters], now_us: Micros) -> TrafficCounted:
        """Return an event with the traffic of each link and the totals. The caller adds per-node and per-fault data."""
        if now_us - self._sampled_us >= _RATE_WINDOW_MIN_US:
            self._update_rates(links, (now_us - self._sampled_us) / SECOND)
            self._sampled_us = now_us
        between_servers = [link for link in links if link.source not in (CLIENT, link.target) and link.target != CLIENT]
        server_messages = sum(link.reads + link.connections for link in between_servers)
        return TrafficCounted(
            at_us=now_us,
            links=tuple(map(self._describe, links)),
            messages=sum(link.reads + link.connections for link in links),
            non_client_messages=server_messages,
            node_messages=server_messages,
            dropped=sum(link.blocked for link in links),
        )

    def _update_rates(self, links: Sequence[LinkCounters], elapsed_s: float) -> None:
        for link in links:
            pair = (link.source, link.target)
            before = self._previous.get(pair) or LinkCounters(*pair)
            self._rates[pair] = _Rates(
                (link.reads - before.reads) / elapsed_s,
                (link.sent_bytes - before.sent_bytes) / elapsed_s,
                (link.blocked - before.blocked) / elapsed_s,
            )
            self._previous[pair] = link

    def _describe(self, link: LinkCounters) -> LinkTraffic:
        rates = self._rates.get((link.source, link.target), _Rates())
        return LinkTraffic(
            source=ALL_CLIENTS if link.source == CLIENT else link.source,
            target=ALL_CLIENTS if link.target == CLIENT else link.target,
            sent=link.reads,
            sent_bytes=link.sent_bytes,
            dropped=link.blocked,
            in_flight=0,
            held=0,
            sent_per_s=rates.reads_per_s,
            dropped_per_s=rates.blocked_per_s,
            fault=link.fault_id,
            bytes_per_s=rates.bytes_per_s,
        )
