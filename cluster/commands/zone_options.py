"""Builds the `Zones` with which a cluster starts, from the option `--zones` and from the first lines of a script.

These two say the same:

    --zones 'us=n1,n2 eu=n3 us:eu=80ms clients=eu'

    zones us=n1,n2 eu=n3
    rtt us eu 80ms
    clients in eu

A preset's name can take the place of the zones, and `rtt=2ms` sets every round trip that is not listed.
"""

import re
from collections.abc import Sequence
from itertools import combinations
from typing import Final, NamedTuple

from cluster.commands.dialect import LAB
from cluster.commands.normalization import match_name, normalize_characters, strip_outer_quotes
from cluster.commands.quantities import format_exact_duration
from cluster.commands.script import split_script, without_comment
from cluster.commands.targets import ZONE_NAME_PATTERN
from cluster.commands.verbs.scripting import CLUSTER_CONDITIONS, NODE_STATES
from cluster.commands.verbs.zones import CLIENT_ZONES_MAX, parse_round_trip
from cluster.commands.words import did_you_mean, merge_words, split
from cluster.commands.zones import NO_ZONES, RoundTrip, Zone, Zones
from cluster.core.errors import UsageError
from cluster.core.types import MS, NODES_MAX, Micros, NodeId, is_node_id, node_number
from cluster.text.phrases import join_words

# The home screen has a column for each zone, and 80 characters fit this many.
ZONES_MAX: Final = 5
# These nodes are the voters by default, so a preset splits them first.
_DEFAULT_VOTER_COUNT: Final = 5
# Words that can stand where a target can, so that a zone with such a name would be ambiguous.
_RESERVED_NAMES: Final = frozenset(
    {
        *("after", "and", "at", "by", "for", "from", "in", "no", "not", "on", "once", "with", "within"),
        *("bridge", "ring", "fail", "full", "hang", "slow", "client", "clients", "learner", "rtt", "zones"),
        *NODE_STATES,
        *CLUSTER_CONDITIONS,
    }
)


class _Preset(NamedTuple):
    names: tuple[str, ...]
    round_trips_ms: tuple[int, ...]  # in the order of `combinations(names, 2)`


PRESETS: Final = {
    "three-zones": _Preset(("az1", "az2", "az3"), (2, 2, 2)),
    "two-regions": _Preset(("us", "eu"), (80,)),
    "three-regions": _Preset(("us", "eu", "ap"), (80, 150, 220)),
}


class ZonedScript(NamedTuple):
    """A script's zones, and its text with blank lines where they were declared."""

    zones: Zones
    text: str


class _Draft:
    """Collects the parts of a declaration, and checks them as a whole."""

    def __init__(self, nodes: Sequence[NodeId]) -> None:
        self._nodes = tuple(nodes)
        self._zones: list[Zone] = []
        self._round_trips: dict[frozenset[str], Micros] = {}
        self._other_round_trips_us: Micros | None = None
        self._clients_in: tuple[str, ...] = ()

    @property
    def has_zones(self) -> bool:
        return bool(self._zones)

    def add_words(self, text: str) -> None:
        """Add the words of `--zones`, or of a script's `zones` line."""
        text = re.sub(r"\s*([=:])\s*", r"\1", normalize_characters(strip_outer_quotes(text)).lower())
        words = merge_words(text, split(text), is_name=lambda word: False)
        if not words:
            raise UsageError(f"expected a preset ({join_words(list(PRESETS), 'or')}), or zones such as us=n1,n2 eu=n3")
        for word in words:
            name, equals, value = word.text.partition("=")
            first, colon, second = name.partition(":")
            if not equals:
                self._add_preset(name)
            elif colon:
                self.set_round_trip(first, second, value)
            elif name == "rtt":
                self._other_round_trips_us = parse_round_trip(value)
            elif name == "clients" and not is_node_id(value.split(",")[0]):
                self.place_clients(value)
            else:
                self._add_zone(name, _parse_nodes(name, value))

    def _add_preset(self, text: str) -> None:
        name = match_name(text, PRESETS)
        if name is None:
            choices = f"choose {join_words(list(PRESETS), 'or')}, or list zones as in us=n1,n2 eu=n3"
            raise UsageError(f"unknown preset {text[:40]!r}{did_you_mean(text, PRESETS)}: {choices}")
        if self._zones:
            raise UsageError(f"the preset {name} cannot be combined with other zones")
        preset = PRESETS[name]
        nodes = self._nodes or tuple(f"n{number}" for number in range(1, _DEFAULT_VOTER_COUNT + 1))
        if len(nodes) < len(preset.names):
            raise UsageError(f"{name} needs at least {len(preset.names)} nodes, but the cluster has {len(nodes)}")
        self._zones = _spread(nodes, preset.names)
        for pair, duration_ms in zip(combinations(preset.names, 2), preset.round_trips_ms, strict=True):
            self._round_trips[frozenset(pair)] = duration_ms * MS

    def _add_zone(self, name: str, nodes: tuple[NodeId, ...]) -> None:
        if not re.fullmatch(ZONE_NAME_PATTERN, name):
            rule = "use a letter and at most 11 more letters, digits or hyphens"
            raise UsageError(f"invalid zone name {name[:40]!r}: {rule}")
        if LAB.parse_target(name) or name in _RESERVED_NAMES or name == "n0":
            raise UsageError(f"{name!r} cannot be the name of a zone, because commands use that word")
        for zone in self._zones:
            if zone.name == name:
                raise UsageError(f"the zone {name} is declared twice")
            for node in nodes:
                if node in zone.nodes:
                    raise UsageError(f"{node} is in two zones: {zone.name} and {name}")
        if len(self._zones) == ZONES_MAX:
            raise UsageError(f"a cluster can have at most {ZONES_MAX} zones")
        self._zones.append(Zone(name, nodes))

    def set_round_trip(self, first: str, second: str, duration: str) -> None:
        trip = RoundTrip(first, second, parse_round_trip(duration))
        Zones(tuple(self._zones)).with_round_trip(trip)  # checks the names
        self._round_trips[frozenset((first, second))] = trip.duration_us

    def place_clients(self, text: str) -> None:
        names = tuple(text.replace(",", " ").split())
        if not 1 <= len(names) <= CLIENT_ZONES_MAX:
            raise UsageError(f"expected 1 to {CLIENT_ZONES_MAX} zones for the clients, such as eu,us")
        self._clients_in = Zones(tuple(self._zones)).with_clients_in(names).clients_in

    def build(self) -> Zones:
        if len(self._zones) < 2:
            raise UsageError("a cluster needs at least two zones, as in us=n1,n2 eu=n3")
        names = tuple(zone.name for zone in self._zones)
        trips = []
        for first, second in combinations(names, 2):
            duration_us = self._round_trips.get(frozenset((first, second)), self._other_round_trips_us)
            if duration_us is None:
                example = f"{first}:{second}=80ms to the zones, or the line 'rtt {first} {second} 80ms' to a script"
                raise UsageError(f"the round trip between {first} and {second} is missing: add {example}")
            trips.append(RoundTrip(first, second, duration_us))
        zones = Zones(tuple(self._zones), tuple(trips), self._clients_in or names)
        self._check_nodes(zones)
        return zones

    def _check_nodes(self, zones: Zones) -> None:
        highest = node_number(zones.nodes[-1])
        nodes = self._nodes or tuple(f"n{number}" for number in range(1, highest + 1))
        for node in nodes:
            if not zones.zone_of(node):
                raise UsageError(f"{node} is in no zone: every node needs one")
        for node in zones.nodes:
            if node not in nodes:
                raise UsageError(f"the zone {zones.zone_of(node)} has {node}, which is not a node of this cluster")


def parse_zones(option: str, nodes: Sequence[NodeId] = (), origin: str = "--zones") -> Zones:
    """Parse the value of `--zones`, which may be empty. Raise a one-line `UsageError` if it is invalid.

    `nodes` are the cluster's nodes, if the user has chosen their number. Otherwise the zones decide it. `origin`
    names the option in an error.
    """
    return read_zones(option, "", "script", nodes, origin).zones


def read_zones(
    option: str, script: str, name: str, nodes: Sequence[NodeId] = (), origin: str = "--zones"
) -> ZonedScript:
    """Combine `--zones` with the lines of a script that declare zones. Either may be empty.

    `name` is the script's name in error messages, and the other arguments are as in `parse_zones`.
    """
    draft = _Draft(nodes)
    if option:
        _add_from(origin, draft, f"zones {option}")
    lines = split_script(script, name)
    for index, line in enumerate(lines):
        declaration = normalize_characters(without_comment(line)).strip().lower()
        verb = declaration.split(maxsplit=1)[0] if declaration else ""
        if verb not in ("zones", "rtt", "clients"):
            continue
        location = f"{name}:{index + 1}"
        if verb == "zones" and draft.has_zones:
            raise UsageError(f"{location}: the zones are already set by {origin}")
        if verb != "zones" and not draft.has_zones:
            raise UsageError(f"{location}: '{verb}' needs zones: put a line such as 'zones three-regions' before it")
        if verb == "zones":
            origin = location
        _add_from(location, draft, declaration)
        lines[index] = ""
    if not draft.has_zones and not option:
        return ZonedScript(NO_ZONES, script)
    try:
        return ZonedScript(draft.build(), "\n".join(lines))
    except UsageError as error:
        raise UsageError(f"{origin}: {error}") from error


def format_zones(zones: Zones) -> str:
    """Return the value of `--zones` that gives these zones: a preset's name, if one does."""
    for name, preset in PRESETS.items():
        if (
            zones.names == preset.names
            and len(zones.nodes) >= len(preset.names)
            and parse_zones(name, zones.nodes) == zones
        ):
            return name
    words = [f"{zone.name}={','.join(zone.nodes)}" for zone in zones.zones]
    words += [f"{trip.first}:{trip.second}={format_exact_duration(trip.duration_us)}" for trip in zones.round_trips]
    if zones.clients_in != zones.names:
        words.append(f"clients={','.join(zones.clients_in)}")
    return " ".join(words)


def check_zones(zones: Zones) -> None:
    """Raise `UsageError` unless a user could have declared these zones. Use it on zones that were read from a file."""
    if zones == NO_ZONES:
        return
    nodes = [node for zone in zones.zones for node in zone.nodes]
    if not nodes or not all(map(is_node_id, nodes)):
        raise UsageError("invalid zones: each needs nodes, such as n1")
    if parse_zones(format_zones(zones), zones.nodes) != zones:
        raise UsageError("invalid zones: list each round trip once, in the order of the zones")


def _add_from(location: str, draft: _Draft, declaration: str) -> None:
    try:
        match declaration.split():
            case ["zones", *words]:
                draft.add_words(" ".join(words))
            case ["rtt", first, second, *duration] if duration:
                draft.set_round_trip(first, second, " ".join(duration))
            case ["rtt", *_]:
                raise UsageError("expected two zones and their round trip, as in 'rtt us eu 80ms'")
            case ["clients", "in", *names]:
                draft.place_clients(" ".join(names))
            case _:
                raise UsageError("expected the clients' zones, as in 'clients in eu,us'")
    except UsageError as error:
        raise UsageError(f"{location}: {error}") from error


def _parse_nodes(zone: str, text: str) -> tuple[NodeId, ...]:
    nodes: set[NodeId] = set()
    for piece in map(str.strip, text.split(",")):
        found = LAB.parse_target(piece)
        if not found or not all(is_node_id(node) and node_number(node) <= NODES_MAX for node in found):
            raise UsageError(f"invalid nodes {text[:40]!r} for the zone {zone[:40]}: expected nodes such as n1,n2")
        nodes.update(found)
    return tuple(sorted(nodes, key=node_number))


def _spread(nodes: Sequence[NodeId], names: Sequence[str]) -> list[Zone]:
    """Split the default voters into neighbours, as in 2+2+1, and put each further node in the smallest zone."""
    voters = list(nodes[:_DEFAULT_VOTER_COUNT])
    size, larger_count = divmod(len(voters), len(names))
    groups: list[list[NodeId]] = []
    for position in range(len(names)):
        count = size + 1 if position < larger_count else size
        groups.append(voters[:count])
        del voters[:count]
    for node in nodes[_DEFAULT_VOTER_COUNT:]:
        min(groups, key=len).append(node)
    return [Zone(name, tuple(group)) for name, group in zip(names, groups, strict=True)]
