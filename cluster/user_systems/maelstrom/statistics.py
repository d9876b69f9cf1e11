"""Measures the traffic on the simulated network between Maelstrom nodes, and reports it as `TrafficCounted` events."""

import heapq

from cluster.core.types import SECOND, Micros
from cluster.telemetry.event_types.traffic import LINKS_MAX, LinkTraffic, NodeTraffic, TrafficCounted, TypeTraffic
from cluster.user_systems.maelstrom.network import Counters, Link, Network


class TrafficSampler:
    """Computes rates from the differences between successive readings of the network's counters."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._sampled_us: Micros = 0
        self._previous_totals: dict[Counters, tuple[int, int]] = {}

    def sample(self, now_us: Micros) -> TrafficCounted:
        """Return the totals, and the rates since the previous call.

        Each node's entry has only its message counts and whether it is throttled. The caller adds measurements of the
        node's process, such as CPU usage.
        """
        network = self._network
        elapsed_s = max(1, now_us - self._sampled_us) / SECOND
        self._sampled_us = now_us
        links = list(network.links.values())
        sent = dict.fromkeys(network.inboxes, 0)
        received = dict(sent)
        for link in links:
            sent[link.source.name] += link.sent
            received[link.target.name] += link.delivered
        shown = links if len(links) <= LINKS_MAX else heapq.nlargest(LINKS_MAX, links, key=lambda link: link.sent)
        return TrafficCounted(
            at_us=now_us,
            nodes=tuple(
                NodeTraffic(name, sent[name], received[name], is_throttled=name in network.throttled)
                for name, inbox in network.inboxes.items()
                if inbox.is_node
            ),
            links=tuple(self._sample_link(link, elapsed_s) for link in shown),
            types=tuple(
                TypeTraffic(name, each.sent, each.sent_bytes, each.dropped, self._sample_rates(each, elapsed_s)[0])
                for name, each in network.types.items()
            ),
            messages=sum(link.sent for link in links),
            non_client_messages=sum(link.sent for link in links if link.has_latency),
            node_messages=sum(link.sent for link in links if _is_between_nodes(link)),
            dropped=sum(link.dropped for link in links),
            drops_by_fault=dict(network.drops_by_fault),
        )

    def _sample_link(self, link: Link, elapsed_s: float) -> LinkTraffic:
        sent_per_s, dropped_per_s = self._sample_rates(link, elapsed_s)
        return LinkTraffic(
            source=link.source.name,
            target=link.target.name,
            sent=link.sent,
            sent_bytes=link.sent_bytes,
            dropped=link.dropped,
            in_flight=link.in_flight,
            held=len(link.held),
            sent_per_s=sent_per_s,
            dropped_per_s=dropped_per_s,
            fault=link.last_drop_fault,
            effects=dict(link.effects),
        )

    def _sample_rates(self, counters: Counters, elapsed_s: float) -> tuple[float, float]:
        sent, dropped = self._previous_totals.get(counters, (0, 0))
        self._previous_totals[counters] = (counters.sent, counters.dropped)
        return (counters.sent - sent) / elapsed_s, (counters.dropped - dropped) / elapsed_s


def _is_between_nodes(link: Link) -> bool:
    return link.source.is_node and link.target.is_node and link.source is not link.target
