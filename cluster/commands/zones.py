"""`Zones`: where the nodes and the clients of a built-in cluster are, and the round trips between those places.

For example, with n1 and n2 in us, n3 and n4 in eu, and a round trip of 80 ms between the two, a message from n1 to n3
takes 40 ms longer than one to n2.

Invariants:
- Distance is normal state. It is never part of the fault plan, so `heal` keeps it and no screen shows it as a fault.
- An empty `Zones` is false, and adds no delay anywhere.
"""

from collections.abc import Collection, Iterable
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.text.phrases import join_words

# The longest round trip for which each timing profile is the default. The election timeout of "demo" is ten of its
# round trips. "lan" covers any two places on Earth, and its timeout is still three round trips.
_PROFILE_ROUND_TRIPS_MAX_US: Final = (("demo", 15 * MS), ("lan", 333 * MS))
_SLOWEST_PROFILE: Final = "wan"


class Zone(msgspec.Struct, frozen=True):
    name: str
    nodes: tuple[NodeId, ...]


class RoundTrip(msgspec.Struct, frozen=True):
    """The round trip between two zones, in either direction."""

    first: str
    second: str
    duration_us: Micros


class Zones(msgspec.Struct, frozen=True):
    """The zones of a cluster.

    Attributes:
        round_trips: One for each pair of zones.
        clients_in: The zones in which the clients are placed, in turn. A zone that is listed twice gets twice as many.
    """

    zones: tuple[Zone, ...] = ()
    round_trips: tuple[RoundTrip, ...] = ()
    clients_in: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.zones)

    # ---- places -------------------------------------------------------------------------------------------------

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(zone.name for zone in self.zones)

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return tuple(sorted_by_number(node for zone in self.zones for node in zone.nodes))

    @property
    def client_zones(self) -> tuple[str, ...]:
        """The zones that have clients, in the order of `names`."""
        return tuple(name for name in self.names if name in self.clients_in)

    def nodes_in(self, name: str) -> tuple[NodeId, ...]:
        """Return a zone's nodes. Raise `UsageError` if there is no such zone."""
        self.require(name)
        return self.zones[self.names.index(name)].nodes

    def zone_of(self, node: NodeId) -> str:
        """Return the node's zone, or "" if it has none."""
        for zone in self.zones:
            if node in zone.nodes:
                return zone.name
        return ""

    def zone_of_client(self, number: int) -> str:
        """Return the zone of the client with this number, counted from 1, or "" if there are no zones."""
        if not self.clients_in:
            return ""
        return self.clients_in[(number - 1) % len(self.clients_in)]

    def require(self, name: str) -> None:
        """Raise `UsageError` unless there is a zone with this name."""
        if not self:
            raise UsageError("this lab has no zones: start it with --zones three-regions, for example")
        if name not in self.names:
            hint = did_you_mean(name, self.names)
            raise UsageError(f"unknown zone {name[:40]!r}{hint}: the zones are {join_words(self.names)}")

    def abbreviate(self, nodes: Iterable[NodeId]) -> tuple[str, ...]:
        """Replace the nodes that make up a whole zone with its name: n1, n3, n4 -> n1, eu.

        A single node keeps its own name, even if it is alone in its zone.
        """
        listed = tuple(nodes)
        if len(listed) == 1:
            return listed
        whole = [zone.name for zone in self.zones if set(zone.nodes) <= set(listed)]
        names = []
        for node in listed:
            zone = self.zone_of(node)
            names.append(zone if zone in whole else node)
        return tuple(dict.fromkeys(names))

    # ---- distances ----------------------------------------------------------------------------------------------

    def round_trip_us(self, first: str, second: str) -> Micros:
        """Return the round trip between two zones, which is 0 within a zone."""
        for trip in self.round_trips:
            if (trip.first, trip.second) in ((first, second), (second, first)):
                return trip.duration_us
        return 0

    def one_way_us(self, source: NodeId, target: NodeId) -> Micros:
        """Return the time that distance adds to a message between two nodes."""
        return self.round_trip_us(self.zone_of(source), self.zone_of(target)) // 2

    @property
    def longest_round_trip_us(self) -> Micros:
        return max((trip.duration_us for trip in self.round_trips), default=0)

    @property
    def request_allowance_us(self) -> Micros:
        """The time to add to a client's timeout: one round trip to the leader, and one for the commit."""
        return 2 * self.longest_round_trip_us

    @property
    def default_profile(self) -> str:
        """The name of the timing profile that suits these distances."""
        for profile, round_trip_max_us in _PROFILE_ROUND_TRIPS_MAX_US:
            if self.longest_round_trip_us <= round_trip_max_us:
                return profile
        return _SLOWEST_PROFILE

    def predict_commit_us(self, leader: NodeId, voters: Collection[NodeId]) -> Micros:
        """Return the time that distance adds to a commit while all voters are healthy."""
        zone = self.zone_of(leader)
        trips_us = sorted(self.round_trip_us(zone, self.zone_of(voter)) for voter in voters)
        return trips_us[len(voters) // 2] if voters else 0

    def predict_write_us(self, client_zone: str, leader: NodeId, voters: Collection[NodeId]) -> Micros:
        """Return the time that distance adds to a client's write while all voters are healthy."""
        return self.round_trip_us(client_zone, self.zone_of(leader)) + self.predict_commit_us(leader, voters)

    # ---- changes ------------------------------------------------------------------------------------------------

    def with_round_trip(self, changed: RoundTrip) -> Zones:
        self.require(changed.first)
        self.require(changed.second)
        if changed.first == changed.second:
            raise UsageError(f"a round trip is between two different zones, but {changed.first} is named twice")
        trips = []
        for trip in self.round_trips:
            is_changed = {trip.first, trip.second} == {changed.first, changed.second}
            trips.append(replace(trip, duration_us=changed.duration_us) if is_changed else trip)
        return replace(self, round_trips=tuple(trips))

    def with_clients_in(self, names: tuple[str, ...]) -> Zones:
        for name in names:
            self.require(name)
        return replace(self, clients_in=names)

    def with_node(self, node: NodeId, name: str) -> Zones:
        """Return a copy with `node` in the zone `name`. Raise `UsageError` if that would empty another zone."""
        self.require(name)
        zones = []
        for zone in self.zones:
            nodes = [other for other in zone.nodes if other != node]
            if zone.name == name:
                nodes.append(node)
            if not nodes:
                raise UsageError(f"{node} cannot move to {name}, because it is the only node in {zone.name}")
            zones.append(Zone(zone.name, tuple(sorted_by_number(nodes))))
        return replace(self, zones=tuple(zones))


NO_ZONES: Final = Zones()
