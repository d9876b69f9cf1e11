"""Assigns lanes to the links of one band, and the columns (*ports*) at which they meet their cards.

A *bus* is one link, or several links of one sender that share a lane. Short buses get the lanes next to the cards, and
the outermost ports. Longer buses then pass around them:

    ┌───────────────────┐
    │  ┌───────┐        │
   [ n1 ]    [ n2 ]   [ n3 ]
"""

from collections import defaultdict
from collections.abc import Callable, Container, Hashable, Mapping, Sequence
from typing import NamedTuple

from cluster.core.types import NodeId
from tui.widgets.cluster_picture.layout import PlacedSide
from tui.widgets.cluster_picture.scene import Link, Stroke

# The targets that stand for every node beyond a wall.
LEFT_WALL = "<"
RIGHT_WALL = ">"
_PORT_SPACING_MAX = 3  # keeps the ports near the middle of a card


class Route(NamedTuple):
    """A link's lane, counted from the cards, and its first and last column."""

    link: Link
    lane: int
    start: int
    end: int
    meets_wall: bool

    def passes(self, x: int) -> bool:
        return min(self.start, self.end) < x < max(self.start, self.end)


def route_links(links: Sequence[Link], side: PlacedSide, lanes: int, tall: Container[NodeId] = ()) -> list[Route]:
    """Route as many links as possible, and let them share lanes only if that routes more.

    Each link must start on a card of `side`, and end on one, or at `LEFT_WALL` or `RIGHT_WALL`. The cards in `tall`
    fill the band: their links leave sideways, and no other link can reach or pass them.
    """
    columns = {**side.cards, LEFT_WALL: side.columns[:1], RIGHT_WALL: side.columns[-1:]}

    def direction(link: Link) -> Hashable:
        return link.source, columns[link.target].start < columns[link.source].start

    groupings: tuple[Callable[[Link], Hashable], ...] = (
        lambda link: link,
        lambda link: (direction(link), link.stroke is Stroke.DASHED or link.target not in side.cards),
        direction,
    )
    best: list[Route] = []
    for key in groupings:
        buses: dict[Hashable, list[Link]] = defaultdict(list)
        for link in links:
            buses[key(link)].append(link)
        best = max(best, _assign_lanes(list(buses.values()), columns, lanes, tall), key=len)
        if len(best) == len(links):
            break
    return best


def route_tightly(links: Sequence[Link], side: PlacedSide, lanes: int) -> list[Route]:
    """Like `route_links`, but if the lanes run out, also use the row of the arrowheads, as lane -1."""
    routes = [route._replace(lane=route.lane - 1) for route in route_links(links, side, lanes + 1)]
    inner = [route for route in routes if route.lane < 0]
    # An arrowhead on another link's line would seem to belong to it.
    clear = [route for route in routes if route in inner or not any(other.passes(route.end) for other in inner)]
    return max(route_links(links, side, lanes), clear, key=len)


def _assign_lanes(
    buses: list[list[Link]], columns: Mapping[NodeId, range], lanes: int, tall: Container[NodeId]
) -> list[Route]:
    buses.sort(key=lambda bus: abs(_reach(bus, columns)))
    ports = _assign_ports(buses, columns, tall)
    obstacles = {x for node, card in columns.items() if node in tall for x in card}
    taken = [set(obstacles) for _ in range(lanes)]
    routes: list[Route] = []
    for bus, bus_ports in zip(buses, ports, strict=True):
        source = bus[0].source
        if not bus_ports.keys() >= {source, *(link.target for link in bus)}:
            continue
        span = range(min(bus_ports.values()), max(bus_ports.values()) + 1)
        lane = next((lane for lane in range(lanes) if taken[lane].isdisjoint(span)), None)
        if lane is not None:
            taken[lane].update(span)
            routes += [
                Route(link, lane, bus_ports[source], bus_ports[link.target], link.target in (LEFT_WALL, RIGHT_WALL))
                for link in bus
            ]
    return routes


def _reach(bus: Sequence[Link], columns: Mapping[NodeId, range]) -> int:
    """Return the distance to the bus's farthest target, which is negative to the left."""

    def middle(node: NodeId) -> int:
        return (columns[node].start + columns[node].stop) // 2

    return max((middle(link.target) - middle(link.source) for link in bus), key=abs)


def _assign_ports(
    buses: Sequence[Sequence[Link]], columns: Mapping[NodeId, range], tall: Container[NodeId]
) -> list[dict[NodeId, int]]:
    """Return each bus's port on each of its nodes. A narrow card may not have a port for every bus."""
    reaches: dict[NodeId, dict[int, int]] = defaultdict(dict)
    for index, bus in enumerate(buses):
        reach = _reach(bus, columns)
        reaches[bus[0].source][index] = reach
        for link in bus:
            reaches[link.target][index] = -reach
    ports: list[dict[NodeId, int]] = [{} for _ in buses]
    for node, by_bus in reaches.items():
        card = columns[node]
        order = sorted(by_bus.items(), key=lambda item: (item[1] > 0, -item[1]))
        spacing = max(1, min(_PORT_SPACING_MAX, (len(card) - 2) // len(order)))
        first = card.start + (len(card) - 1 - spacing * (len(order) - 1)) // 2
        for position, (index, reach) in enumerate(order):
            if node in (LEFT_WALL, RIGHT_WALL):
                ports[index][node] = card.start
            elif node in tall:
                if buses[index][0].source == node:
                    ports[index][node] = card.stop if reach > 0 else card.start - 1
            elif first + position * spacing in card[1:-1]:
                ports[index][node] = first + position * spacing
    return ports
