"""Derives the faults on a client's connections from the faults between nodes, in a cluster with zones.

A client shares the network of its zone. It reaches the nodes of that zone directly. To reach a node elsewhere, it uses
the best of the links that its zone's nodes have. For example, with n3 and n4 in eu:

    isolate eu          Clients in eu reach only n3 and n4, and no other client does.
    isolate n3          Clients in eu reach every node. Other clients reach all but n3.
    partition n1 | n3   Every client reaches every node, because n4 and n2 still do.
"""

from collections.abc import Collection
from typing import NamedTuple

from cluster.commands.zones import Zones
from cluster.core.types import Micros, NodeId, Rng
from cluster.faults.plan import FaultPlan, LinkFault, decide_stream


class ClientLink(NamedTuple):
    """One direction of the connections between a zone's clients and a node."""

    distance_us: Micros = 0
    fault: LinkFault | None = None

    def sample_delay_us(self, rng: Rng) -> Micros | None:
        """Return the delay of one message, or None if it is lost. The connection is TCP, so `loss` only delays it."""
        if self.fault is None:
            return self.distance_us
        if self.fault.cut or self.fault.loss >= 1:
            return None
        return self.distance_us + decide_stream(self.fault, 0, rng).delays_us[0]


class ClientRoute(NamedTuple):
    request: ClientLink = ClientLink()
    reply: ClientLink = ClientLink()


def find_client_routes(
    zone: str, zones: Zones, plan: FaultPlan, nodes: Collection[NodeId]
) -> dict[NodeId, ClientRoute]:
    """Return the route from the clients in `zone` to each of the lab's `nodes`."""
    faults = {(link.source, link.target): link for link in plan.links}
    neighbours = [node for node in zones.nodes_in(zone) if node in nodes]
    routes = {}
    for node in nodes:
        if node in neighbours:
            routes[node] = ClientRoute()
            continue
        distance_us = zones.round_trip_us(zone, zones.zone_of(node)) // 2
        outgoing = _choose_best([faults.get((neighbour, node)) for neighbour in neighbours])
        incoming = _choose_best([faults.get((node, neighbour)) for neighbour in neighbours])
        routes[node] = ClientRoute(ClientLink(distance_us, outgoing), ClientLink(distance_us, incoming))
    return routes


def _choose_best(links: list[LinkFault | None]) -> LinkFault | None:
    faults = [fault for fault in links if fault is not None]
    if not faults or len(faults) < len(links):
        return None
    return min(faults, key=lambda fault: (fault.cut, fault.loss, fault.delay_us))
